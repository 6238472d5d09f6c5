import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ANNOTATIONS } from '../../api/names.ts';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import { buildCluster, buildReplicaSetObject } from '../../testing/cluster-objects.ts';
import type { ModelWorld } from '../../testing/model-world.ts';
import { settle, settledWorld, tell } from '../../testing/snapshots.ts';
import { settleSizes } from '../rules/settle-sizes.ts';

const ROUTER = { name: 'router', roles: ['app.roles.api', 'failover-coordinator'] };
const STORAGE = { name: 'storage', roles: ['app.roles.storage'], volume: { size: '1Gi' } };
const SET = 'employees-storage-1';

function manifest(storage: object = {}, router: object = {}): Cluster {
  return buildCluster({
    replicaSets: [
      { ...ROUTER, ...router },
      { ...STORAGE, ...storage },
    ],
  });
}

function scaled(cluster: Cluster, ...steps: readonly number[]): ModelWorld {
  const world = settledWorld(cluster);
  for (const replicas of steps) {
    world.scale(SET, replicas);
    settle(world);
  }
  return world;
}

/** Returns how many members each replica set has in the config, after checking that its ReplicaSet says the same. */
function sizes(world: ModelWorld): readonly number[] {
  settle(world);
  return [...world.replicaSets]
    .toSorted(([a], [b]) => a.localeCompare(b))
    .map(([name, { spec }]) => {
      const members = world.joined().filter((pod) => pod.startsWith(`${name}-`));
      assert.equal(members.length, spec.replicas, name);
      return spec.replicas;
    });
}

function recreate(world: ModelWorld, cluster: Cluster): ModelWorld {
  world.replaceCluster({ ...cluster, metadata: { ...cluster.metadata, uid: 'another' } });
  return world;
}

function edit(world: ModelWorld, { spec }: Cluster): ModelWorld {
  world.editSpec(() => spec);
  return world;
}

describe('the size of a replica set', () => {
  it('is two with a volume and one without, and stays when the stated size is removed', () => {
    assert.deepEqual(sizes(settledWorld(manifest())), [1, 2]);
    for (const stated of [{ replicas: 1 }, { initialReplicas: 1 }])
      assert.deepEqual(sizes(edit(settledWorld(manifest(stated)), manifest())), [1, 1]);
  });

  it("is written into a user's ReplicaSet that has none, before any rule uses the placeholder", () => {
    const own = buildReplicaSetObject('own', { volume: STORAGE.volume });
    const snapshot = settledWorld().snapshot();
    const replicaSets = [...snapshot.replicaSets, own];
    assert.deepEqual(
      tell(settleSizes({ ...snapshot, replicaSets, unsizedSets: ['own'] })),
      ['act', 'stop'].map(
        (kind) => `${kind} ApplyingReplicaSets: Setting spec.replicas of ReplicaSet own to 2.`,
      ),
    );
  });

  for (const [stated, steps, expected] of [
    [{ initialReplicas: 1 }, [3], 3],
    [{ initialReplicas: 1 }, [3, 2], 2],
    [{}, [1], 1],
  ] as const) {
    it(`is ${expected} in a recreated Cluster after scaling to ${steps.join(' and ')}`, () => {
      const world = scaled(manifest(stated), ...steps);
      const disk = world.disks.get(`${SET}-${expected - 1}`)?.uuid;
      assert.deepEqual(sizes(recreate(world, manifest(stated))), [1, expected]);
      assert.equal(world.disks.get(`${SET}-${expected - 1}`)?.uuid, disk);
    });
  }

  it('comes from the config for members that have left no PVC, and can be lowered afterwards', () => {
    const world = settledWorld(manifest());
    world.scale('employees-router-1', 3);
    settle(world);
    assert.deepEqual(sizes(recreate(world, manifest())), [3, 2]);
    world.scale('employees-router-1', 1);
    assert.deepEqual(sizes(world), [1, 2]);
  });

  it('passes to the sets of a renamed template', () => {
    const world = scaled(manifest({ initialReplicas: 2 }), 3);
    const renamed = manifest({ name: 'zone', initialReplicas: 2 }, { name: 'api' });
    assert.deepEqual(sizes(edit(world, renamed)), [1, 3]);
  });

  it('is kept while a member of a renamed template cannot start', () => {
    const world = scaled(manifest(), 3);
    world.silent.add('employees-zone-1-2');
    edit(world, manifest({ name: 'zone' }));
    for (let round = 0; round < 10; round++) {
      world.nowMs += 60_000;
      world.reconcile();
      world.tick();
    }
    const weights = () =>
      Object.values(world.topology().replicasets).map(({ alias, weight }) => `${alias} ${weight}`);
    assert.deepEqual(weights().toSorted(), [
      'employees-router-1 0',
      'employees-storage-1 1',
      'employees-zone-1 0',
    ]);
    world.silent.clear();
    assert.deepEqual(sizes(world), [1, 3]);
    assert.deepEqual(weights().toSorted(), ['employees-router-1 0', 'employees-zone-1 1']);
  });

  it('is lowered by replicas, in every case', () => {
    const changes = [
      (world: ModelWorld) => edit(world, manifest({ replicas: 2 })),
      (world: ModelWorld) => edit(world, manifest({ name: 'zone', replicas: 2 })),
      (world: ModelWorld) => recreate(world, manifest({ replicas: 2 })),
    ];
    for (const change of changes) assert.deepEqual(sizes(change(scaled(manifest(), 3))), [1, 2]);
  });

  it("is raised but not lowered when a chart's default begins to enforce it", () => {
    for (const [before, after] of [
      [3, 3],
      [1, 2],
    ] as const) {
      const world = edit(scaled(manifest(), before), manifest({ replicas: 2 }));
      const annotations = { [ANNOTATIONS.defaultReplicas]: 'storage' };
      world.cluster = { ...world.cluster, metadata: { ...world.cluster.metadata, annotations } };
      assert.deepEqual(sizes(world), [1, after]);
      for (const replicas of [2, 4]) {
        world.scale(SET, replicas);
        assert.deepEqual(sizes(world), [1, 2]);
      }
    }
  });
});
