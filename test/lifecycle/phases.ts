/** The phases of a run, which are the same for real processes and for the simulator. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { insertParcels } from '../support/workloads/parcel-pages.ts';
import { FULL_CHUNKS } from './ballast.ts';
import { checks } from './checks/all.ts';
import { awaitSettled } from './checks/settled.ts';
import { COUNTER_ROWS, counters } from './fixtures/spaces.ts';
import { CLIENT_TIMEOUT_MS } from './patience.ts';
import type { PlannedStep } from './plan.ts';
import { PRECISION_MS } from './steps/restore.ts';
import type { World } from './world.ts';

/** Creates the cluster, with its first rows. */
export async function begin(world: World): Promise<void> {
  const { cluster } = world;
  await cluster.serve(world.manifest);
  await awaitSettled(world);
  const rows = Array.from({ length: COUNTER_ROWS }, (_, id) => ({ id, value: 0 }));
  const space = (await cluster.client()).space(counters);
  assert.deepEqual((await space.insertMany(rows, { timeoutMs: CLIENT_TIMEOUT_MS })).errors, []);
  await insertParcels(await cluster.client(), CLIENT_TIMEOUT_MS);
  if (world.shape.data === 'full') await world.workload.ballast.add(FULL_CHUNKS);
  await world.workload.sessions.openLasting();
  await world.workload.rates.raise();
  world.filledMs = Date.now();
}

/** Runs a step, and then `conclude`, which pauses before an overlapping step or checks the cluster. */
export async function playStep(
  world: World,
  { step, argument, shape }: PlannedStep,
  conclude: () => Promise<void>,
): Promise<void> {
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
  await conclude();
  const { cluster, destination } = world;
  const endedMs = Date.now();
  world.played.push({ cluster, workload: world.workload, destination, startedMs, endedMs });
  await sleep(2);
}

export async function settleAndCheck(world: World): Promise<void> {
  await awaitSettled(world);
  await world.workload.stopLoad();
  for (const check of checks) await check(world);
  // A restore may omit writes from the last `PRECISION_MS` before its target time. This pause ensures that a later
  // restore to the end of this step includes all of the step's writes.
  await sleep(Math.max(0, world.workload.ledger.lastAcknowledgedMs + PRECISION_MS - Date.now()));
}

export function countsOf({ counts, incarnations }: World): Readonly<Record<string, number>> {
  const all = { ...counts };
  for (const { workload } of incarnations) {
    for (const [outcome, count] of Object.entries(workload.counts))
      all[`${outcome} writes`] = (all[`${outcome} writes`] ?? 0) + count;
  }
  return all;
}
