/**
 * Compares a payment between two customers with `tx.call`, as an awaited mutation job, and on PostgreSQL. They take turns in
 * each round. The suite fails if a call fails, or if a wallet is wrong in the end.
 */
import {
  buildComparison,
  type Comparison,
  type ProcessCpu,
  type SuiteResult,
} from '../comparison.ts';
import type { Session } from '../session.ts';
import { orderOfRound } from '../statistics.ts';
import { type Bank, type Pay, startPostgresBank, startTonearmBank } from '../targets/banks.ts';
import { PaymentBooks } from './payment-books.ts';
import {
  CPU,
  medianCpuOf,
  ownCpuSeconds,
  P99,
  RATE,
  runCallers,
  type Sample,
  TIME,
  withCpu,
} from './shop-load.ts';

interface Entrant {
  readonly name: string;
  readonly bank: Bank;
  readonly books: PaymentBooks;
  readonly pay: Pay;
  /** The multiple of this entrant's rate that `tx.call` should reach. */
  readonly goal?: number | undefined;
}

interface Side {
  readonly entrant: Entrant;
  readonly samples: Sample[];
}

const CALLERS = 256;
/** This is a cluster's default. A step locks its whole bucket, so fewer buckets would mean more conflicts. */
const BUCKETS = 30_000;
const LAYOUTS = { 'one set': [2], 'two sets': [2, 2] };

export async function runPayments(session: Session): Promise<SuiteResult> {
  const { only, rows, seconds } = session.options;
  const layouts = Object.entries(LAYOUTS).filter(
    ([name]) => only.length === 0 || only.some((text) => name.includes(text)),
  );
  const postgres = session.takesPart('postgresql') ? await postgresEntrants(session) : [];
  const measured = new Map<string, readonly Side[]>();
  const comparisons: Comparison[] = [];
  for (const [layout, storages] of layouts) {
    const bank = await startTonearmBank(session, { storages, bucketCount: BUCKETS });
    const books = new PaymentBooks(rows);
    const entrants: readonly Entrant[] = [
      { name: 'tx.call', bank, books, pay: bank.ways.step },
      { name: 'awaited job', bank, books, pay: bank.ways.job, goal: 1 },
      ...postgres.map(({ goal, ...one }) => (storages.length === 1 ? { ...one, goal } : one)),
    ];
    session.say(`${layout}: warm-up`);
    for (const entrant of entrants) await sampleOf(entrant, CALLERS, seconds);
    for (const callers of [CALLERS, 1]) {
      const title = callers === 1 ? `${layout}, lone payment` : `${layout}, ${callers} callers`;
      const sides = await measure(session, title, entrants, callers);
      measured.set(title, sides);
      comparisons.push(...compare(title, callers === 1 ? [TIME] : [RATE, CPU, P99], sides));
    }
    for (const { name, bank: own, books: kept } of entrants.filter(isFirstOfBank)) {
      kept.check(await own.wallets());
      session.say(`${layout}: the books of ${name} balance`);
    }
    // An idle cluster would still delete its receipts during the next measurement.
    await bank.cluster[Symbol.asyncDispose]();
  }
  const samples = [...measured].map(([title, sides]): [string, unknown] => [
    title,
    Object.fromEntries(sides.map((side) => [side.entrant.name, side.samples])),
  ]);
  const processCpu = [...measured].flatMap(([title, sides]) =>
    sides.map((side) => processCpuOf(title, side)),
  );
  return { comparisons, processCpu, samples: Object.fromEntries(samples) };
}

function isFirstOfBank({ bank }: Entrant, at: number, all: readonly Entrant[]): boolean {
  return all.findIndex((other) => other.bank === bank) === at;
}

async function postgresEntrants(session: Session): Promise<readonly Entrant[]> {
  const bank = await startPostgresBank(session);
  const books = new PaymentBooks(session.options.rows);
  return [
    { name: 'PostgreSQL transaction', bank, books, pay: bank.ways.transaction, goal: 2 },
    { name: 'PostgreSQL function', bank, books, pay: bank.ways.storedFunction },
  ];
}

async function measure(
  session: Session,
  title: string,
  entrants: readonly Entrant[],
  callers: number,
): Promise<readonly Side[]> {
  const { rounds, seconds } = session.options;
  const sides = entrants.map((entrant): Side => ({ entrant, samples: [] }));
  for (let round = 1; round <= rounds; round++) {
    for (const { entrant, samples } of orderOfRound(sides, round)) {
      const sample = await sampleOf(entrant, callers, seconds);
      samples.push(sample);
      session.say(`${title}, round ${round}: ${entrant.name} ${sample.opsPerSecond.toFixed(0)}/s`);
    }
  }
  return sides;
}

function sampleOf(
  { bank, books, pay }: Entrant,
  callers: number,
  seconds: number,
): Promise<Sample> {
  return withCpu(
    () => ({ client: ownCpuSeconds(), ...bank.cpuSeconds() }),
    () => runCallers(callers, seconds, () => books.payAtRandom(pay)),
  );
}

function processCpuOf(title: string, { entrant, samples }: Side): ProcessCpu {
  return { title, server: entrant.name, micros: medianCpuOf(samples) };
}

function compare(
  name: string,
  figures: readonly (typeof RATE | typeof TIME | typeof CPU | typeof P99)[],
  [ours, ...peers]: readonly Side[],
): readonly Comparison[] {
  return figures.flatMap(({ figure, unit, title }) =>
    peers.map(({ entrant: { name: against, goal }, samples }) =>
      buildComparison({
        id: `${name} ${figure} ${against}`,
        title: `${name}, ${title}`,
        against,
        unit,
        goal:
          goal === undefined || figure !== RATE.figure
            ? null
            : { bound: 'at-least', value: goal, of: 'ratio' },
        ours: ours?.samples.map((sample) => sample[figure]) ?? [],
        theirs: samples.map((sample) => sample[figure]),
      }),
    ),
  );
}
