import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildCluster, EMPLOYEES } from '../../testing/cluster-objects.ts';
import { CoordinatedWorld } from '../../testing/coordinated-world.ts';
import { productionWorld, recover } from '../../testing/mishaps.ts';
import { HANGING_IMAGE } from '../../testing/rollout-world.ts';
import { hibernate } from './hibernate.ts';

function run(world: CoordinatedWorld, rounds = 12): void {
  for (let round = 0; round < rounds; round++) world.reconcile();
}

function stateOf(world: CoordinatedWorld, type: string): string | undefined {
  const found = world.cluster.status?.conditions?.find((one) => one.type === type);
  return found && `${found.status} ${found.reason}`;
}

function storageDisks(world: CoordinatedWorld): readonly string[] {
  return [...world.disks]
    .filter(([pod]) => pod.includes('storage'))
    .map(([pod, { uuid }]) => pod + uuid)
    .toSorted();
}

describe('hibernation', () => {
  it('stops the routers, then the storages, and reports no problem', () => {
    const world = productionWorld();
    world.declare({ hibernate: true });
    world.reconcile();
    assert.deepEqual([...world.statefulSets.keys()].toSorted(), [
      'employees-storage-1',
      'employees-storage-2',
    ]);
    assert.equal(stateOf(world, 'Ready'), 'False Hibernating');
    for (let round = 0; round < 6; round++) {
      world.reconcile();
      assert.equal(stateOf(world, 'Degraded'), 'False Healthy');
    }
    assert.equal(world.pods.size, 0);
    assert.deepEqual(
      ['Hibernated', 'Ready', 'UpToDate', 'Reconciling', 'Stalled'].map((type) =>
        stateOf(world, type),
      ),
      ['True Hibernated', 'False Hibernated', 'True Realised', undefined, undefined],
    );
    const { actions, status } = world.plan();
    assert.deepEqual([actions, status], [[], undefined]);
  });

  for (const rounds of [1, 2, 3, 12]) {
    it(`wakes on the same volumes after ${rounds} reconciles`, () => {
      const world = productionWorld();
      const disks = storageDisks(world);
      world.declare({ hibernate: true });
      run(world, rounds);
      world.declare({ hibernate: false });
      assert.deepEqual(recover(world), []);
      assert.deepEqual(storageDisks(world), disks);
      assert.equal(stateOf(world, 'Hibernated'), undefined);
    });
  }

  it('is not Degraded while it wakes', () => {
    const world = productionWorld();
    world.declare({ hibernate: true });
    run(world);
    world.declare({ hibernate: false });
    const seen = new Set<string | undefined>();
    for (let round = 0; round < 20; round++) {
      world.reconcile();
      seen.add(stateOf(world, 'Degraded'));
    }
    assert.deepEqual([...seen], ['False Waking', 'False Healthy']);
  });

  it('is Degraded if it has not woken after five minutes', () => {
    const world = productionWorld();
    world.declare({ hibernate: true });
    run(world);
    world.declare({ hibernate: false, image: HANGING_IMAGE });
    run(world);
    assert.equal(stateOf(world, 'Degraded'), 'False Waking');
    world.nowMs += 300_000;
    run(world, 2);
    assert.equal(stateOf(world, 'Degraded'), 'True ConfigUnknown');
  });

  it('lets a rolling update finish first', () => {
    const world = productionWorld();
    world.declare({ image: 'employees:2' });
    run(world, 2);
    world.declare({ hibernate: true });
    world.reconcile();
    assert.equal(world.statefulSets.size, 3);
    run(world, 150);
    assert.equal(stateOf(world, 'Hibernated'), 'True Hibernated');
  });

  it('names the pause of a rolling update that it waits for', () => {
    const world = productionWorld();
    world.declare({ image: 'employees:2', rollout: { paused: true } });
    run(world, 4);
    world.declare({ hibernate: true });
    run(world);
    assert.equal(stateOf(world, 'UpToDate'), 'False RolloutPaused');
  });

  it('is rejected for a replica set with buckets and no volume, even if its roles are unknown', () => {
    const world = productionWorld();
    world.declare({ hibernate: true });
    const snapshot = world.snapshot();
    const replicaSets = snapshot.replicaSets.map((set) =>
      set.spec.volume ? set : { ...set, status: { ...set.status!, bucketCount: 10 } },
    );
    const [verdict] = hibernate({ ...snapshot, replicaSets, roles: undefined });
    assert.equal(verdict?.reason, 'HibernationLosesData');
  });

  it('is rejected if rows would be lost', () => {
    const replicaSets = EMPLOYEES.map(({ volume, ...one }) => ({
      ...one,
      ephemeral: volume !== undefined,
    }));
    const world = new CoordinatedWorld(buildCluster({ replicaSets }));
    run(world);
    world.declare({ hibernate: true });
    run(world);
    assert.equal(stateOf(world, 'SpecValid'), 'False HibernationLosesData');
    assert.equal(world.pods.size, 5);
  });
});
