import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildCluster, EMPLOYEES } from '../../testing/cluster-objects.ts';
import { kstatusOf } from '../../testing/kstatus.ts';
import { BROKEN_IMAGE, RolloutWorld } from '../../testing/rollout-world.ts';

const OLD = 'employees:1';
const NEW = 'employees:2';
const [ROUTER, STORAGE] = EMPLOYEES;

function running(spec: Readonly<Record<string, unknown>> = {}): RolloutWorld {
  const replicaSets = [
    { ...ROUTER, count: 2 },
    { ...STORAGE, count: 3 },
  ];
  const rollout = { maxConcurrentReplicaSets: 2 };
  return new RolloutWorld(buildCluster({ bucketCount: 30, replicaSets, rollout, ...spec })).run();
}

/** Returns the pods that were down in each round. The world throws if a replica set loses a second member. */
function rollOut(world: RolloutWorld, image: string): readonly (readonly string[])[] {
  const down: (readonly string[])[] = [];
  world.declare({ image });
  while (kstatusOf(world.cluster) !== 'Current') {
    assert.ok(down.length < 100, JSON.stringify(world.condition('UpToDate')));
    world.reconcile();
    down.push([...world.silent]);
    assert.equal(world.condition('Degraded')?.status, 'False');
  }
  assert.equal(world.podsWith(image).length, world.pods.size);
  assert.equal(world.cluster.status?.readyInstances, world.pods.size);
  return down;
}

describe('a rolling update of several replica sets at once', () => {
  it('keeps to the limit, and restarts single routers last and one at a time', () => {
    const down = rollOut(running(), NEW);
    assert.equal(Math.max(...down.map((pods) => pods.length)), 2);
    const first = down.findIndex((pods) => pods.some((pod) => pod.includes('router')));
    assert.match(
      down
        .slice(first)
        .map((pods) => pods.join('+'))
        .join(' '),
      /^(\S+-router-\d-0| )+$/,
    );
    assert.ok(down.slice(first).every((pods) => pods.length <= 1));
  });

  it('changes the config for a switchover only while every pod is up', () => {
    const world = running({ failover: { mode: 'Disabled' } });
    world.refuses = ({ missing }) => {
      assert.deepEqual([...world.silent], [], missing.join());
      return false;
    };
    assert.equal(Math.max(...rollOut(world, NEW).map((pods) => pods.length)), 2);
  });

  it('begins no further replica set after a failure, and is reverted', () => {
    const world = running().declare({ image: BROKEN_IMAGE }).run();
    assert.deepEqual(world.steps, ['evict storage-1-1', 'evict storage-2-1']);
    assert.deepEqual(world.cluster.status?.rollout?.replicaSets, [
      'employees-storage-1',
      'employees-storage-2',
    ]);
    assert.equal(kstatusOf(world.cluster), 'Failed');
    assert.equal(world.declare({ image: OLD }).run().podsWith(OLD).length, 8);
    assert.equal(kstatusOf(world.cluster), 'Current');
  });

  it('updates the canary alone', () => {
    const rollout = { maxConcurrentReplicaSets: 3, canary: 'employees-storage-2' };
    const world = running({ rollout }).declare({ image: NEW }).run();
    assert.deepEqual(world.podsWith(NEW), ['employees-storage-2-0', 'employees-storage-2-1']);
  });

  it('keeps the deadline of a pod that hangs while other replica sets go on', () => {
    const rollout = { maxConcurrentReplicaSets: 2, progressDeadlineSeconds: 12 };
    const world = running({ rollout }).declare({ image: NEW });
    const hanging = 'employees-storage-2-1';
    for (let round = 0; round < 20; round++) {
      world.reconcile();
      if (world.imageOf(hanging) === NEW) world.silent.add(hanging);
    }
    assert.ok(world.steps.includes('evict storage-1-0'));
    assert.match(
      world.condition('Stalled')?.message ?? '',
      /storage-2-1 does not respond after 12 s/,
    );
  });
});
