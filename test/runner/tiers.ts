/** Defines the test tiers: which files each has, and how the files are divided among worker processes (jobs). */
import { globSync } from 'node:fs';
import { availableParallelism } from 'node:os';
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
  ].join('|')})\\.test\\.ts$`,
);

/** Suites that run `tonearm up`. They compete for its default ports, and start many processes at once. */
const UP = /\/(up[/-][\w-]+|backup|lifecycle|install)\.test\.ts$/;

/** The longest suites. They start before the other ordinary suites, so that none is left to run alone at the end. */
const LONG = /\/(cluster|config-kills|failover-command|replaced-storages|rebalance[\w-]*)\.test/;

function inParallel(files: readonly string[]): readonly Job[] {
  const left = new Set(files);
  const take = (pattern: RegExp): string[] =>
    [...left].filter((file) => pattern.test(file) && left.delete(file));
  const simulations = take(SIMULATION).map((file) => ({ files: [file], isBackground: true }));
  const units = take(UNIT);
  const batches = Array.from(
    { length: Math.ceil(units.length / FILES_IN_A_BATCH) },
    (_, index) => ({
      files: units.slice(index * FILES_IN_A_BATCH, (index + 1) * FILES_IN_A_BATCH),
    }),
  );
  return [
    ...simulations,
    ...batches,
    ...take(UP).map((file) => ({ files: [file], slots: 2, lock: 'tonearm up' })),
    ...take(DEMANDING).map((file) => ({ files: [file], slots: 2 })),
    ...[...take(LONG), ...left].map((file) => ({ files: [file] })),
  ];
}

/** Puts all files into one job, for suites that share one cluster. */
function inOneProcess(files: readonly string[]): readonly Job[] {
  return [{ files, isForcedToExit: true }];
}

async function installServersAndConnectors(files: readonly string[]): Promise<void> {
  const { findEtcd } = await import('../support/etcd.ts');
  findEtcd();
  if (files.some((file) => file.includes('monitoring'))) {
    const { hasPrometheus } = await import('../support/prometheus.ts');
    hasPrometheus();
  }
  if (files.some((file) => file.endsWith('install.test.ts')))
    (await import('../support/packaging-tools.ts')).installPackagingTools();
  if (files.some((file) => file.includes('backup'))) {
    const { hasS3 } = await import('../support/s3.ts');
    hasS3();
  }
  if (files.some((file) => /shop-mirror|jobs-and-streams/.test(file)))
    (await import('../support/postgres.ts')).hasPostgres();
  if (files.some((file) => file.includes('web-ui'))) {
    const { prepareBrowser } = await import('../support/browser.ts');
    prepareBrowser();
  }
  if (!files.some((file) => file.includes('connectors'))) return;
  const { installConnectors } = await import('../integration/connectors/install.ts');
  installConnectors();
}

/** These files need only Node, but start clusters or compute for too long to be in `npm test`. */
const LOCAL = [
  'test/local/**/!(up-employees).test.ts',
  'test/simulation/{simulation,main}.test.ts',
  'test/fuzz/*.test.ts',
  'runtime/src/server/iproto/fuzzed-frames.test.ts',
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
  local: { patterns: LOCAL, limitMinutes: 30, plan: inParallel },
  integration: {
    patterns: ['test/integration/**/*.test.ts'],
    limitMinutes: 15,
    prepare: installServersAndConnectors,
    plan: inParallel,
  },
  kubernetes: { patterns: ['test/kubernetes/**/*.test.ts'], limitMinutes: 60, plan: inOneProcess },
  containers: { patterns: ['test/containers/**/*.test.ts'], limitMinutes: 30, plan: inOneProcess },
};
