import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Cluster } from '../../../api/v1alpha1/cluster.ts';
import { buildCluster, EMPLOYEES } from '../../../testing/cluster-objects.ts';
import type { ModelWorld } from '../../../testing/model-world.ts';
import { editStatus, settle, settledWorld, tell } from '../../../testing/snapshots.ts';
import { type ClusterSnapshot, statusOf } from '../../snapshot.ts';
import { addReplicaSets } from './add-replica-sets.ts';

function clusterWith(maxCount: number, more: object = {}): Cluster {
  return buildCluster({
    replicaSets: [EMPLOYEES[0], { ...EMPLOYEES[1], autoscaling: { maxCount, ...more } }],
  });
}

/** Makes each instance report `percentPerBucket` percent of its memory or disk as used for every bucket that it holds. */
function fill(world: ModelWorld, percentPerBucket: number, isOnDisk = false): ModelWorld {
  const observe = Object.getPrototypeOf(world) as Pick<ModelWorld, 'snapshot'>;
  world.snapshot = (): ClusterSnapshot => {
    const plain = observe.snapshot.call(world);
    return plain.instances
      .filter((instance) => statusOf(instance) !== undefined)
      .reduce(
        (snapshot, { podName }) =>
          editStatus(snapshot, podName, (status) => {
            const liveBytes = percentPerBucket * (status.replicaSet?.bucketCount ?? 0);
            // The PVC has 1Gi of a larger file system.
            const disk = {
              neededBytes: (liveBytes / 100) * 2 ** 30,
              freeBytes: 2 ** 30,
              totalBytes: 2 ** 40,
            };
            if (isOnDisk) return { ...status, disk };
            return { ...status, memory: { liveBytes, limitBytes: 100 } };
          }),
        plain,
      );
  };
  return world;
}

function storages(world: ModelWorld): number {
  return [...world.replicaSets.keys()].filter((name) => name.includes('storage')).length;
}

describe('addReplicaSets', () => {
  for (const [percentPerBucket, count] of [
    [1.4, 2],
    [1.5, 3],
    [2.5, 4],
  ] as const) {
    it(`settles at ${count} replica sets when two would be ${50 * percentPerBucket}% full`, () => {
      const world = fill(settledWorld(clusterWith(8)), percentPerBucket);
      settle(world);
      assert.equal(storages(world), count);
      assert.equal(world.joined().length, 1 + 2 * count);
    });
  }

  it('counts what the rows need of the disk, but only with diskThresholdPercent', () => {
    const world = fill(settledWorld(clusterWith(8)), 1.5, true);
    settle(world);
    assert.equal(storages(world), 2);
    world.editSpec(() => clusterWith(8, { diskThresholdPercent: 60 }).spec);
    settle(world);
    assert.equal(storages(world), 3);
  });

  it('stops at maxCount and says so; removes none until maxCount is lowered', () => {
    const world = fill(settledWorld(clusterWith(3)), 2.5);
    settle(world);
    assert.match(
      tell(addReplicaSets(world.snapshot())).join(),
      /^complain AutoscalingLimitReached/,
    );
    settle(fill(world, 0));
    assert.equal(storages(world), 3);
    world.editSpec(() => clusterWith(2).spec);
    settle(world);
    assert.equal(storages(world), 2);
  });

  it('adds none for a replica set that one bucket fills', () => {
    const plain = fill(settledWorld(clusterWith(8)), 2.5).snapshot();
    const uuids = plain.instances.flatMap((one) => statusOf(one)?.replicaSet?.uuid ?? []);
    const skews = uuids.map((uuid) => ({
      uuid,
      measure: 'memory' as const,
      bucketId: 7,
      message: '',
    }));
    const byCosts = { shares: {}, blockers: [], skews };
    const snapshot = plain.instances.reduce(
      (edited, { podName }) =>
        editStatus(edited, podName, (status) => ({
          ...status,
          rebalancers: status.rebalancers.map((view) => ({ ...view, byCosts })),
        })),
      plain,
    );
    assert.match(
      tell(addReplicaSets(snapshot)).join(),
      /^complain AutoscalingLimitReached.*bucket 7/,
    );
  });

  it('adds no second replica set while buckets cannot move to the first', () => {
    const world = fill(settledWorld(clusterWith(8)), 2.5);
    world.buckets.isPaused = true;
    for (let round = 0; round < 30; round++) world.reconcile();
    assert.equal(storages(world), 3);
  });

  it('keeps what it added when the Cluster is deleted and applied again', () => {
    const world = fill(settledWorld(clusterWith(8)), 1.5);
    settle(world);
    const cluster = clusterWith(8);
    const metadata = { ...cluster.metadata, uid: '0a000000-0000-4000-8000-000000000002' };
    fill(world, 0).replaceCluster({ ...cluster, metadata });
    settle(world);
    assert.equal(storages(world), 3);
  });

  it('is rejected for routers', () => {
    const replicaSets = [{ ...EMPLOYEES[0], autoscaling: { maxCount: 2 } }, EMPLOYEES[1]];
    const snapshot = { ...settledWorld().snapshot(), cluster: buildCluster({ replicaSets }) };
    assert.match(tell(addReplicaSets(snapshot)).join(), /^refuse AutoscalingUnsupported/);
  });
});
