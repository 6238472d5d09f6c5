/** Parses the command line of `npm run bench`. */
import { parseArgs } from 'node:util';
import { type SizeOptions, stepNames } from './size/size-options.ts';

export const suiteNames = [
  ...(['features', 'storage', 'growth', 'replication', 'join', 'pauses', 'start'] as const),
  ...(['failover', 'rebalance', 'shards', 'backup', 'encryption', 'admin', 'footprint'] as const),
  ...(['fleet', 'tls', 'shop', 'memory', 'sustained', 'endurance', 'report', 'live'] as const),
  ...(['large-key', 'overload', 'develop', 'scale', 'size', 'ycsb', 'keys', 'disk'] as const),
  ...(['recovery', 'jobs', 'payments', 'payment-faults', 'client-load'] as const),
] as const;
export type SuiteName = (typeof suiteNames)[number];

export const competitors = ['tonearm', 'tarantool', 'redis', 'postgresql'] as const;
export type Competitor = (typeof competitors)[number];

export interface BenchOptions {
  readonly suite: SuiteName;
  readonly rounds: number;
  readonly seconds: number;
  /** What each sync takes longer in the suites that use the shop. If it is undefined, no server syncs a commit. */
  readonly syncMs: number | undefined;
  /** The length of the suite `endurance`, and the factor by which it multiplies its calls and operations. */
  readonly minutes: number;
  readonly speed: number;
  readonly rows: number;
  /** The row counts for the suites `growth` and `backup`, or the replica set counts for `fleet` and `shards`. */
  readonly sizes: readonly number[];
  /** The size of the cluster that the suite `scale` bootstraps. */
  readonly instances: number;
  readonly size: SizeOptions;
  /** The folder in which the suite `scale` leaves its logs and CPU profiles, and the suite `size` its cluster. */
  readonly keep: string | undefined;
  readonly competitors: readonly Competitor[];
  /** Selects the measurements whose names contain one of these strings. An empty list selects all. */
  readonly only: readonly string[];
  /** Makes the suite `features` print its rows instead of running them. */
  readonly list: boolean;
  readonly output: 'table' | 'json';
  readonly json: string | undefined;
  readonly compare: string | undefined;
  readonly folder: string | undefined;
  readonly install: boolean;
  /** Makes the suite `start` use an empty compile cache. */
  readonly cold: boolean;
  /** Runs instances from the sources instead of from the bundle. */
  readonly sources: boolean;
}

export type ParsedArguments =
  | { readonly kind: 'run'; readonly options: BenchOptions }
  | { readonly kind: 'help' }
  | { readonly kind: 'refused'; readonly message: string };

