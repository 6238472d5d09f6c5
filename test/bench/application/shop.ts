/**
 * Compares the checkout of the shop example over HTTP with the same route on Fastify, `pg` and PostgreSQL, where it is
 * a transaction or a stored function. The three take turns, with uniformly chosen customers and with skewed ones.
 */
import assert from 'node:assert/strict';
import { isOnPath } from '../../support/is-on-path.ts';
import { buildComparison, type Comparison, type SuiteResult } from '../comparison.ts';
import { HTTP_CALLERS } from '../http-load.ts';
import type { Session } from '../session.ts';
import { orderOfRound } from '../statistics.ts';
import { type Shop, startPostgresShop, startTonearmShop } from '../targets/shops.ts';
import { runWrk, type WrkResult } from '../wrk.ts';
import { samplingMicros } from './key-sampling.ts';

interface Entrant {
  readonly name: string;
  readonly shop: Shop;
  /** The start of the route's path. */
  readonly prefix: string;
  /** The multiple of this entrant's rate that Tonearm should reach. */
  readonly goal?: number;
}

interface Sample extends WrkResult {
  /** The CPU time per checkout of the HTTP process, the leader and the follower together. */
  readonly cpuMicros: number;
}

/** The exponents of Zipf's law. With YCSB's 0.99, the first of 2,000 customers places 12% of the orders. */
const EXPONENTS = { uniform: 0, skewed: 0.99 };

const figures = [
  { figure: 'opsPerSecond', unit: 'per-second', title: 'rate' },
  { figure: 'cpuMicros', unit: 'microseconds', title: 'CPU per call' },
  { figure: 'p99Ms', unit: 'ms', title: 'p99' },
] as const;

export async function runShop(session: Session): Promise<SuiteResult> {
  if (!isOnPath('wrk')) throw new Error('This suite needs wrk, which --install installs.');
  const { only, rounds, seconds } = session.options;
  const entrants = await start(session);
  const responses = new Map<Shop, number>();
  const run = async (entrant: Entrant, load: Load): Promise<Sample> => {
    const sample = await measure(session, entrant, load);
    responses.set(entrant.shop, (responses.get(entrant.shop) ?? 0) + sample.requests);
    return sample;
  };
  for (const entrant of entrants)
    await run(entrant, { title: 'warm-up', exponent: 0, seconds: 2 * seconds, seed: 0 });
  for (const shop of responses.keys()) await shop.tune?.();

  const comparisons: Comparison[] = [];
  for (const [name, exponent] of Object.entries(EXPONENTS)) {
    if (only.length > 0 && !only.some((text) => name.includes(text))) continue;
    const sides = entrants.map((entrant) => ({ entrant, samples: [] as Sample[] }));
    for (let round = 0; round < rounds; round++) {
      const load = { title: `${name}, round ${round + 1}`, exponent, seconds, seed: round + 1 };
      for (const { entrant, samples } of orderOfRound(sides, round))
        samples.push(await run(entrant, load));
    }
    comparisons.push(...compare(name, sides), samplingShare(name, sides[0]?.samples));
  }
  for (const [shop, count] of responses) {
    const orders = await shop.orders();
    assert.ok(orders >= count, `${shop.url} confirmed ${count} orders, but stores ${orders}.`);
  }
  return { comparisons, samples: undefined };
}

/** Tonearm is the first entrant. */
async function start(session: Session): Promise<readonly Entrant[]> {
  const ours = { name: 'Tonearm', shop: await startTonearmShop(session), prefix: '' };
  if (!session.takesPart('postgresql')) return [ours];
  const shop = await startPostgresShop(session);
  return [
    ours,
    { name: 'PostgreSQL transaction', shop, prefix: '/transaction', goal: 3 },
    { name: 'PostgreSQL function', shop, prefix: '/function' },
  ];
}

interface Load {
  readonly title: string;
  readonly exponent: number;
  readonly seconds: number;
  readonly seed: number;
}

async function measure(
  session: Session,
  { name, shop, prefix }: Entrant,
  { title, exponent, seconds, seed }: Load,
): Promise<Sample> {
  const before = shop.cpuSeconds();
  const script = ['shop.lua', prefix, session.options.rows, exponent, seed] as const;
  const result = await runWrk({ url: shop.url, script, callers: HTTP_CALLERS, seconds });
  const micros = shop
    .cpuSeconds()
    .map((after, at) => ((after - (before[at] ?? 0)) / result.requests) * 1e6);
  const [http, leader, follower] = micros.map((figure) => figure.toFixed(0));
  const cpu = `µs of CPU: HTTP ${http}, leader ${leader}, follower ${follower}`;
  session.say(`${title}: ${name} ${result.opsPerSecond.toFixed(0)}/s; ${cpu}`);
  return { ...result, cpuMicros: micros.reduce((sum, figure) => sum + figure, 0) };
}

function samplingShare(name: string, samples: readonly Sample[] = []): Comparison {
  return buildComparison({
    id: `${name} key sampling`,
    title: `${name}, key sampling's share of the CPU`,
    against: '',
    unit: 'percent',
    goal: { bound: 'at-most', value: 2, of: 'ours' },
    ours: samples.map(
      ({ opsPerSecond, cpuMicros }) => (100 * samplingMicros(opsPerSecond)) / cpuMicros,
    ),
    theirs: [],
  });
}

function compare(
  name: string,
  [ours, ...peers]: readonly { readonly entrant: Entrant; readonly samples: readonly Sample[] }[],
): readonly Comparison[] {
  const others = peers.length > 0 ? peers : [undefined];
  return figures.flatMap(({ figure, unit, title }) =>
    others.map((peer) => {
      const against = peer?.entrant.name ?? 'PostgreSQL';
      const goal = figure === 'opsPerSecond' ? peer?.entrant.goal : undefined;
      return buildComparison({
        id: `${name} ${figure} ${against}`,
        title: `${name}, ${title}`,
        against,
        unit,
        goal: goal === undefined ? null : { bound: 'at-least', value: goal, of: 'ratio' },
        ours: ours?.samples.map((sample) => sample[figure]) ?? [],
        theirs: peer?.samples.map((sample) => sample[figure]) ?? [],
      });
    }),
  );
}
