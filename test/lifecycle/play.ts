/** Runs a plan (a list of steps, such as scaling or a restore) on a real cluster, and checks it after each step. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { insertParcels } from '../support/parcel-pages.ts';
import { FULL_CHUNKS } from './ballast.ts';
import { checks } from './checks/all.ts';
import { watchOutages } from './checks/archive.ts';
import { watchMemory } from './checks/memory.ts';
import { watchConditions } from './checks/ready.ts';
import { awaitSettled } from './checks/settled.ts';
import { COUNTER_ROWS, counters } from './fixtures/spaces.ts';
import { CLIENT_TIMEOUT_MS, isoTime, messageOf } from './patience.ts';
import { formatPlan, type PlannedStep } from './plan.ts';
import { firstShape } from './shape.ts';
import { backup } from './steps/backup.ts';
import { PRECISION_MS } from './steps/restore.ts';
import { write } from './steps/write.ts';
import { World } from './world.ts';

export interface PlayOptions {
  /** The seed for the random choice of rows, restore times and pauses. */
  readonly seed: number;
  readonly plan: readonly PlannedStep[];
  /** Whether the cluster is filled before the first step. The plan must have been made for that. */
  readonly isFull?: boolean;
  readonly tell: (line: string) => void;
}

export interface PlayReport {
  /** Undefined on success. Otherwise, a message with the failed step, the command to replay it, and the log folders. */
  readonly failure: string | undefined;
  readonly counts: Readonly<Record<string, number>>;
}

/** The longest pause after a step whose work is meant to overlap with the next step. */
const OVERLAP_MS = 4000;

export async function play({ seed, plan, isFull = false, tell }: PlayOptions): Promise<PlayReport> {
  const world = new World(seed, (line) => tell(`      ${line}`));
  world.shape = firstShape(isFull);
  const ended = new AbortController();
  const watchers = [watchOutages, watchConditions, watchMemory].map((watch) =>
    watch(world, ended.signal),
  );
  const watching = Promise.all(watchers);
  // The handler only shows when a watcher failed. The `Promise.race` after each step reports the failure.
  watching.catch((error: unknown) => tell(`      ${messageOf(error)}`));
  let failure: string | undefined;
  let place = 'The start';
  try {
    tell(`   0 ${isoTime(Date.now()).slice(11)} start`);
    await begin(world);
    for (const [index, planned] of plan.entries()) {
      place = `Step ${index + 1} (${planned.text})`;
      tell(`${String(index + 1).padStart(4)} ${isoTime(Date.now()).slice(11)} ${planned.text}`);
      await playStep(world, planned);
      await Promise.race([watching, Promise.resolve()]);
      world.count('steps');
    }
  } catch (error) {
    failure = [
      `${place} failed at ${isoTime(Date.now())}: ${messageOf(error)}`,
      `Replay: npm run lifecycle --${isFull ? ' --full' : ''} --seed=${seed} --play=${formatPlan(plan)}`,
      `Backups: ${world.folder}`,
      ...world.incarnations.map(({ cluster }) => `State and logs: ${cluster.state}`),
    ].join('\n');
    await saveEvidence(world);
  }
  ended.abort();
  await Promise.all([
    failure === undefined ? world.remove() : world.stop(),
    Promise.allSettled(watchers),
  ]);
  return { failure, counts: countsOf(world) };
}

async function begin(world: World): Promise<void> {
  const { cluster } = world;
  await cluster.serve(world.manifest);
  await awaitSettled(world);
  const rows = Array.from({ length: COUNTER_ROWS }, (_, id) => ({ id, value: 0 }));
  const space = (await cluster.client()).space(counters);
  assert.deepEqual((await space.insertMany(rows, { timeoutMs: CLIENT_TIMEOUT_MS })).errors, []);
  await insertParcels(await cluster.client(), CLIENT_TIMEOUT_MS);
  if (world.shape.data === 'full') await world.workload.ballast.add(FULL_CHUNKS);
  await world.workload.rates.raise();
  await write.run(world, '');
  await backup.run(world, '');
  await settleAndCheck(world);
}

async function playStep(world: World, { step, argument, shape }: PlannedStep): Promise<void> {
  const { workload } = world;
  let startedMs = Date.now();
  world.wasBusy = world.shape.isBusy;
  world.earlierManifest = world.manifest;
  const isUnfinished = world.wasBusy || world.shape.isEtcdDown;
  workload.caused = [...(isUnfinished ? workload.caused : []), ...(step.causes?.(argument) ?? [])];
  world.shape = shape;
  if (step.isQuiet === true) await workload.stopLoad();
  else workload.startLoad();
  await step.run(world, argument);
  // `world.played` records when each step ran, and on which cluster. A restore replaces the cluster with a new one,
  // which did not exist when the step began. For such a step, the recorded period starts now.
  if (world.workload !== workload) startedMs = Date.now();
  if (shape.isBusy) await sleep(world.random.integer(OVERLAP_MS));
  else await settleAndCheck(world);
  const { cluster, destination } = world;
  const endedMs = Date.now();
  world.played.push({ cluster, workload: world.workload, destination, startedMs, endedMs });
  await sleep(2);
}

async function settleAndCheck(world: World): Promise<void> {
  await awaitSettled(world);
  await world.workload.stopLoad();
  for (const check of checks) await check(world);
  // A restore may omit writes from the last `PRECISION_MS` before its target time. This pause ensures that a later
  // restore to the end of this step includes all of the step's writes.
  await sleep(Math.max(0, world.workload.ledger.lastAcknowledgedMs + PRECISION_MS - Date.now()));
}

/**
 * Saves the output of `tonearm up` and the Kubernetes resources as they are at the failure. The state folder is not
 * enough, because stopping the cluster changes the resources in it.
 */
async function saveEvidence({ cluster }: World): Promise<void> {
  const save = (name: string, text: string): void =>
    writeFileSync(path.join(cluster.folder, name), text);
  save('up.log', cluster.output);
  for (const plural of ['clusters', 'replicasets', 'pods']) {
    const items = await cluster.api.list(plural).catch(messageOf);
    save(`${plural}.json`, JSON.stringify(items, null, 2));
  }
}

function countsOf({ counts, incarnations, agreement }: World): PlayReport['counts'] {
  const all: Record<string, number> = {
    ...counts,
    'longest disagreement in ms': Math.round(agreement.longestMs),
  };
  for (const { workload } of incarnations) {
    for (const [outcome, count] of Object.entries(workload.counts))
      all[`${outcome} writes`] = (all[`${outcome} writes`] ?? 0) + count;
  }
  return all;
}
