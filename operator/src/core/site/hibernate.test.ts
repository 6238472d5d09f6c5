import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildCluster, EMPLOYEES } from '../../testing/cluster-objects.ts';
import { CoordinatedWorld } from '../../testing/coordinated-world.ts';
import { productionWorld, recover } from '../../testing/mishaps.ts';
import { ModelEtcdWorld } from '../../testing/model-etcd.ts';
import { BROKEN_IMAGE, HANGING_IMAGE } from '../../testing/rollout-world.ts';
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

  it('is Degraded if its instances have not started after two minutes', () => {
    const world = productionWorld();
    world.declare({ hibernate: true });
    run(world);
    world.declare({ hibernate: false, image: HANGING_IMAGE });
    run(world);
    assert.equal(stateOf(world, 'Degraded'), 'False Waking');
    world.nowMs += 120_000;
    run(world, 6);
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

describe('a cluster that is edited while it hibernates', () => {
  const SETS = ['employees-storage-1', 'employees-storage-2'];

  function wakeAfter(edit: (world: CoordinatedWorld) => unknown): CoordinatedWorld {
    const world = productionWorld().declare({ hibernate: true }).run();
    edit(world);
    return world.run().declare({ hibernate: false }).run();
  }

  it('moves its buckets to a renamed template', () => {
    const world = wakeAfter((one) => one.editTemplate('storage', { name: 'data' }));
    assert.deepEqual(recover(world), []);
    assert.ok(SETS.every((name) => !world.replicaSets.has(name)));
  });

  for (const fields of [{ count: 0 }, { replicas: 0 }]) {
    it(`serves, and rejects the removal of all storages by ${JSON.stringify(fields)}`, () => {
      const world = wakeAfter((one) => one.editTemplate('storage', fields));
      assert.equal(stateOf(world, 'Stalled'), 'True LastStorage');
      assert.equal(world.pods.size, 6);
    });
  }

  it('starts each pod once, with the new settings of its template', () => {
    const world = wakeAfter((one) =>
      one.editTemplate('storage', { env: [{ name: 'A', value: '1' }] }),
    );
    assert.deepEqual([recover(world), world.steps], [[], []]);
  });

  it('gives a corrected image to ReplicaSets that were deleted', () => {
    const world = wakeAfter((one) => {
      for (const name of SETS) one.deleteReplicaSet(name);
      one.declare({ image: BROKEN_IMAGE });
    });
    assert.deepEqual(recover(world), ['PodCrashing', 'LastStorage']);
  });

  it('is stalled by an image that hangs, and names it', () => {
    const world = wakeAfter((one) => one.declare({ image: HANGING_IMAGE }));
    assert.equal(stateOf(world, 'Stalled'), undefined);
    world.nowMs += 600_000;
    assert.match(world.run().condition('Stalled')?.message ?? '', /image employees:hanging/);
    assert.deepEqual(recover(world), ['PodNotStarted']);
  });

  it('starts the managed etcd that its config still names, and then removes it', () => {
    const failover = { stateProvider: { etcd: { managed: { replicas: 3 } } } };
    const world = new ModelEtcdWorld(buildCluster({ failover }));
    const raft = buildCluster({ failover: { mode: 'Raft' } }).spec.failover;
    const sizes = [{}, { hibernate: true }, { hibernate: false, failover: raft }].map((fields) => {
      world.editSpec((spec) => ({ ...spec, ...fields }));
      return Array.from({ length: 12 }, () => {
        world.reconcile();
        return world.statefulSets.get('employees-etcd')?.spec.replicas;
      });
    });
    assert.deepEqual(
      sizes.map((seen) => seen.at(-1)),
      [3, undefined, undefined],
    );
    assert.ok(sizes[2]?.includes(3));
  });
});
