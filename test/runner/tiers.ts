/** Defines the test tiers: which files each has, and how the files are divided among worker processes (jobs). */

import { globSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { BACKGROUND_LIMIT_MINUTES } from '../support/hang-limit.ts';
import { installKubectlInCi, installServersAndConnectors } from './install-tools.ts';
import { cpuSecondsOf, type Job, type Kind } from './schedule.ts';
import { readTimes } from './times.ts';

export interface Tier {
  readonly patterns: readonly string[];
  /** Files that match these patterns belong to another tier. */
  readonly exclude?: readonly string[];
  /** A worker process that runs for more than this many minutes counts as hung. */
  readonly limitMinutes: number;
  /** A test or hook that runs for more than this many minutes fails. Its subtests count towards that time. */
  readonly testMinutes: number;
  /** Installs what the tests need, once, so that workers do not race to do it. */
  readonly prepare?: (files: readonly string[]) => Promise<void>;
  /** Divides the files into jobs. */
  readonly plan: (files: readonly string[]) => readonly Planned[];
}

type Planned = Omit<Job, 'limitMinutes'>;

/**
 * The number of test clusters that run at once: one per CPU core, up to eight. With more clusters than cores, instances
 * get too little CPU to renew their one-second leases in time.
 */
export const defaultSlots = Math.min(8, availableParallelism());

/** Unit test files share a process, up to these limits, because imports take longer than most tests do. */
const BATCH = { files: 110, cpuSeconds: 75 };

const SIMULATION = /^test\/simulation\/(simulation|main)\.test\.ts$/;
/** These share a few processes, because loading the runtime and warming it up takes longer than most of them run. */
const FEATURES = /^test\/simulation\/(features|world\/machine)\//;
const FEATURE_JOBS = 2;
const UNIT = /^(runtime|operator|cli|ui|examples)\/|^test\/(?!local|contract|integration)/;
/**
 * These tests are pure computation, and wait for nothing. They use the CPU time that other tests leave while they wait,
 * in several processes so that what remains at the end does not run on one core.
 */
const PURE = /^(operator|runtime)\/src\/(.*\/)?core\/|^test\/(fuzz\/|simulation\/few-seeds)/;
const PURE_JOBS = 3;

/** `schedule.ts` describes the kinds of job that these patterns select. */
const DEMANDING = new RegExp(
  `/(${[
    'busy-leader',
    'direct-client',
    'etcd-members',
    'provider-away',
    'provider-change',
    'up-employees',
  ].join('|')})\\.test\\.ts$`,
);

const INSTALLATION = /\/install\.test\.ts$/;
const OPERATOR = /\/(up[/-][\w-]+|lifecycle)\.test\.ts$/;

function inBatches(files: readonly string[]): readonly (readonly string[])[] {
  const times = readTimes();
  const batches: string[][] = [];
  for (const file of files) {
    const last = batches.at(-1);
    const fits =
      last !== undefined &&
      last.length < BATCH.files &&
      cpuSecondsOf([...last, file], times) <= BATCH.cpuSeconds;
    if (fits) last.push(file);
    else batches.push([file]);
  }
  return batches;
}

function inParallel(files: readonly string[]): readonly Planned[] {
  const left = new Set(files);
  const take = (pattern: RegExp): string[] =>
    [...left].filter((file) => pattern.test(file) && left.delete(file));
  const alone = (pattern: RegExp): string[][] => take(pattern).map((file) => [file]);
  const dealt = (pattern: RegExp, jobs: number): Iterable<string[]> =>
    Map.groupBy(take(pattern), (_, at) => at % jobs).values();
  const as = (kind: Kind, groups: Iterable<readonly string[]>): Planned[] =>
    [...groups].map((group) => ({ files: group, kind }));
  // A file belongs to the first pattern that takes it.
  return [
    ...as('background', alone(SIMULATION)),
    ...as('background', dealt(FEATURES, FEATURE_JOBS)),
    ...as('background', dealt(PURE, PURE_JOBS)),
    ...as('computing', inBatches(take(UNIT))),
    ...as('demanding', alone(DEMANDING)),
    ...as('installation', alone(INSTALLATION)),
    ...as('operator', alone(OPERATOR)),
    ...as('cluster', alone(/./)),
  ];
}

/** Puts all files into one job, for suites that share one cluster. */
function inOneProcess(files: readonly string[]): readonly Planned[] {
  return [{ files, kind: 'cluster', isForcedToExit: true }];
}

/** These files need only Node, but start clusters or compute for too long to be in `npm test`. */
const LOCAL = [
  'test/local/**/!(up-employees).test.ts',
  'test/simulation/{simulation,main}.test.ts',
  'test/simulation/{features,world/machine}/*.test.ts',
  'test/fuzz/*.test.ts',
  'runtime/src/server/iproto/fuzzed-frames.test.ts',
  'runtime/src/server/iproto/session-runs.test.ts',
  'runtime/src/instance/tests/{config-guard,job-services,json-numbers,outside-workers,route-paths,route-rights,standby,user-grants,users}.test.ts',
  'test/bench/client.test.ts',
  'test/bench/slow-disk.test.ts',
  'examples/*/test/*.test.ts',
  // This one needs the TypeScript compiler, which `npm test` does not install.
  'test/repo/api-report.test.ts',
  // These unit tests take about three seconds or more each.
  'cli/src/commands/{jobs/jobs,log}.test.ts',
  'cli/src/transfer/formats/csv.test.ts',
  'operator/src/controller/late-references.test.ts',
  'operator/src/core/{dead-ends,plan-storages,etcd/plan-members,site/read-only}.test.ts',
  'operator/src/core/alarms/confirm-alarms.test.ts',
  'operator/src/core/backup/{archive-condition,places}.test.ts',
  'operator/src/core/failover/{failover-change,unmerged-writes}.test.ts',
  'operator/src/core/rollout/{memory-fit,migrations,plan-rollout}.test.ts',
  'operator/src/core/rules/refusals/refuse-old-runtime.test.ts',
  'operator/src/core/{pods/local-rows,resources/pod-settings,status/kstatus}.test.ts',
  'runtime/src/backup/{restorable-times,restore/mutation-jobs}.test.ts',
  'runtime/src/admin/keys/erasure/erasure.test.ts',
  'runtime/src/crud/router/{batch,select-shortcut}.test.ts',
  'runtime/src/functions/{conditions,function-storage,local-scan,mixed-versions,sliced-read}.test.ts',
  'runtime/src/functions/storage/renamed-results.test.ts',
  'runtime/src/instance/{tests/admin-operations,tests/audit-log,tests/exact-values,watchdog/adapters/watchdog}.test.ts',
  'runtime/src/jobs/{awaited-jobs,job-faults}.test.ts',
  'runtime/src/{membership/large-cluster,metrics/metrics-service,streams/streams}.test.ts',
  'runtime/src/schema/migrations/{failed-migrations,moved-rows}.test.ts',
  'runtime/src/server/{adapters/iproto-listener,iproto/freed-rows,iproto/write-set}.test.ts',
  'runtime/src/sharding/buckets/{bucket-moves,writable-copy}.test.ts',
  'runtime/src/storage/core/disk/disk-engine.test.ts',
  'runtime/src/storage/core/memory/{allocation/compactor,memory-engine,indexes/tree,paths/path-index}.test.ts',
  'runtime/src/test-doubles/reference-engine/reference-engine.test.ts',
  'test/simulation/config/config-service.test.ts',
  'test/repo/checkout.test.ts',
];

/** Returns whether only a run with `--soak` has the file. */
export function isSoakFile(file: string): boolean {
  return /^test\/\w+\/soak\//.test(file);
}

export function filesOf({ patterns, exclude = [] }: Tier, root: string): readonly string[] {
  const others = new Set(globSync([...exclude], { cwd: root }));
  return globSync([...patterns], { cwd: root })
    .filter((file) => !others.has(file) && !/(^|\/)(node_modules|dist)\//.test(file))
    .sort();
}

/** A starved job's limit leaves time for a report after one of its tests has timed out. */
const BACKGROUND = {
  limitMinutes: BACKGROUND_LIMIT_MINUTES + 10,
  testMinutes: BACKGROUND_LIMIT_MINUTES,
};

export function jobsOf(
  { plan, limitMinutes, testMinutes }: Tier,
  files: readonly string[],
): readonly Job[] {
  return plan(files).map((job) => ({
    ...job,
    ...(job.kind === 'background' ? BACKGROUND : { limitMinutes, testMinutes }),
  }));
}

type TierName = 'fast' | 'local' | 'integration' | 'kubernetes' | 'containers';

export const tiers: Readonly<Record<TierName, Tier>> = {
  fast: {
    patterns: [
      '{runtime,operator,cli,ui}/src/**/*.test.ts',
      'examples/*/**/*.test.ts',
      'test/!(integration|kubernetes|containers|node_modules)/**/*.test.ts',
    ],
    exclude: LOCAL,
    limitMinutes: 15,
    testMinutes: 5,
    plan: inParallel,
  },
  local: {
    patterns: LOCAL,
    limitMinutes: 30,
    testMinutes: 15,
    prepare: installKubectlInCi,
    plan: inParallel,
  },
  integration: {
    patterns: ['test/integration/**/*.test.ts'],
    limitMinutes: 45,
    testMinutes: 30,
    prepare: installServersAndConnectors,
    plan: inParallel,
  },
  kubernetes: {
    patterns: ['test/kubernetes/**/*.test.ts'],
    limitMinutes: 60,
    testMinutes: 30,
    plan: inOneProcess,
  },
  containers: {
    patterns: ['test/containers/**/*.test.ts'],
    limitMinutes: 30,
    testMinutes: 20,
    plan: inOneProcess,
  },
};
