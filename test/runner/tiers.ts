/** Defines the test tiers: which files each has, and how the files are divided among worker processes (jobs). */
import { globSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { installKubectlInCi, installServersAndConnectors } from './install-tools.ts';
import type { Job } from './schedule.ts';

export interface Tier {
  readonly patterns: readonly string[];
  /** Files that match these patterns belong to another tier. */
  readonly exclude?: readonly string[];
  /** A worker process that runs for more than this many minutes counts as hung. */
  readonly limitMinutes: number;
  /** Installs what the tests need, once, so that workers do not race to do it. */
  readonly prepare?: (files: readonly string[]) => Promise<void>;
  /** Divides the files into jobs, and returns the jobs in the order in which they should start. */
  readonly plan: (files: readonly string[]) => readonly Job[];
}

/**
 * The number of test clusters that run at once: one per CPU core, up to eight. With more clusters than cores, instances
 * get too little CPU to renew their one-second leases in time.
 */
export const defaultSlots = Math.min(8, availableParallelism());

/** How many unit test files share a process. Sharing saves time, because imports take longer than most tests do. */
const FILES_IN_A_BATCH = 50;

const SIMULATION = /^test\/simulation\/(simulation|main)\.test\.ts$/;
const UNIT = /^(runtime|operator|cli|ui|examples)\/|^test\/(?!local|contract|integration)/;
/**
 * The planner's tests run models of whole clusters, which is pure computation. They use the CPU time that other tests
 * leave while they wait, in several processes so that what remains at the end does not run on one core.
 */
const PLANNER = /^operator\/src\/core\//;
const PLANNER_JOBS = 3;

/** The suites that count as two parallel jobs, because they keep two cores busy or depend on a short lease. */
const DEMANDING = new RegExp(
  `/(${[
    'busy-leader',
    'direct-client',
    'etcd-members',
    'handover-writes',
    'provider-away',
    'provider-change',
    'raft',
    'up-employees',
  ].join('|')})\\.test\\.ts$`,
);

/**
 * Suites that run `tonearm up`. They have long leases and often wait for the operator, so three share two cores. They
 * start first, to keep their bursts of new processes away from the suites that have short leases.
 */
const UP = /\/(up[/-][\w-]+|lifecycle|install[\w-]*)\.test\.ts$/;
const UP_SLOTS = 0.65;

/** The longest suites. They start before the others of their kind, so that none is left to run alone at the end. */
const LONG =
  /\/([\w-]*cluster|backup|config|crud-connectors|evolution|exactly-once|in-process|install[\w-]*|jobs-and-streams|join-killed|lifecycle|migrations|planted-faults|release-[\d-]+|restore-replica-set|rollout|sharding|tutorial)\.test/;

function inParallel(files: readonly string[]): readonly Job[] {
  const left = new Set([...files.filter((file) => LONG.test(file) && !UNIT.test(file)), ...files]);
  const take = (pattern: RegExp): string[] =>
    [...left].filter((file) => pattern.test(file) && left.delete(file));
  const simulations = take(SIMULATION).map((file) => ({ files: [file], isBackground: true }));
  const shares = Map.groupBy(take(PLANNER), (_, index) => index % PLANNER_JOBS);
  const planners = [...shares.values()].map((share) => ({ files: share, isBackground: true }));
  const units = take(UNIT);
  const demanding = take(DEMANDING);
  const batches = Array.from(
    { length: Math.ceil(units.length / FILES_IN_A_BATCH) },
    (_, index) => ({
      files: units.slice(index * FILES_IN_A_BATCH, (index + 1) * FILES_IN_A_BATCH),
    }),
  );
  return [
    ...simulations,
    ...planners,
    ...take(UP).map((file) => ({ files: [file], slots: UP_SLOTS })),
    ...batches,
    ...demanding.map((file) => ({ files: [file], slots: 2 })),
    ...[...left].map((file) => ({ files: [file] })),
  ];
}

/** Puts all files into one job, for suites that share one cluster. */
function inOneProcess(files: readonly string[]): readonly Job[] {
  return [{ files, isForcedToExit: true }];
}

/** These files need only Node, but start clusters or compute for too long to be in `npm test`. */
const LOCAL = [
  'test/local/**/!(up-employees).test.ts',
  'test/simulation/{simulation,main}.test.ts',
  'test/fuzz/*.test.ts',
  'runtime/src/server/iproto/fuzzed-frames.test.ts',
  'runtime/src/instance/{config-guard,job-services,outside-workers,route-rights,standby,users}.test.ts',
  'cli/src/commands/up.test.ts',
  'test/bench/client.test.ts',
  'examples/*/test/*.test.ts',
];

export function filesOf({ patterns, exclude = [] }: Tier, root: string): readonly string[] {
  const others = new Set(globSync([...exclude], { cwd: root }));
  return globSync([...patterns], { cwd: root })
    .filter((file) => !others.has(file) && !/(^|\/)(node_modules|dist)\//.test(file))
    .sort();
}

export const tiers: Readonly<Record<string, Tier>> = {
  fast: {
    patterns: [
      '{runtime,operator,cli,ui}/src/**/*.test.ts',
      'examples/*/**/*.test.ts',
      'test/!(integration|kubernetes|containers|node_modules)/**/*.test.ts',
    ],
    exclude: LOCAL,
    limitMinutes: 15,
    plan: inParallel,
  },
  local: { patterns: LOCAL, limitMinutes: 30, prepare: installKubectlInCi, plan: inParallel },
  integration: {
    patterns: ['test/integration/**/*.test.ts'],
    limitMinutes: 35,
    prepare: installServersAndConnectors,
    plan: inParallel,
  },
  kubernetes: { patterns: ['test/kubernetes/**/*.test.ts'], limitMinutes: 60, plan: inOneProcess },
  containers: { patterns: ['test/containers/**/*.test.ts'], limitMinutes: 30, plan: inOneProcess },
};
