import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import { buildCluster, EMPLOYEES } from '../../testing/cluster-objects.ts';
import type { ModelWorld } from '../../testing/model-world.ts';
import { settle, settledWorld } from '../../testing/snapshots.ts';

type Template = Cluster['spec']['replicaSets'][number];

const [ROUTER] = EMPLOYEES;
const BARE = { name: 'bare', count: 1, initialReplicas: 1, roles: ['app.roles.storage'] };

function worldWith(storage: object): ModelWorld {
  return settledWorld(buildCluster({ replicaSets: [ROUTER, storage] }));
}

function edit(world: ModelWorld, name: string, fields: Partial<Template>): void {
  world.editSpec((spec) => ({
    ...spec,
    replicaSets: spec.replicaSets.map((one) => (one.name === name ? { ...one, ...fields } : one)),
  }));
  settle(world);
}

/** Returns the reasons of the Cluster's conditions `Ready`, `SpecValid` and `Degraded`, in that order. */
function reasons(world: ModelWorld): readonly (string | undefined)[] {
  const conditions = world.cluster.status?.conditions ?? [];
  return ['Ready', 'SpecValid', 'Degraded'].map(
    (type) => conditions.find((one) => one.type === type)?.reason,
  );
}

function buckets(world: ModelWorld): Readonly<Record<string, number>> {
  const sets = Object.entries(world.topology().replicasets);
  return Object.fromEntries(sets.map(([uuid, { alias }]) => [alias, world.buckets.count(uuid)]));
}

const HEALTHY = ['Serving', 'Accepted', 'Healthy'];

describe('a storage through a role dependency, without a volume', () => {
  it('does not join until it is ephemeral', () => {
    const world = worldWith(BARE);
    assert.notEqual(reasons(world)[0], 'Serving');
    assert.equal(reasons(world)[1], 'StorageWithoutVolume');
    assert.deepEqual(buckets(world), { 'employees-router-1': 0 });
    edit(world, 'bare', { ephemeral: true });
    assert.deepEqual([reasons(world), buckets(world)['employees-bare-1']], [HEALTHY, 100]);
  });

  it('can be replaced by one with a volume after it was rejected', () => {
    const world = worldWith(BARE);
    edit(world, 'bare', { name: 'kept', volume: { size: '1Gi' } });
    assert.deepEqual(reasons(world), HEALTHY);
    assert.deepEqual(buckets(world), { 'employees-router-1': 0, 'employees-kept-1': 100 });
  });

  it('cannot be created by adding the role to a running router', () => {
    const world = settledWorld();
    const before = world.topology();
    edit(world, 'router', {
      roles: ['app.roles.api', 'failover-coordinator', 'app.roles.storage'],
    });
    assert.deepEqual(reasons(world), ['Serving', 'StorageWithoutVolume', 'Healthy']);
    assert.deepEqual(world.topology(), before);
  });

  it('keeps serving if it exists, is reported, and can move its buckets to a volume', () => {
    const world = worldWith({ ...BARE, ephemeral: true });
    edit(world, 'bare', { ephemeral: false });
    assert.deepEqual(reasons(world), ['Serving', 'Accepted', 'StorageWithoutVolume']);
    edit(world, 'bare', { name: 'kept', volume: { size: '1Gi' } });
    assert.deepEqual(reasons(world), HEALTHY);
    assert.deepEqual(buckets(world), { 'employees-router-1': 0, 'employees-kept-1': 100 });
  });
});
