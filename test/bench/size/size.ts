/**
 * The suite `size` loads one replica set, and then does everything whose work grows with the data, while a client writes.
 * A lost write fails the run. With `--keep`, a run that has failed goes on with the step that it has not finished.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { useBundles } from '../../runner/bundles.ts';
import { renderTable } from '../render.ts';
import type { Session } from '../session.ts';
import { LOADED_ORDERS } from './app/history.ts';
import { Orders, type Writes } from './orders.ts';
import type { SizeOptions, StepName } from './size-options.ts';
import { SizedCluster } from './sized-cluster.ts';
import { StepMeter, type Usage } from './step-meter.ts';
import { type RunState, steps } from './steps.ts';

interface Figure extends Usage {
  readonly step: StepName;
  /** There are no writes during a restore. */
  readonly writes?: Omit<Writes, 'acknowledged'> & { readonly count: number };
}

interface Saved extends RunState {
  readonly data: Pick<SizeOptions, 'mib' | 'rowBytes' | 'engine'>;
  readonly figures: Figure[];
}

interface Run {
  readonly session: Session;
  readonly cluster: SizedCluster;
  readonly state: RunState;
  readonly folder: string;
}

export async function runSize(session: Session): Promise<{ readonly size: readonly Figure[] }> {
  const { size, keep, sources } = session.options;
  if (!sources) useBundles();
  const folder = path.resolve(keep ?? session.newFolder());
  mkdirSync(folder, { recursive: true });
  const file = path.join(folder, 'run.json');
  const state = readSaved(file, size);
  const save = (): void => writeFileSync(file, JSON.stringify(state));
  const cluster = session.resources.use(new SizedCluster(size, path.join(folder, 'state')));
  session.resources.defer(save);
  const run = { session, cluster, state, folder };
  const left = size.steps.filter((name) => !state.figures.some(({ step }) => step === name));
  if ((left[0] ?? 'restore') !== 'restore') await cluster.serve(state.shape);
  for (const step of left) {
    session.say(step);
    const figure = await (step === 'restore' ? restore(run) : measure(run, step));
    state.figures.push(figure);
    save();
    session.say(`\n${renderSize([figure], size)}`);
  }
  return { size: state.figures };
}

function readSaved(file: string, { mib, rowBytes, engine }: SizeOptions): Saved {
  const data = { mib, rowBytes, engine };
  if (!existsSync(file)) {
    const shape = { sets: 1, initialReplicas: 1, version: 1, isIndexed: false };
    return { data, shape, ledger: { next: LOADED_ORDERS, acknowledged: [] }, figures: [] };
  }
  const saved = JSON.parse(readFileSync(file, 'utf8')) as Saved;
  assert.deepEqual(data, saved.data, `--keep has a run with ${JSON.stringify(saved.data)}.`);
  return saved;
}

async function measure(run: Run, step: keyof typeof steps): Promise<Figure> {
  const { session, cluster, state, folder } = run;
  await using orders = new Orders(await cluster.connect(), session.options.size, state.ledger);
  const members = await cluster.members();
  using meter = new StepMeter(cluster, members.leader, (text) => session.say(text));
  const { acknowledged, ...writes } = await orders.writeDuring(async () => {
    await steps[step]({ cluster, orders, state, backups: backupsIn(folder), ...members });
    await cluster.settled();
  });
  const usage = meter.read();
  await orders.requireWrites(acknowledged);
  if (writes.errors.length > 0) session.note(`${step}: a write failed with ${writes.errors[0]}`);
  return { step, ...usage, writes: { ...writes, count: acknowledged.length } };
}

/** Deletes the cluster, so that the machine needs no room for two, and restores it with two replicas. */
async function restore({ session, cluster, state, folder }: Run): Promise<Figure> {
  const { backup, ledger } = state;
  if (backup === undefined) throw new Error('There is no backup. Put "backup" earlier in --steps.');
  await cluster.stop();
  const [logs, kept] = [path.join(cluster.state, 'logs'), path.join(folder, 'logs')];
  if (!existsSync(kept)) renameSync(logs, kept);
  rmSync(cluster.state, { recursive: true, force: true });
  state.shape = { ...backup.shape, initialReplicas: 2 };
  ledger.acknowledged.length = backup.writes;
  using meter = new StepMeter(cluster, undefined, (text) => session.say(text));
  await cluster.serve(state.shape, '--restore', backupsIn(folder), '--restore-backup', backup.id);
  const usage = meter.read();
  await using orders = new Orders(await cluster.connect(), session.options.size, ledger);
  await orders.requireAll();
  return { step: 'restore', ...usage };
}

function backupsIn(folder: string): string {
  return path.join(folder, 'backups');
}

export function renderSize(figures: readonly Figure[], { mib }: SizeOptions): string {
  const header = ['step', 'took', 'CPU s/GiB: leader', 'busiest other', 'longest write', 'writes'];
  const size = (bytes: number): string => `${Math.round(bytes / 2 ** 20)} MiB`;
  const rows = figures.map(({ step, seconds, processes, writes, ...rest }) => [
    step,
    `${seconds.toFixed(0)} s`,
    ...[true, false].map((wasLeader) => {
      const times = processes.filter((one) => one.wasLeader === wasLeader).map((one) => one.cpuMs);
      return times.length === 0 ? '' : (Math.max(...times) / 1000 / (mib / 1024)).toFixed(1);
    }),
    ...(writes === undefined
      ? ['', '', '']
      : [`${writes.longestMs} ms`, String(writes.count), String(writes.errors.length)]),
    size(Math.max(...processes.map(({ peakAnonymousBytes }) => peakAnonymousBytes))),
    size(rest.peakVolumeBytes),
    String(Math.max(0, rest.leaders.length - 1)),
    rest.alarms.join(', '),
  ]);
  const more = ['failed', 'anonymous', 'volume', 'new leaders', 'alarms'];
  return renderTable([[...header, ...more], ...rows], 1);
}