export const help = `npm run bench -- [SUITE] [OPTIONS]

Suites
  features      CPU time of every feature through each interface, beside a peer or the plain case (default)
  storage       one instance beside Tarantool and Redis: writes, reads, recovery
  footprint     startup CPU, memory and idle CPU of a storage leader, beside a bare Node process
  client-load   the time to import @tonearm/client, beside pg
  fleet         time, memory and CPU of the operator with many replica sets, on a real API server (needs micromamba)
  scale         bootstrap, config commit, failover and scale-out of a large cluster of real processes (needs etcd)
  size          CPU per GiB and the longest write during a snapshot, join, backup, restart, rollout, rebalance and restore
  growth        inserts and gets at growing numbers of rows, beside Tarantool
  ycsb          the YCSB workloads A, B, C and E on one instance, beside Tarantool
  keys          inserts, range selects and recovery with keys such as UUIDv7, URLs and decimals, beside Tarantool
  disk          a disk space with ten times its memory, beside Tarantool's vinyl
  recovery      only the recovery part of storage, with random keys and with keys that share a prefix
  replication   what followers cost a writer, beside Tarantool with an asynchronous replica
  join          how long a new follower takes until it has all rows, beside a replica of Tarantool
  pauses        how long the main loop stands still at most while an instance does what takes long
  failover      gaps, failed and lost writes after faults; what an idle cluster costs
  rebalance     how long a second replica set takes until it has its share of 1500 buckets, under load
  large-key     the longest write pause of one key while its rows move to another replica set
  overload      what a storage completes at 3 and 10 times its capacity, and how soon it is normal afterwards
  tls           crud.* with TLS between the instances, beside plaintext
  shop          the shop's checkouts and reads over HTTP, from the Node client and one at a time, beside PostgreSQL and Redis
  payments      a payment with tx.call on one replica set and on two, beside an awaited mutation job and PostgreSQL
  payment-faults  minutes of payments among a few customers, through two leader kills and a scale-out: whether the books balance
  sustained     minutes of the shop's deposits at full speed: errors, the longest pause, and whether the rate lasts
  endurance     hours of the shop under the operator, with backups, config changes and switchovers: alarms and memory (needs etcd)
  report        the shop's report over many orders: its time, how long other calls wait, and its exactness in a rebalance
  live          the delay from a write to its watcher, and the memory and CPU that idle watches cost a router
  memory        memory per row apart from the fixed cost, beside Tarantool
  shards        memory and latency of a router in front of 1 to 40 replica sets
  admin         the cost of metrics and auditing; a topology query and a config commit on 20 instances; writes beside a large batch
  backup        time and memory of a backup, inserts meanwhile, and a restore beside a recovery
  encryption    CPU time of a backup with and without encryption, for the first of --sizes
  jobs          jobs per second and the start latency of a due job, beside BullMQ on Redis
  start         how long \`npm start\` takes until the first write
  develop       in a new project: tonearm --help, the start of a test cluster, and save to new response

Options
  --rounds=N       measure everything N times and show medians (5; features, start, rebalance, large-key, backup, ycsb, keys, disk, shop, payments, memory: 3)
  --seconds=N      of each measurement, after a warm-up (1; features: 0.15; sustained: 180; payment-faults: 300; shop, payments: 5)
  --sync-ms=N      shop, payments, sustained: every server syncs each commit, on a disk whose syncs take N ms longer; with off, none does (shop: 2; others: off)
  --minutes=N      endurance: the length of the run (180)
  --speed=N        endurance: make N times as many calls and operations a minute (1)
  --rows=N         in the space before it is measured (1000000; features: 200000 to import, export and expire; replication, tls: 100000; rebalance, ycsb, keys: 200000; large-key: 300000; disk: 330000; report: 1500000; scale, live: 10000; jobs: 20000; shop, sustained: 2000 customers; payments: 10000; endurance: 500; payment-faults: 100)
  --sizes=N,N      growth, backup: numbers of rows (100000,1000000,10000000); fleet: of replica sets (50,500); shards: (1,5,10,20,40); failover: of idle instances (5,20,50)
  --instances=N    scale: the size of the cluster before it grows by a tenth; at least 6 (100)
  --keep=DIR       scale: keep all logs there, and CPU profiles of a router and a storage leader; size: keep the cluster there, and go on after the steps that it has finished
  --mib=N          size: MiB of rows (600); the run needs about nine times as much disk
  --row-bytes=N    size: of each row (1024)
  --memory=LIMIT   size: the memory limit of a storage pod (8Gi)
  --engine=ENGINE  size: memory or disk (memory)
  --steps=A,B      size: the steps, in their order (${stepNames.join(',')})
  --targets=A,B    who is measured (tonearm,tarantool,redis,postgresql; who is not installed is left out)
  --only=TEXT,…    features, storage, pauses, failover, admin, fleet, ycsb, keys, recovery, shop, payments: only what has one of the texts in its name
  --list           features: print the rows and their baselines, and run nothing
  --output=FORMAT  table or json (table)
  --json=FILE      write the results there as well
  --compare=FILE   show how the ratios have changed since an earlier --json
  --folder=DIR     where servers keep their data (a temporary folder)
  --install        install Debian's tarantool, redis-server, wrk and postgresql for the suites that use them, if missing (needs root)
  --sources        run instances from the sources with a compile cache, not from the bundle as a pod does
  --cold           start: with an empty cache of compiled code each time
`;

const text = { type: 'string' } as const;
const flag = { type: 'boolean', default: false } as const;
const definitions = {
  rounds: text,
  seconds: text,
  'sync-ms': text,
  minutes: text,
  speed: text,
  rows: text,
  sizes: text,
  instances: text,
  keep: text,
  mib: text,
  'row-bytes': text,
  memory: text,
  engine: text,
  steps: text,
  targets: text,
  only: text,
  output: text,
  json: text,
  compare: text,
  folder: text,
  list: flag,
  install: flag,
  cold: flag,
  sources: flag,
  help: { ...flag, short: 'h' },
} as const;

const ROWS: Readonly<Partial<Record<SuiteName, number>>> = {
  features: 200_000,
  replication: 100_000,
  rebalance: 200_000,
  'large-key': 300_000,
  ycsb: 200_000,
  keys: 200_000,
  disk: 330_000,
  tls: 100_000,
  shop: 2000,
  payments: 10_000,
  'payment-faults': 100,
  sustained: 2000,
  endurance: 500,
  report: 1_500_000,
  live: 10_000,
  scale: 10_000,
  jobs: 20_000,
};
const ROWS_USUAL = 1_000_000;
const ROUNDS: Readonly<Partial<Record<SuiteName, number>>> = {
  features: 3,
  start: 3,
  rebalance: 3,
  'large-key': 3,
  ycsb: 3,
  keys: 3,
  disk: 3,
  backup: 3,
  shop: 3,
  payments: 3,
  memory: 3,
};
const ROUNDS_USUAL = 5;
const SECONDS: Readonly<Partial<Record<SuiteName, number>>> = {
  features: 0.15,
  sustained: 180,
  shop: 5,
  payments: 5,
  'payment-faults': 300,
};

class Refusal extends Error {}

export function parseArguments(argv: readonly string[]): ParsedArguments {
  try {
    const { values, positionals } = parseArgs({
      args: [...argv],
      options: definitions,
      allowPositionals: true,
    });
    return values.help ? { kind: 'help' } : { kind: 'run', options: build(values, positionals) };
  } catch (error) {
    const isWrongOption =
      error instanceof Refusal || (error instanceof TypeError && 'code' in error);
    if (!isWrongOption) throw error;
    return { kind: 'refused', message: error.message };
  }
}

