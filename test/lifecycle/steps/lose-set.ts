import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import path from 'node:path';
import { ANNOTATIONS, type ReplicaSet } from '@tonearm/operator/api';
import { storageName } from '../manifest.ts';
import { untilPasses } from '../patience.ts';
import { describeCondition, type RunningCluster } from '../running-cluster.ts';
import { onlyIf, type Step } from '../step.ts';

/**
 * `lose-set:2` destroys every volume of the second storage replica set, and restores that set into the running cluster.
 *
 * No row may be missing afterwards. The checks after the previous step confirmed that all writes were archived, and
 * nothing is written between those checks and the loss of the volumes.
 */
export const loseSet: Step = {
  name: 'lose-set',
  weight: 3,
  isQuiet: true,
  choices: ({ sets, isDestinationDown, isEtcdDown, isBusy }) =>
    onlyIf(!isDestinationDown && !isEtcdDown && !isBusy, ['1', '2', '3'].slice(0, sets)),
  async run(world, set) {
    const { cluster, workload, shape } = world;
    const name = storageName(Number(set));
    const resource = `replicasets/${name}`;
    const { status } = await cluster.get<ReplicaSet>(resource);
    const ordinals = shape.replicated.includes(Number(set)) ? [0, 1] : [0];
    await destroyVolumes(
      cluster,
      ordinals.map((ordinal) => `${name}-${ordinal}`),
    );
    workload.startLoad();
    await untilPasses('the status to offer the restore', async () => {
      const degraded = await cluster.condition('Degraded');
      assert.ok(
        degraded?.message.includes(ANNOTATIONS.restoreFromBackup),
        describeCondition(degraded),
      );
    });
    const ready = await cluster.condition('Ready');
    assert.ok(ready?.status === 'False', `${name} has no data, but ${describeCondition(ready)}`);
    assert.ok(
      (await workload.probe()) !== undefined,
      `${name} has no data, but all writes succeed.`,
    );
    if (await workload.rates.raiseDuringOutage()) world.count('reference writes in an outage');
    const annotations = { [ANNOTATIONS.restoreFromBackup]: status?.uuid };
    await cluster.api.patch(resource, { metadata: { annotations } });
    await untilPasses(`the restore of ${name}`, async () => {
      const { metadata } = await cluster.get<ReplicaSet>(resource);
      const isDone = metadata.annotations?.[ANNOTATIONS.restoreFromBackup] === undefined;
      assert.ok(isDone, describeCondition(await cluster.condition('Degraded')));
    });
  },
};

/** Destroys the data of these pods. Their processes are frozen first, so that none writes to its emptied volume. */
async function destroyVolumes(cluster: RunningCluster, pods: readonly string[]): Promise<void> {
  const folders: string[] = [];
  for (const pod of pods) folders.push(path.join(await cluster.volumeOf(pod), 'data'));
  const groups = pods.map((pod) => -cluster.pidOf(pod));
  for (const group of groups) process.kill(group, 'SIGSTOP');
  for (const folder of folders) rmSync(folder, { recursive: true });
  for (const group of groups) process.kill(group, 'SIGKILL');
}
