/** Runs a plan (a list of steps, such as scaling or a restore) on a real cluster, and checks it after each step. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { watchOutages } from './checks/archive.ts';
import { watchMemory } from './checks/memory.ts';
import { watchConditions } from './checks/ready.ts';
import { LocalWorld } from './local-world.ts';
import { isoTime, messageOf } from './patience.ts';
import { begin, countsOf, playStep, settleAndCheck } from './phases.ts';
import { formatPlan, type PlannedStep } from './plan.ts';
import { firstShape } from './shape.ts';
import { backup } from './steps/backup.ts';
import { write } from './steps/write.ts';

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
  const world = new LocalWorld(seed, (line) => tell(`      ${line}`));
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
    await write.run(world, '');
    await backup.run(world, '');
    await settleAndCheck(world);
    for (const [index, planned] of plan.entries()) {
      place = `Step ${index + 1} (${planned.text})`;
      tell(`${String(index + 1).padStart(4)} ${isoTime(Date.now()).slice(11)} ${planned.text}`);
      await playStep(world, planned, () =>
        planned.shape.isBusy ? sleep(world.random.integer(OVERLAP_MS)) : settleAndCheck(world),
      );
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
  const longestMs = Math.round(world.agreement.longestMs);
  return { failure, counts: { ...countsOf(world), 'longest disagreement in ms': longestMs } };
}

/**
 * Saves the output of `tonearm up` and the Kubernetes resources as they are at the failure. The state folder is not
 * enough, because stopping the cluster changes the resources in it.
 */
async function saveEvidence({ cluster }: LocalWorld): Promise<void> {
  const save = (name: string, text: string): void =>
    writeFileSync(path.join(cluster.folder, name), text);
  save('up.log', cluster.output);
  for (const plural of ['clusters', 'replicasets', 'pods']) {
    const items = await cluster.api.list(plural).catch(messageOf);
    save(`${plural}.json`, JSON.stringify(items, null, 2));
  }
}
