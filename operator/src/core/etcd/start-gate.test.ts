import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Pod } from '../../api/kube-object.ts';
import { buildCluster } from '../../testing/cluster-objects.ts';
import { ETCD } from '../../testing/etcd-world.ts';
import { ModelEtcdWorld } from '../../testing/model-etcd.ts';
import { MEMORY } from '../resources/names.ts';
import { awaitEtcdStart } from '../rules/start-etcd-members.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { GATE_OPEN, openStartGates, withStartGate } from './start-gate.ts';

function waitingPod(name: string, podIP?: string, annotations: Record<string, string> = {}): Pod {
  const state = { waiting: { reason: 'CreateContainerConfigError' } };
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, annotations, creationTimestamp: new Date(0).toISOString() },
    spec: withStartGate({ containers: [{ name: 'etcd', image: 'etcd' }] }),
    status: { podIP, containerStatuses: [{ name: 'etcd', ready: false, restartCount: 0, state }] },
  };
}

function started(nowMs: number, ...pods: readonly (Pod | undefined)[]): readonly string[] {
  return openStartGates(nowMs, pods)
    .flatMap((verdict) => (verdict.kind === 'act' ? verdict.actions : []))
    .flatMap((action) => (action.kind === 'open-start-gate' ? [action.name] : []));
}

describe('the members of a new etcd', () => {
  const [a, b] = [waitingPod('a', '10.0.0.1'), waitingPod('b', '10.0.0.2')];

  it('start when all of them have addresses', () => {
    assert.deepEqual(started(1000, a, b, undefined), []);
    assert.deepEqual(started(1000, a, b, waitingPod('c')), []);
    assert.deepEqual(started(1000, a, b, waitingPod('c', '10.0.0.3')), ['a', 'b', 'c']);
  });

  it('do not wait forever for a member that cannot be scheduled', () => {
    assert.deepEqual(started(60_000, a, b, undefined), ['a', 'b']);
  });

  it('are started once, and only if they have a gate', () => {
    const open = waitingPod('c', '10.0.0.3', { [MEMORY.etcdStartGate]: GATE_OPEN });
    assert.deepEqual(started(1000, a, { ...b, spec: { containers: [] } }, open), ['a']);
  });

  it('postpone config changes for a limited time', () => {
    const failover = { stateProvider: { etcd: { managed: { replicas: 3 } } } };
    const world = new ModelEtcdWorld(buildCluster({ failover }));
    for (let round = 0; round < 10; round++) world.reconcile();
    const snapshot = { ...world.snapshot(), pods: [waitingPod(`${ETCD}-0`)] };
    const verdicts = (changes: Partial<ClusterSnapshot>): readonly string[] =>
      awaitEtcdStart({ ...snapshot, ...changes }).map(({ kind }) => kind);
    assert.deepEqual(verdicts({ nowMs: 1000, etcdStatuses: new Map() }), ['wait', 'stop']);
    assert.deepEqual(verdicts({ nowMs: 60_000, etcdStatuses: new Map() }), []);
    assert.deepEqual(verdicts({ nowMs: 1000 }), []);
  });

  it('need no operator to restart once etcd has formed, or if there is only one', () => {
    const gates = (replicas: 1 | 3): readonly boolean[] => {
      const failover = { stateProvider: { etcd: { managed: { replicas } } } };
      const world = new ModelEtcdWorld(buildCluster({ failover }));
      const seen = Array.from({ length: 10 }, () => {
        world.reconcile();
        return world.statefulSets.get(ETCD)?.spec.template;
      }).filter((template) => template !== undefined);
      return [...new Set(seen.map((template) => JSON.stringify(template).includes('subPathExpr')))];
    };
    assert.deepEqual([gates(3), gates(1)], [[true, false], [false]]);
  });
});
