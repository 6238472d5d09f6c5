/**
 * Compares the shop example with the same shop on PostgreSQL and on Redis, each behind Fastify. It measures checkouts and
 * reads of ten orders over HTTP, from each database's Node client, and one at a time. The shops take turns in each round.
 * The suite fails if a call fails, or if a shop's books do not balance after a round.
 */
import { isOnPath } from '../../support/is-on-path.ts';
import {
  buildComparison,
  type Comparison,
  type ProcessCpu,
  type SuiteResult,
} from '../comparison.ts';
import { HTTP_CALLERS } from '../http-load.ts';
import type { Session } from '../session.ts';
import { orderOfRound } from '../statistics.ts';
import { ORDERS_PER_READ } from '../targets/shop-store.ts';
import {
  type Shop,
  startPostgresShop,
  startRedisShop,
  startTonearmShop,
} from '../targets/shops.ts';
import { samplingMicros } from './key-sampling.ts';
import { Ledger } from './shop-ledger.ts';
import {
  CPU,
  medianCpuOf,
  P99,
  RATE,
  runLoad,
  type Sample,
  TIME,
  type Workload,
} from './shop-load.ts';

interface Entrant {
  readonly name: string;
  readonly shop: Shop;
  /** Entrants that share a shop share its ledger. */
  readonly ledger: Ledger;
  /** The start of the route's path. */
  readonly prefix: string;
  /** Selects the workloads that the entrant runs. Default: all. */
  readonly runs?: (workload: Workload) => boolean;
  /** The multiple of this entrant's rate that Tonearm should reach. */
  readonly goal?: number;
}

interface Measurement {
  readonly name: string;
  /** The start of the IDs by which `--compare` matches results. Default: the name. */
  readonly id?: string;
  /** Measurements that have the same base share its warm-up. */
  readonly base: Workload;
  readonly variation?: Partial<Workload>;
}

interface Round {
  readonly title: string;
  /** The warm-up is round 0. */
  readonly number: number;
  readonly workload: Workload;
  readonly seconds: number;
}

interface Side {
  readonly entrant: Entrant;
  readonly samples: Sample[];
}

const CLIENT_CALLERS = 256;
const httpCheckouts: Workload = { via: 'http', call: 'checkout', callers: HTTP_CALLERS };
const httpReads: Workload = { via: 'http', call: 'read', callers: HTTP_CALLERS };
const clientCheckouts: Workload = { via: 'client', call: 'checkout', callers: CLIENT_CALLERS };
const clientReads: Workload = { via: 'client', call: 'read', callers: CLIENT_CALLERS };
/** With YCSB's exponent of 0.99, the first of 2,000 customers places 12% of the orders. */
const SKEWED = { exponent: 0.99 };
const LONE = { callers: 1 };

const MEASUREMENTS: readonly Measurement[] = [
  { name: 'HTTP checkout, uniform', id: 'uniform', base: httpCheckouts },
  { name: 'HTTP checkout, skewed', id: 'skewed', base: httpCheckouts, variation: SKEWED },
  { name: 'HTTP read', base: httpReads },
  { name: 'client checkout', base: clientCheckouts },
  { name: 'client read', base: clientReads },
  { name: 'lone checkout', base: clientCheckouts, variation: LONE },
  { name: 'lone read', base: clientReads, variation: LONE },
];

export async function runShop(session: Session): Promise<SuiteResult> {
  if (!isOnPath('wrk')) throw new Error('This suite needs wrk, which --install installs.');
  const { only, rounds, seconds } = session.options;
  const selected = MEASUREMENTS.filter(
    ({ name }) => only.length === 0 || only.some((text) => name.includes(text)),
  );
  const entrants = await start(session);
  for (const workload of new Set(selected.map(({ base }) => base))) {
    const title = `${workload.via} ${workload.call}, warm-up`;
    const warmUp = { title, number: 0, workload, seconds: 2 * seconds };
    await runRound(session, sidesOf(entrants, workload), warmUp);
  }
  for (const shop of new Set(entrants.map((entrant) => entrant.shop))) await shop.tune?.();

  const comparisons: Comparison[] = [];
  const processCpu: ProcessCpu[] = [];
  const samples: Record<string, unknown> = {};
  for (const measurement of selected) {
    const { name, base, variation } = measurement;
    const workload = { ...base, ...variation };
    const sides = sidesOf(entrants, workload);
    for (let number = 1; number <= rounds; number++) {
      const title = `${name}, round ${number}`;
      await runRound(session, sides, { title, number, workload, seconds });
    }
    comparisons.push(...compare(measurement, sides));
    if (base === httpCheckouts) comparisons.push(samplingShare(measurement, sides[0]?.samples));
    processCpu.push(...sides.map((side) => processCpuOf(name, side)));
    samples[name] = Object.fromEntries(sides.map((side) => [side.entrant.name, side.samples]));
  }
  return { comparisons, processCpu, samples };
}