function build(
  values: Readonly<Record<string, string | boolean | undefined>>,
  positionals: readonly string[],
): BenchOptions {
  const given = (name: keyof typeof definitions): string | undefined =>
    values[name] === undefined ? undefined : String(values[name]);
  const suite = suiteOf(positionals);
  const rounds = ROUNDS[suite] ?? ROUNDS_USUAL;
  const rows = ROWS[suite] ?? ROWS_USUAL;
  return {
    suite,
    rounds: whole('--rounds', given('rounds') ?? String(rounds)),
    seconds: positive('--seconds', given('seconds') ?? usualSeconds(suite)),
    syncMs: syncMsOf(suite, given('sync-ms')),
    ...paceOf(given('minutes'), given('speed')),
    rows: whole('--rows', given('rows') ?? String(rows)),
    sizes: list(given('sizes') ?? usualSizes(suite)).map((size) => whole('--sizes', size)),
    instances: clusterSize(given('instances')),
    size: sizeOptions(given),
    keep: given('keep'),
    competitors: list(given('targets') ?? competitors.join(',')).map((name) =>
      word('--targets', name, competitors),
    ),
    only: list(given('only') ?? ''),
    output: word('--output', given('output') ?? 'table', ['table', 'json'] as const),
    json: given('json'),
    compare: given('compare'),
    folder: given('folder'),
    list: asksForList(suite, values['list'] === true),
    install: values['install'] === true,
    cold: values['cold'] === true,
    // The suite `start` never uses the bundle, because `npm start` runs from source.
    sources: values['sources'] === true || suite === 'start',
  };
}

function sizeOptions(given: (name: keyof typeof definitions) => string | undefined): SizeOptions {
  const memory = given('memory') ?? '8Gi';
  if (!/^\d+[MG]i$/.test(memory))
    throw new Refusal(`--memory must be a limit such as 512Mi or 8Gi, not "${memory}"`);
  return {
    mib: whole('--mib', given('mib') ?? '600'),
    rowBytes: whole('--row-bytes', given('row-bytes') ?? '1024'),
    memory,
    engine: word('--engine', given('engine') ?? 'memory', ['memory', 'disk'] as const),
    steps: list(given('steps') ?? stepNames.join(',')).map((one) =>
      word('--steps', one, stepNames),
    ),
  };
}

function suiteOf(positionals: readonly string[]): BenchOptions['suite'] {
  const suite = word('the suite', positionals[0] ?? 'features', suiteNames);
  if (positionals.length > 1)
    throw new Refusal(`one suite at a time, not ${positionals.join(' ')}`);
  return suite;
}

function asksForList(suite: SuiteName, isGiven: boolean): boolean {
  if (isGiven && suite !== 'features')
    throw new Refusal(`--list is for the suite features, not ${suite}`);
  return isGiven;
}

/** Parses `--instances`. The minimum is 6: two routers, and two storage replica sets of two instances each. */
function clusterSize(given = '100'): number {
  const instances = whole('--instances', given);
  if (instances < 6) throw new Refusal(`--instances must be at least 6, not "${given}"`);
  return instances;
}

function paceOf(minutes = '180', speed = '1'): Pick<BenchOptions, 'minutes' | 'speed'> {
  return { minutes: whole('--minutes', minutes), speed: whole('--speed', speed) };
}

function syncMsOf(suite: SuiteName, given = suite === 'shop' ? '2' : 'off'): number | undefined {
  if (given === 'off') return undefined;
  if (!/^\d+(\.\d+)?$/.test(given))
    throw new Refusal(`--sync-ms must be off or a number from 0 on, not "${given}"`);
  return Number(given);
}

function usualSeconds(suite: SuiteName): string {
  return String(SECONDS[suite] ?? 1);
}

function usualSizes(suite: SuiteName): string {
  if (suite === 'failover') return '5,20,50';
  if (suite === 'shards') return '1,5,10,20,40';
  return suite === 'fleet' ? '50,500' : '100000,1000000,10000000';
}

function list(given: string): readonly string[] {
  return given.split(',').filter((item) => item !== '');
}

function word<T extends string>(what: string, given: string, allowed: readonly T[]): T {
  const found = allowed.find((candidate) => candidate === given);
  if (found === undefined)
    throw new Refusal(`${what} is one of ${allowed.join(', ')}, not "${given}"`);
  return found;
}

function positive(option: string, given: string): number {
  const number = Number(given);
  if (given.trim() === '' || !Number.isFinite(number) || number <= 0)
    throw new Refusal(`${option} must be a number above 0, not "${given}"`);
  return number;
}

function whole(option: string, given: string): number {
  const number = positive(option, given);
  if (!Number.isSafeInteger(number))
    throw new Refusal(`${option} must be a whole number above 0, not "${given}"`);
  return number;
}
