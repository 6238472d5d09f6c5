/** The entry point of `npm run bench`; see `--help`. Results go to stdout, and progress goes to stderr. */

import { readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism, cpus, release } from 'node:os';
import { z } from 'zod';
import { usePackedRuntime } from '../support/instance-command.ts';
import { runJobs } from './application/jobs.ts';
import { runLive } from './application/live.ts';
import { renderOverload, runOverload } from './application/overload.ts';
import { runPaymentFaults } from './application/payment-faults.ts';
import { runPayments } from './application/payments.ts';
import { runReport } from './application/report.ts';
import { runShop } from './application/shop.ts';
import { runSustained } from './application/sustained.ts';
import { type BenchOptions, help, parseArguments } from './arguments.ts';
import { runAdmin } from './cluster/admin.ts';
import { runBackup } from './cluster/backup.ts';
import { runEncryption } from './cluster/encryption.ts';
import { runJoin } from './cluster/join.ts';
import { runReplication } from './cluster/replication.ts';
import { runShards } from './cluster/shards.ts';
import { runTls } from './cluster/tls.ts';
import { compareRuns, type EarlierRatio, type SuiteResult } from './comparison.ts';
import { renderEndurance, runEndurance } from './endurance/endurance.ts';
import { type FailoverReport, runFailover } from './failover/failover.ts';
import { runFeatures } from './features/features.ts';
import { renderFigures, renderList, selectRows } from './features/figures.ts';
import { table } from './features/table.ts';
import { runFleet } from './fleet/fleet.ts';
import { installMissing } from './install-missing.ts';
import { renderLargeKey, runLargeKey } from './rebalance/large-key.ts';
import { type RebalanceFigure, runRebalance } from './rebalance/rebalance.ts';
import {
  renderAdmin,
  renderChanges,
  renderFailover,
  renderIdle,
  renderPauses,
  renderRebalance,
  renderScale,
  renderShards,
  renderSuite,
} from './render.ts';
import { runScale } from './scale/scale.ts';
import { Session } from './session.ts';
import { renderSize, runSize } from './size/size.ts';
import { runClientLoad } from './start/client-load.ts';
import { renderWaits, runDevelop } from './start/develop.ts';
import { runFootprint } from './start/footprint.ts';
import { runStart } from './start/start.ts';
import { runDisk } from './storage/disk.ts';
import { runGrowth } from './storage/growth.ts';
import { runKeys } from './storage/keys.ts';
import { type Pause, runPauses } from './storage/pauses.ts';
import { runRowMemory } from './storage/row-memory.ts';
import { runStorage } from './storage/storage.ts';
import { runRecovery } from './storage/storage-recovery.ts';
import { runYcsb } from './storage/ycsb.ts';

interface Described {
  readonly suite: string;
  readonly at: string;
  readonly machine: Readonly<Record<string, unknown>>;
  readonly options: BenchOptions;
  readonly notes: readonly string[];
}

type Report = Described & SuiteResult;
type FailoverRun = Described & FailoverReport;
type RebalanceReport = Described & { readonly rebalance: readonly RebalanceFigure[] };
type PausesReport = Described & { readonly pauses: readonly Pause[] };

const suites = {
  storage: runStorage,
  footprint: runFootprint,
  'client-load': runClientLoad,
  fleet: runFleet,
  growth: runGrowth,
  ycsb: runYcsb,
  keys: runKeys,
  disk: runDisk,
  recovery: runRecovery,
  replication: runReplication,
  join: runJoin,
  backup: runBackup,
  encryption: runEncryption,
  tls: runTls,
  shop: runShop,
  payments: runPayments,
  'payment-faults': runPaymentFaults,
  memory: runRowMemory,
  sustained: runSustained,
  report: runReport,
  live: runLive,
  jobs: runJobs,
} as const;

const earlierSchema = z.object({
  comparisons: z.array(z.object({ id: z.string(), ratio: z.number().nullable() })),
});

/** Runs a suite that compares ratios, and prints its table. */
async function measure(
  options: BenchOptions,
  suite: keyof typeof suites | 'features',
): Promise<Report> {
  if (suite === 'features') {
    const report = await withSession(options, suite, runFeatures);
    print(report, renderFigures(report.comparisons));
    if (report.failures.length > 0) process.exitCode = 1;
    return report;
  }
  const report = await withSession(options, suite, (session) => suites[suite](session));
  print(report, renderSuite(report));
  return report;
}

async function measurePauses(options: BenchOptions): Promise<PausesReport> {
  return withSession(options, 'pauses', async (session) => ({ pauses: await runPauses(session) }));
}

/** Runs a suite in a new session, and adds a description of the run to its results. */
async function withSession<T extends object>(
  options: BenchOptions,
  suite: string,
  run: (session: Session) => Promise<T>,
): Promise<T & Described> {
  await using session = await Session.start(options);
  endOnSignals(session);
  const at = new Date().toISOString();
  const result = await run(session);
  const machine = {
    processor: cpus()[0]?.model,
    cores: availableParallelism(),
    kernel: release(),
    node: process.version,
    ...session.versions,
  };
  return { suite, at, machine, options, notes: session.notes, ...result };
}