/** Tonearm is the first entrant. */
async function start(session: Session): Promise<readonly Entrant[]> {
  const entrantOf = (name: string, shop: Shop): Entrant => {
    const ledger = new Ledger(name, session.options.rows * ORDERS_PER_READ);
    return { name, shop, ledger, prefix: '' };
  };
  const entrants = [entrantOf('Tonearm', await startTonearmShop(session))];
  if (session.takesPart('postgresql')) {
    const postgres = entrantOf('PostgreSQL', await startPostgresShop(session));
    entrants.push(
      {
        ...postgres,
        name: 'PostgreSQL transaction',
        prefix: '/transaction',
        runs: ({ via, call }) => via === 'http' && call === 'checkout',
        goal: 3,
      },
      {
        ...postgres,
        name: 'PostgreSQL function',
        prefix: '/function',
        runs: ({ call }) => call === 'checkout',
      },
      { ...postgres, prefix: '/function', runs: ({ call }) => call === 'read' },
    );
  }
  if (session.takesPart('redis')) entrants.push(entrantOf('Redis', await startRedisShop(session)));
  return entrants;
}

function sidesOf(entrants: readonly Entrant[], workload: Workload): readonly Side[] {
  return entrants
    .filter(({ runs }) => runs?.(workload) ?? true)
    .map((entrant) => ({ entrant, samples: [] }));
}

/** Adds a sample to each side, and then checks the books. */
async function runRound(session: Session, sides: readonly Side[], round: Round): Promise<void> {
  const { title, number, workload, seconds } = round;
  const load = { ...workload, customers: session.options.rows, seconds, seed: number };
  // wrk stops without reading the responses to its last requests.
  const abandoned = workload.via === 'http' ? workload.callers : 0;
  for (const { entrant, samples } of orderOfRound(sides, number)) {
    const sample = await runLoad(entrant.shop, entrant.prefix, load);
    samples.push(sample);
    if (workload.call === 'checkout') entrant.ledger.record(sample.requests, abandoned);
    const rate = `${sample.opsPerSecond.toFixed(0)}/s`;
    const cpu = Object.entries(sample.cpuMicrosOf).map(([name, us]) => `${name} ${us.toFixed(0)}`);
    session.say(`${title}: ${entrant.name} ${rate}; µs of CPU: ${cpu.join(', ')}`);
  }
  for (const [shop, ledger] of new Map(sides.map(({ entrant }) => [entrant.shop, entrant.ledger])))
    ledger.check(await shop.accounts());
}

function processCpuOf(title: string, { entrant, samples }: Side): ProcessCpu {
  return { title, server: entrant.name, micros: medianCpuOf(samples) };
}

function samplingShare(
  { name, id = name }: Measurement,
  samples: readonly Sample[] = [],
): Comparison {
  return buildComparison({
    id: `${id} key sampling`,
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
  { name, id = name, variation }: Measurement,
  [ours, ...peers]: readonly Side[],
): readonly Comparison[] {
  const others = peers.length > 0 ? peers : [undefined];
  return [variation === LONE ? TIME : RATE, CPU, P99].flatMap(({ figure, unit, title }) =>
    others.map((peer) => {
      const against = peer?.entrant.name ?? 'PostgreSQL';
      const goal = figure === 'opsPerSecond' ? peer?.entrant.goal : undefined;
      return buildComparison({
        id: `${id} ${figure} ${against}`,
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
