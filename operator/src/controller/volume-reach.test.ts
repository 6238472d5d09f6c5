import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedClock } from '@tonearm/runtime/testing';
import { KubeError } from '../ports/kube.ts';
import { buildCluster } from '../testing/cluster-objects.ts';
import { MemoryKube } from '../testing/memory-kube.ts';
import { settledWorld } from '../testing/snapshots.ts';
import { VolumeReach } from './volume-reach.ts';

const [HOST, ZONE] = ['kubernetes.io/hostname', 'topology.kubernetes.io/zone'];
const OWN = { key: 'dedicated', value: 'db', effect: 'NoSchedule' };
const settled = settledWorld(
  buildCluster({ podTemplate: { spec: { tolerations: [OWN] } } }),
).snapshot();
const running = {
  ...settled,
  claims: settled.claims.map((claim) => ({ ...claim, spec: { ...claim.spec, volumeName: 'pv' } })),
  pods: settled.pods.map((pod) => ({ ...pod, spec: { ...pod.spec, nodeName: 'a' } })),
};

function terms(key: string, operator: string, ...values: string[]): object {
  return { nodeSelectorTerms: [{ matchExpressions: [{ key, operator, values }] }] };
}

function node(name: string, labels: object, spec = {}) {
  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name, labels: { [HOST]: name, ...labels } },
    spec,
  };
}

function kubeWith(required: object | undefined): MemoryKube {
  const spec = required ? { nodeAffinity: { required } } : {};
  const volume = { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: 'pv' }, spec };
  return new MemoryKube().put(
    volume,
    node(
      'a',
      { [ZONE]: '1', pool: 'old' },
      { taints: [OWN, { key: 'maintenance', effect: 'NoSchedule' }] },
    ),
    node('b', { [ZONE]: '1', pool: 'near' }),
    node('c', { [ZONE]: '2', pool: 'far' }),
    node('d', { [ZONE]: '2', pool: 'elastic', 'karpenter.sh/nodepool': 'elastic' }),
  );
}

async function placeOf(kube: ConstructorParameters<typeof VolumeReach>[0], fields: object) {
  const { spec } = buildCluster({ podTemplate: { spec: { tolerations: [OWN], ...fields } } });
  const snapshot = { ...running, cluster: { ...running.cluster, spec } };
  const found = await new VolumeReach(kube, new SimulatedClock()).of(snapshot);
  return found.get('data-employees-storage-1-0')?.split(',')[0];
}

describe('VolumeReach', () => {
  const [local, zonal] = [terms(HOST, 'In', 'a'), terms(ZONE, 'In', '1')];
  const pool = (name: string) => ({ nodeSelector: { pool: name } });
  const affinity = (required: object) => ({
    affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: required } },
  });
  const [onNode, inZone] = ['is on node a', `is in ${ZONE}=1`];

  for (const [name, volume, fields, want] of [
    ['a local volume in its own pool', local, pool('old'), undefined],
    ['a local volume in another pool', local, pool('near'), onNode],
    [
      'a local volume that an affinity excludes',
      local,
      affinity(terms('pool', 'NotIn', 'old')),
      onNode,
    ],
    ['a local volume whose taint is no longer tolerated', local, { tolerations: [] }, onNode],
    ['a zonal volume and a pool in its zone', zonal, pool('near'), undefined],
    ['a zonal volume and a pool in another zone', zonal, pool('far'), inZone],
    ['a zonal volume and a zone without nodes', zonal, { nodeSelector: { [ZONE]: '3' } }, inZone],
    ['a zonal volume and a pool that is scaled to zero', zonal, pool('empty'), undefined],
    ["a zonal volume and Karpenter's pool", zonal, pool('elastic'), undefined],
    ['a volume that every node reaches', undefined, pool('far'), undefined],
  ] as const)
    it(`judges ${name}`, async () => assert.equal(await placeOf(kubeWith(volume), fields), want));

  it('reads nothing while the pods have their settings', async () => {
    const kube = kubeWith(local);
    assert.equal(await placeOf(kube, {}), undefined);
    assert.deepEqual(kube.reads, []);
  });

  it('suspects a volume that it may not read, but only if the pod asks for other nodes', async () => {
    const refuse = () =>
      Promise.reject(new KubeError({ status: 403, reason: 'Forbidden', message: 'no' }));
    const kube = { get: refuse, list: refuse };
    assert.match(String(await placeOf(kube, pool('far'))), /^may be out of/);
    assert.equal(await placeOf(kube, { priorityClassName: 'high' }), undefined);
  });
});
