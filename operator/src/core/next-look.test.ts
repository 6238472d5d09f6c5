/** Tests how soon a cluster is reconciled again. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { editStatus, planLasting, settle, settledWorld } from '../testing/snapshots.ts';
import { idlePoll, planCluster } from './plan-cluster.ts';
import type { ClusterSnapshot } from './snapshot.ts';

const SET = 'employees-storage-1';
const LEADER = `${SET}-0`;
const SOON_MS = 500;
const IDLE_MS = 3_000;
const settled = settledWorld().snapshot();

function nextLook(snapshot: ClusterSnapshot): number {
  return planCluster(snapshot).requeueAfterMs;
}

/** Returns the snapshot with the planned statuses applied, so that the next plan has nothing new to report. */
function told(snapshot: ClusterSnapshot): ClusterSnapshot {
  const { status, replicaSetStatuses } = planLasting(snapshot);
  return {
    ...snapshot,
    cluster: { ...snapshot.cluster, status: status ?? snapshot.cluster.status },
    replicaSets: snapshot.replicaSets.map((replicaSet) => ({
      ...replicaSet,
      status: replicaSetStatuses.get(replicaSet.metadata.name) ?? replicaSet.status,
    })),
  };
}

function leaderless(snapshot: ClusterSnapshot): ClusterSnapshot {
  return editStatus(snapshot, LEADER, (status) => ({
    ...status,
    replicaSet: status.replicaSet === null ? null : { ...status.replicaSet, writable: false },
  }));
}

describe('the next reconcile of a cluster', () => {
  it('comes within a few seconds while nothing happens, because a leader may be promoted', () => {
    assert.equal(nextLook(settled), IDLE_MS);
  });

  for (const [count, wantMs] of [
    [50, 5_000],
    [200, 20_000],
    [1000, 30_000],
  ] as const) {
    it(`polls ${count} instances after ${wantMs} ms`, () => {
      const [instance] = settled.instances;
      assert.ok(instance);
      const instances = Array.from({ length: count }, () => instance);
      assert.equal(idlePoll({ instances }), wantMs);
    });
  }

  it('shares one budget with the other clusters while nothing happens', () => {
    assert.equal(nextLook({ ...settled, managedInstances: 120 }), 12_000);
    assert.equal(nextLook({ ...settled, managedInstances: 1500 }), 30_000);
  });

  it('is not delayed by other clusters while this one is changing or unhealthy', () => {
    const searching = { ...told(leaderless(settled)), managedInstances: 1500 };
    assert.equal(nextLook(searching), SOON_MS);
    assert.equal(nextLook({ ...searching, nowMs: searching.nowMs + 61_000 }), 5000);
  });

  it('is soon when an instance has reported something new', () => {
    const buckets = { counts: { active: 7 }, moves: [] };
    const counted = editStatus(settled, LEADER, (status) => ({
      ...status,
      replicaSet: status.replicaSet === null ? null : { ...status.replicaSet, buckets },
    }));
    assert.equal(nextLook(counted), SOON_MS);
    assert.equal(nextLook(told(counted)), IDLE_MS);
  });

  it('is soon while an instance is in a transient state', () => {
    const passing = told(
      editStatus(settled, LEADER, (status) => ({ ...status, state: 'ConfiguringRoles' })),
    );
    assert.equal(nextLook(passing), SOON_MS);
  });

  it('is soon while a leader is being chosen, but only for a limited time', () => {
    const searching = told(leaderless(settled));
    assert.equal(nextLook(searching), SOON_MS);
    assert.equal(nextLook({ ...searching, nowMs: searching.nowMs + 61_000 }), IDLE_MS);
  });

  it('does not wait for a leader of a set that should have no instances', () => {
    const world = settledWorld();
    world.scale(SET, 0);
    settle(world);
    assert.equal(nextLook(world.snapshot()), IDLE_MS);
  });
});
