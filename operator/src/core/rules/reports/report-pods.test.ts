import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Pod } from '../../../api/kube-object.ts';
import {
  editStatus,
  planLasting,
  removePod,
  settledWorld,
  silence,
} from '../../../testing/snapshots.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';

const SET = 'employees-storage-1';
const POD = `${SET}-1`;
const healthy = settledWorld().snapshot();
const ago = (seconds: number): string => new Date(healthy.nowMs - seconds * 1000).toISOString();

function withPod(snapshot: ClusterSnapshot, fields: Partial<Pod>): ClusterSnapshot {
  const pods = snapshot.pods.map((pod) =>
    pod.metadata.name === POD ? { ...pod, ...fields } : pod,
  );
  return { ...snapshot, pods };
}

function degraded(snapshot: ClusterSnapshot): string {
  const status = planLasting(snapshot).status ?? snapshot.cluster.status;
  const found = status?.conditions?.find(({ type }) => type === 'Degraded');
  return `${found?.reason}: ${found?.message}`;
}

describe('a rejected pod', () => {
  it('is asked for again every 15 s', () => {
    const podRejections = new Map([[SET, 'exceeded quota']]);
    const retried = (annotations: Record<string, string>): readonly string[] => {
      const statefulSets = healthy.statefulSets.map((set) => ({
        ...set,
        metadata: { ...set.metadata, annotations: { ...set.metadata.annotations, ...annotations } },
      }));
      const { actions } = planLasting({ ...removePod(healthy, POD), statefulSets, podRejections });
      return actions.flatMap((action) => (action.kind === 'retry-pods' ? action.name : []));
    };
    assert.deepEqual(retried({}), [SET]);
    assert.deepEqual(retried({ 'tonearm.dev/pod-retry': ago(14) }), []);
    assert.deepEqual(retried({ 'tonearm.dev/pod-retry': ago(16) }), [SET]);
  });
});

describe('the condition Degraded', () => {
  it('quotes the quota that withholds a pod', () => {
    const podRejections = new Map([[SET, `pods "${POD}" is forbidden: exceeded quota: few`]]);
    assert.match(
      degraded({ ...removePod(healthy, POD), podRejections }),
      /^PodRejected: .*StatefulSet employees-storage-1 \(pods .* exceeded quota: few\)/,
    );
  });

  it('quotes the scheduler once a pod has been unschedulable for a while', () => {
    const pending = (seconds: number): ClusterSnapshot => {
      const condition = {
        ...{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable' },
        message: '0/3 nodes are available: 3 Insufficient memory.',
        lastTransitionTime: ago(seconds),
      };
      return withPod(silence(healthy, POD), { status: { conditions: [condition] } });
    };
    assert.match(degraded(pending(5)), /^InstanceSilent/);
    assert.match(degraded(pending(60)), /^PodUnschedulable: .*storage-1-1 .*3 Insufficient memory/);
  });

  it('offers to replace a volume on a lost node only while another member leads', () => {
    const condition = {
      ...{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable' },
      message: '0/2 nodes are available: 2 node(s) had volume node affinity conflict.',
      lastTransitionTime: ago(60),
    };
    const pending = withPod(silence(healthy, POD), { status: { conditions: [condition] } });
    assert.ok(degraded(pending).includes(`kubectl tonearm replace -n data ${POD}.`));
    assert.doesNotMatch(degraded(silence(pending, `${SET}-0`)), /kubectl (delete|tonearm replace)/);
  });

  it('shows a critical issue during an outage, however many other problems there are', () => {
    const issues = [{ level: 'critical' as const, topic: 'failover', message: 'The way out.' }];
    const podRejections = new Map(['a', 'b', 'c'].map((name) => [name, 'exceeded quota']));
    const told = editStatus({ ...healthy, podRejections }, POD, (status) => ({
      ...status,
      issues,
    }));
    assert.match(degraded(silence(told, `${SET}-0`)), /^PodRejected: .*The way out\./);
  });

  it('names a node that is not ready, unless its pods still respond', () => {
    const message = 'Kubelet stopped posting node status.';
    const unreadyNodes = new Map([['n2', { type: 'Ready', status: 'Unknown', message }]]);
    const spec = { containers: [], nodeName: 'n2' };
    const snapshot = { ...withPod(healthy, { spec }), unreadyNodes };
    assert.match(degraded(snapshot), /^Healthy/);
    assert.match(
      degraded(silence(snapshot, POD)),
      /^NodeNotReady: Node n2 is not ready \(Kubelet stopped posting node status\), .* from employees-storage-1-1;.* run kubectl delete -n data node n2\./,
    );
  });

  it('reports an OOM kill until the container has run for five minutes', () => {
    const killed = (seconds: number, state: string): ClusterSnapshot => {
      const lastState = { terminated: { reason: 'OOMKilled', finishedAt: ago(seconds) } };
      const container = { name: 'instance', ready: true, restartCount: 1, lastState };
      const containerStatuses = [{ ...container, state: { [state]: {} } }];
      return withPod(healthy, { status: { containerStatuses } });
    };
    assert.match(degraded(killed(60, 'running')), /^OOMKilled: Pod employees-storage-1-1 /);
    assert.match(degraded(killed(301, 'waiting')), /^OOMKilled/);
    assert.match(degraded(killed(301, 'running')), /^Healthy/);
  });
});
