/**
 * Compares the CPU time of mutations, queries and scans with that of the same logic as Lua procedures in Tarantool.
 * Both are called directly on the storage, in alternating rounds, after one round that warms them up.
 *
 * Tonearm does extra work. It stores a receipt with each mutation's result, and returns rows as objects where Tarantool
 * returns tuples. Work that a server does between two of its rounds, such as deleting expired receipts, is not counted.
 */
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { atMost, buildComparison, type Comparison, type SuiteResult } from '../comparison.ts';
import type { Session } from '../session.ts';
import { orderOfRound } from '../statistics.ts';
import { measureScans } from '../storage/ycsb.ts';
import { Tarantool } from '../targets/tarantool.ts';
import type { Target } from '../targets/target.ts';
import { SET_UUID, Tonearm } from '../targets/tonearm.ts';

interface Measurement {
  readonly name: string;
  /** The function's name in both `functions-application.ts` and `functions.lua`. */
  readonly call: string;
  /** The highest acceptable CPU time, as a multiple of Tarantool's. */
  readonly goal: number;
  /** Calls choose among this many customers. Default: all. */
  readonly keys?: number;
  /** The number of rows that one call scans. If it is set, the figure is per row. */
  readonly scanned?: number;
}

const BUCKETS = 3000;
/** The number of rows that both servers reserve memory for, which is enough for everything that a run writes. */
const ROWS_MAX = 4_000_000;
/** The first customers have a history of orders, which the function `fill` inserts. */
const REGULARS = 50;
const HISTORY = 1000;

const history = { keys: REGULARS, scanned: HISTORY, goal: 0.6 };
/** The checkout comes last, because it adds orders, and more of them on the faster server. */
const measurements: readonly Measurement[] = [
  { name: 'query with one get', call: 'balance', goal: 3.5 },
  { name: 'query for the last ten rows', call: 'latest', keys: REGULARS, goal: 1.8 },
  { name: 'pairs', call: 'spent', ...history },
  { name: 'page', call: 'paged', ...history },
  { name: 'pairs in queryAll', call: 'revenue', ...history, scanned: REGULARS * HISTORY },
  { name: 'pairs in sliced queryAll', call: 'sliced', ...history, scanned: REGULARS * HISTORY },
  { name: 'checkout', call: 'checkout', goal: 1.8 },
];

export async function runFunctions(session: Session): Promise<SuiteResult> {
  const { only } = session.options;
  const isAsked = (name: string): boolean =>
    only.length === 0 || only.some((text) => name.includes(text));
  const asked = measurements.filter(({ name }) => isAsked(name));
  const comparisons = asked.length === 0 ? [] : await measureCalls(session, asked);
  if (isAsked('YCSB E')) comparisons.push(...(await measureScans(session)));
  return { comparisons, samples: undefined };
}

async function measureCalls(
  session: Session,
  asked: readonly Measurement[],
): Promise<Comparison[]> {
  await using running = new AsyncDisposableStack();
  const [port = 0, ...ports] = await freePorts(3);
  const common = { logMode: 'write', rowsMax: ROWS_MAX } as const;
  const application = 'functions-application.ts';
  const tonearm = new Tonearm({
    ...common,
    name: 'Tonearm',
    ports,
    folder: session.newFolder(),
    application,
  });
  running.defer(() => tonearm.kill());
  await tonearm.start();
  const assignment = [{ replicaset_uuid: SET_UUID, first: 1, last: BUCKETS }];
  await tonearm.prepare({
    vshard_groups: { default: { bucket_count: BUCKETS, bootstrapped: true, assignment } },
  });
  const targets: Target[] = [tonearm];
  if (session.takesPart('tarantool')) {
    const own = { name: 'Tarantool', port, folder: session.newFolder(), script: 'functions.lua' };
    const tarantool = new Tarantool({ ...common, ...own, primaryIndex: 'TREE' });
    running.defer(() => tarantool.kill());
    await tarantool.start();
    targets.push(tarantool);
  }
  for (const target of targets) await load(session, target);
  const comparisons = [];
  for (const measurement of asked) comparisons.push(await measure(session, targets, measurement));
  return comparisons;
}

async function load({ client, options }: Session, { address }: Target): Promise<void> {
  const one = { operation: 'deposit', connections: 1, depth: 1, count: 1, next: 0 } as const;
  await client.untilAnswered(address, one);
  await client.run(address, { ...one, depth: 256, count: options.rows });
  await client.run(address, { ...one, call: 'fill', count: REGULARS });
}

async function measure(
  session: Session,
  targets: readonly Target[],
  { name, call, goal, keys = session.options.rows, scanned }: Measurement,
): Promise<Comparison> {
  const { seconds, rounds } = session.options;
  // Hundreds of scans in flight would take seconds to drain.
  const shape =
    scanned === undefined ? { connections: 16, depth: 16 } : { connections: 4, depth: 1 };
  const microsOf = async (target: Target): Promise<number> => {
    const before = target.cpuSeconds();
    const calls = { operation: 'checkout', call, ...shape, keys, seconds } as const;
    const { answers } = await session.client.run(target.address, calls);
    return ((target.cpuSeconds() - before) / answers / (scanned ?? 1)) * 1e6;
  };
  for (const target of targets) await microsOf(target);
  const sides = targets.map((target) => ({ target, micros: [] as number[] }));
  for (let round = 0; round < rounds; round++) {
    for (const { target, micros } of orderOfRound(sides, round))
      micros.push(await microsOf(target));
    session.say(`${name}, round ${round + 1}`);
  }
  const [ours, theirs] = sides;
  return buildComparison({
    id: name,
    title: `${name}, CPU per ${scanned === undefined ? 'call' : 'row'}`,
    against: 'Tarantool',
    unit: 'microseconds',
    goal: atMost(goal),
    ours: ours?.micros ?? [],
    theirs: theirs?.micros ?? [],
  });
}
