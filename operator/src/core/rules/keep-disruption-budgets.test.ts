import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildCluster } from '../../testing/cluster-objects.ts';
import { settle, settledWorld } from '../../testing/snapshots.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { keepDisruptionBudgets } from './keep-disruption-budgets.ts';

const settled = settledWorld().snapshot();

function applied(snapshot: ClusterSnapshot): readonly string[] {
  const actions = keepDisruptionBudgets(snapshot).flatMap((verdict) =>
    verdict.kind === 'act' ? verdict.actions : [],
  );
  return actions.flatMap((action) => (action.kind === 'apply' ? action.intent.metadata.name : []));
}

/** Returns a snapshot whose spec and etcd StatefulSet both have this number of etcd members. */
function withEtcd(replicas: number): ClusterSnapshot {
  const managed = { stateProvider: { etcd: { managed: { replicas } } } };
  const world = settledWorld();
  const [any] = world.snapshot().statefulSets;
  assert.ok(any !== undefined);
  const etcd = {
    ...any,
    metadata: { ...any.metadata, name: 'employees-etcd' },
    spec: { ...any.spec, replicas },
  };
  const { spec } = buildCluster({ failover: managed });
  const cluster = { ...settled.cluster, spec };
  return { ...settled, cluster, statefulSets: [...settled.statefulSets, etcd] };
}

describe('keepDisruptionBudgets', () => {
  it('allows one instance of each replica set to be unavailable at a time', () => {
    const budgets = settled.disruptionBudgets.map(({ metadata, spec }) => [metadata.name, spec]);
    const budgetOf = (name: string): unknown => {
      const matchLabels = { 'tonearm.dev/cluster': 'employees', 'tonearm.dev/replica-set': name };
      return { maxUnavailable: 1, selector: { matchLabels } };
    };
    const names = ['employees-router-1', 'employees-storage-1', 'employees-storage-2'];
    assert.deepEqual(
      budgets.toSorted(),
      names.map((name) => [name, budgetOf(name)]),
    );
    assert.deepEqual(applied(settled), []);
  });

  it("spares a storage's only copy unless the spec allows its eviction, and says so", () => {
    const SET = 'employees-storage-1';
    const world = settledWorld();
    const allowed = (): unknown => world.disruptionBudgets.get(SET)?.spec.maxUnavailable;
    const namesField = (): boolean =>
      JSON.stringify(world.cluster.status).includes('spec.evictOnlyCopies');
    assert.equal(namesField(), false);
    world.scale(SET, 1);
    settle(world);
    assert.deepEqual([allowed(), namesField()], [0, true]);
    world.editSpec((spec) => ({ ...spec, evictOnlyCopies: true }));
    settle(world);
    assert.deepEqual([allowed(), namesField()], [1, false]);
  });

  it('protects an etcd that can spare a member, but not a smaller one', () => {
    assert.deepEqual(applied(withEtcd(1)), []);
    assert.deepEqual(applied(withEtcd(3)), ['employees-etcd']);
  });

  it('leaves a budget that belongs to someone else unchanged', () => {
    const disruptionBudgets = settled.disruptionBudgets.map((budget) => ({
      ...budget,
      metadata: { name: budget.metadata.name, namespace: 'data', uid: 'foreign' },
      spec: { ...budget.spec, maxUnavailable: 0 },
    }));
    assert.deepEqual(applied({ ...settled, disruptionBudgets }), []);
  });
});