/** Stops all servers when the benchmark is interrupted. */
function endOnSignals(session: Session): void {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => {
      void session[Symbol.asyncDispose]().finally(() => process.exit(1));
    });
  }
}

function print(report: Described, text: string): void {
  const { options, notes } = report;
  const json = `${JSON.stringify(report, null, 2)}\n`;
  if (options.json !== undefined) writeFileSync(options.json, json);
  if (options.output === 'json') {
    process.stdout.write(json);
    return;
  }
  process.stdout.write(`\n${text}`);
  for (const note of notes) process.stdout.write(`${note}\n`);
}

function printChanges(report: Report, earlier: readonly EarlierRatio[]): void {
  const { options, comparisons } = report;
  if (options.output === 'json') return;
  const changes = compareRuns(earlier, comparisons);
  const text = renderChanges(changes);
  process.stdout.write(`\n${changes.length === 0 ? 'No ratio is in both runs.\n' : text}`);
}

/** Reads the results that `--compare` names. This runs first, so that an invalid file does not waste a whole run. */
function readEarlier(file: string): readonly EarlierRatio[] {
  const parsed = earlierSchema.safeParse(JSON.parse(readFileSync(file, 'utf8')));
  if (parsed.success) return parsed.data.comparisons;
  throw new Error(`--compare takes a file that --json has written, and ${file} is none`, {
    cause: parsed.error,
  });
}

function isUnderLoad(
  suite: string,
): suite is 'rebalance' | 'large-key' | 'overload' | 'size' | 'endurance' {
  return ['rebalance', 'large-key', 'overload', 'size', 'endurance'].includes(suite);
}

async function runUnderLoad(options: BenchOptions): Promise<void> {
  if (options.suite === 'size') {
    const report = await withSession(options, 'size', runSize);
    print(report, renderSize(report.size, options.size));
    return;
  }
  if (options.suite === 'endurance') {
    const report = await withSession(options, 'endurance', runEndurance);
    print(report, renderEndurance(report));
    if (report.alarms.length + report.faults.length > 0) process.exitCode = 1;
    return;
  }
  if (options.suite === 'overload') {
    const report = await withSession(options, 'overload', async (session) => ({
      overload: await runOverload(session),
    }));
    print(report, renderOverload(report.overload));
    return;
  }
  if (options.suite === 'large-key') {
    const report = await withSession(options, 'large-key', async (session) => ({
      largeKey: await runLargeKey(session),
    }));
    print(report, renderLargeKey(report.largeKey));
    return;
  }
  const report: RebalanceReport = await withSession(options, 'rebalance', async (session) => ({
    rebalance: await runRebalance(session),
  }));
  print(report, renderRebalance(report.rebalance));
}

async function run(options: BenchOptions): Promise<void> {
  if (options.suite === 'start') {
    await runStart(options);
    return;
  }
  if (options.suite === 'develop') {
    const report = await withSession(options, 'develop', async () => ({
      develop: await runDevelop(options),
    }));
    print(report, renderWaits(report.develop));
    return;
  }
  if (options.suite === 'pauses') {
    const report = await measurePauses(options);
    print(report, renderPauses(report.pauses));
    return;
  }
  if (isUnderLoad(options.suite)) {
    await runUnderLoad(options);
    return;
  }
  if (options.suite === 'shards') {
    const report = await withSession(options, 'shards', async (session) => ({
      shards: await runShards(session),
    }));
    print(report, renderShards(report.shards));
    return;
  }
  if (options.suite === 'scale') {
    const report = await withSession(options, 'scale', runScale);
    print(report, renderScale(report));
    return;
  }
  if (options.suite === 'admin') {
    const report = await withSession(options, 'admin', async (session) => ({
      admin: await runAdmin(session),
    }));
    print(report, renderAdmin(report.admin));
    return;
  }
  if (options.suite === 'failover') {
    const report: FailoverRun = await withSession(options, 'failover', runFailover);
    const idle = report.idle.length === 0 ? '' : `\n${renderIdle(report.idle)}`;
    print(report, `${renderFailover(report.failover)}${idle}`);
    return;
  }
  const earlier = options.compare === undefined ? undefined : readEarlier(options.compare);
  const report = await measure(options, options.suite);
  if (earlier !== undefined) printChanges(report, earlier);
}

const parsed = parseArguments(process.argv.slice(2));
switch (parsed.kind) {
  case 'help':
    process.stdout.write(help);
    break;
  case 'refused':
    process.stderr.write(`${parsed.message}\n\n${help}`);
    process.exitCode = 2;
    break;
  case 'run':
    if (parsed.options.list) {
      process.stdout.write(renderList(selectRows(table, parsed.options.only)));
      break;
    }
    if (parsed.options.install) installMissing(parsed.options.suite);
    if (!parsed.options.sources)
      usePackedRuntime(['examples/employees', 'examples/shop', 'test/bench']);
    await run(parsed.options);
}
