import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { Pod } from '../../api/kube-object.ts';
import { LABELS } from '../../api/names.ts';
import { settledWorld } from '../../testing/snapshots.ts';
import { statusForInstances } from './status-for-instances.ts';

it('names the replica sets whose failover priority the manifest declares', () => {
  const snapshot = settledWorld().snapshot();
  assert.deepEqual(statusForInstances(snapshot, {}).prioritized, []);
  const replicaSets = snapshot.replicaSets.map((set, at) =>
    at === 0 ? { ...set, spec: { ...set.spec, failoverPriority: [0] } } : set,
  );
  assert.deepEqual(statusForInstances({ ...snapshot, replicaSets }, {}).prioritized, [
    replicaSets[0]?.metadata.name,
  ]);
});

it('names the image that each pod runs, not the one that the spec declares', () => {
  const snapshot = settledWorld().snapshot();
  const pods = snapshot.pods.map((pod, at) => {
    const instance = { name: 'instance', image: at === 0 ? 'shop:2' : 'shop:1' };
    return { ...pod, spec: { containers: [{ name: 'sidecar', image: 'proxy' }, instance] } };
  });
  const [first, ...others] = pods.map(({ metadata }) => metadata.name);
  assert.deepEqual(statusForInstances({ ...snapshot, pods }, {}).images, {
    'shop:2': [first],
    'shop:1': others.toSorted(),
  });
});

it('lists the addresses of starting and running instance and etcd pods, by advertised host', () => {
  const snapshot = settledWorld().snapshot();
  const pod = (name: string, phase: string, podIP?: string, component = 'instance'): Pod => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name,
      namespace: 'data',
      labels: { [LABELS.cluster]: 'shop', [LABELS.component]: component },
    },
    spec: { containers: [] },
    status: { phase, podIP },
  });
  const pods = [
    pod('running', 'Running', '10.0.0.1'),
    pod('starting', 'Pending', 'fd00::2'),
    pod('unscheduled', 'Pending'),
    pod('evicted', 'Failed', '10.0.0.3'),
    pod('employees-etcd-1', 'Running', '10.0.0.4', 'etcd'),
  ];
  assert.deepEqual(statusForInstances({ ...snapshot, pods }, {}).addresses, {
    [`employees-etcd-1.employees-etcd.${snapshot.cluster.metadata.namespace}.svc`]: '10.0.0.4',
    'running.shop.data.svc': '10.0.0.1',
    'starting.shop.data.svc': 'fd00::2',
  });
});
