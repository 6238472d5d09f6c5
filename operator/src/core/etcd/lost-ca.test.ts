/** Tests the restart of etcd members that still trust a lost CA. As in real etcd, a member without a quorum is silent. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Pod } from '../../api/kube-object.ts';
import { buildCluster } from '../../testing/cluster-objects.ts';
import { ETCD } from '../../testing/etcd-world.ts';
import { ModelEtcdWorld } from '../../testing/model-etcd.ts';
import { MEMORY } from '../resources/names.ts';
import { planMembers } from './plan-members.ts';
import { explainEtcdWeakness } from './report.ts';
import { type EtcdView, viewEtcd } from './view.ts';

const cluster = buildCluster({
  failover: { stateProvider: { etcd: { managed: { replicas: 3 } } } },
});

/** Returns an etcd that rejects the operator. `restarted` replaces the status of its first pod. */
function cutOff(restarted?: Pod['status']): EtcdView {
  const world = new ModelEtcdWorld(cluster);
  for (let round = 0; round < 10; round++) world.reconcile();
  const view = viewEtcd({ ...world.snapshot(), etcdStatuses: new Map(), nowMs: 100_000 });
  const slots = view.slots.map((slot) => {
    if (slot.pod === undefined) return slot;
    const endpoint = slot.endpoint.replace('http:', 'https:');
    if (slot.ordinal === 0 && restarted !== undefined) {
      const pod = { ...slot.pod, status: restarted };
      return { ...slot, pod, endpoint: restarted.phase === 'Running' ? endpoint : '' };
    }
    const metadata = { ...slot.pod.metadata, annotations: { [MEMORY.etcdTls]: 'lost' } };
    return { ...slot, endpoint, pod: { ...slot.pod, metadata } };
  });
  return { ...view, slots };
}

function runningSince(atMs: number): Pod['status'] {
  const state = { running: { startedAt: new Date(atMs).toISOString() } };
  const containerStatuses = [{ name: 'etcd', ready: false, restartCount: 0, state }];
  return { phase: 'Running', containerStatuses };
}

function nextStep(view: EtcdView): string | undefined {
  const verdict = planMembers(view, { cluster, size: 3 });
  const [action] = verdict?.kind === 'act' ? verdict.actions : [];
  return action?.kind === 'etcd' ? action.deletePod?.name : verdict?.kind;
}

describe('etcd after its CA was lost', () => {
  it('is restarted member by member, although the first cannot become ready alone', () => {
    assert.equal(nextStep(cutOff()), `${ETCD}-0`);
    assert.equal(nextStep(cutOff({ phase: 'Pending' })), 'wait');
    assert.equal(nextStep(cutOff(runningSince(95_000))), 'wait');
    assert.equal(nextStep(cutOff(runningSince(80_000))), `${ETCD}-1`);
  });

  it('is reported throughout', () => {
    for (const restarted of [undefined, { phase: 'Pending' }, runningSince(95_000)]) {
      assert.deepEqual(
        explainEtcdWeakness(cutOff(restarted)).map(({ reason }) => reason),
        ['EtcdUnreachable'],
      );
    }
  });
});
