import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import path from 'node:path';
import { mergeStatusSchema } from '../../../runtime/src/contract/admin/merge.ts';
import { childrenOf } from '../../support/processes.ts';
import { awaitSettled } from '../checks/settled.ts';
import { RESTARTING } from '../expected-errors.ts';
import { drafts } from '../fixtures/drafts.ts';
import { local } from '../local-world.ts';
import { storageName } from '../manifest.ts';
import { untilPasses } from '../patience.ts';
import { isCalm } from '../shape.ts';
import { onlyIf, type Step } from '../step.ts';
import type { World } from '../world.ts';
import { podOf } from './kill.ts';

const IDS = Array.from({ length: 60 }, (_, id) => id);
const ATTEMPTS = 3;
const patient = { timeoutMs: 60_000 };

/**
 * `merge:2` kills the leader of the second storage replica set while it alone has acknowledged rows. It writes two of
 * those keys again, merges the lost rows, and resolves the two conflicts.
 */
export const merge: Step = {
  name: 'merge',
  causes: () => RESTARTING,
  weight: 5,
  isQuiet: true,
  choices: (shape) => onlyIf(isCalm(shape), shape.replicated.map(String)),
  async run(world, set) {
    const { cluster, shape } = local(world);
    const name = storageName(Number(set));
    let text = '';
    // A busy machine can drop the follower from the in-sync set first. The old leader then returns with all its rows.
    let lost: readonly number[] = [];
    for (let attempt = 0; attempt < ATTEMPTS && lost.length < 3; attempt++) {
      text = `Step ${shape.steps}, attempt ${attempt}`;
      lost = await loseRows(world, set, text);
    }
    assert.ok(lost.length >= 3, `The leader of ${name} lost no rows.`);

    const space = (await cluster.client()).space(drafts);
    const rewritten = lost.slice(-2);
    for (const id of rewritten) await space.replace({ id, text: 'Later' }, patient);
    const output = await cluster.tonearm('repair', 'merge', name, '--output', 'json');
    const { applied, conflicts, skipped } = mergeStatusSchema.parse(JSON.parse(output));
    assert.deepEqual([conflicts, skipped], [2, []]);
    assert.ok(applied >= lost.length - 2, output);
    assert.deepEqual(await idsWithout(world, text), rewritten);
    await untilPasses('the status to show the conflicts', async () => {
      assert.match(await cluster.tonearm('failover', 'status'), /2 lost transactions conflict/);
      // A failure or nearly full memory takes the place of this warning in the condition.
      if ((await cluster.condition('Degraded'))?.reason !== 'Healthy') return;
      assert.match(await cluster.tonearm('status'), /Warnings\n.*2 lost transactions conflict/);
    });

    await cluster.tonearm('repair', 'resolve', name, '--all', '--side', 'lost');
    assert.deepEqual(await idsWithout(world, text), []);
    world.count('merges');
  },
};

/** Returns the IDs of the rows that the new leader lacks. */
async function loseRows(world: World, set: string, text: string): Promise<readonly number[]> {
  const { cluster } = local(world);
  const pods = [await podOf(world, `leader-${set}`), await podOf(world, `follower-${set}`)];
  // Earlier kills have left writes of unknown outcome there, which the ledger has since seen to be absent.
  for (const pod of pods)
    rmSync(path.join(await cluster.volumeOf(pod), 'data/lost'), { recursive: true, force: true });
  const [leader, follower] = pods.map((pod) => cluster.pidOf(pod));
  const space = (await cluster.client()).space(drafts);
  const write = (value: string, ids = IDS): Promise<unknown> =>
    Promise.all(ids.map((id) => space.replace({ id, text: value }, patient)));
  const [victim] = childrenOf(leader!);
  await write('Earlier');
  process.kill(-follower!, 'SIGSTOP');
  try {
    // The frozen follower has one request for rows pending, which receives the first writes.
    await write(text, IDS.slice(0, 12));
    await write(text, IDS.slice(12));
    process.kill(victim!, 'SIGKILL');
  } finally {
    process.kill(-follower!, 'SIGCONT');
  }
  await cluster.awaitRestart(pods[0]!, leader!);
  await awaitSettled(world);
  return idsWithout(world, text);
}

async function idsWithout({ cluster }: World, text: string): Promise<readonly number[]> {
  const space = (await cluster.client()).space(drafts);
  const rows = await space.select([], { ...patient, mode: 'write', first: IDS.length });
  return IDS.filter((id) => rows.find((row) => row.id === id)?.text !== text);
}
