import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedClock } from '@tonearm/runtime/testing';
import type { KubeEvent, NodeSelectorTerm, PersistentVolume, Pod } from '../api/kube-object.ts';
import { isLost } from '../core/repair/volume-facts.ts';
import { timeOf } from '../core/status/conditions.ts';
import { KubeError } from '../ports/kube.ts';
import { MemoryKube } from '../testing/memory-kube.ts';
import { settledWorld, silence } from '../testing/snapshots.ts';
import { VolumeStates } from './volume-states.ts';

const POD = 'employees-storage-1-1';
const HOSTNAME = 'kubernetes.io/hostname';
const settled = settledWorld().snapshot();
const claims = settled.claims.map((claim) => ({ ...claim, spec: { volumeName: 'pv' } }));
const healthy = { ...settled, claims };

function ago(seconds: number): string {
  return timeOf(new SimulatedClock().wallMs() - 1000 * seconds);
}

function on(key: string, ...values: string[]): NodeSelectorTerm {
  return { matchExpressions: [{ key, operator: 'In', values }] };
}

function withVolume(...nodeSelectorTerms: NodeSelectorTerm[]): MemoryKube {
  const volume: PersistentVolume = {
    ...{
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: 'pv', creationTimestamp: ago(3600) },
    },
    spec: { nodeAffinity: { required: { nodeSelectorTerms } } },
  };
  return new MemoryKube().put(volume);
}

async function read(kube: MemoryKube, seen = silence(healthy, POD)) {
  return (await new VolumeStates(kube, new SimulatedClock()).of(seen)).get(`data-${POD}`);
}

describe('VolumeStates', () => {
  it('reads nothing for a healthy cluster', async () => {
    const kube = withVolume(on(HOSTNAME, 'a'));
    assert.equal(await read(kube, healthy), undefined);
    assert.deepEqual(kube.reads, []);
  });

  it("finds the node of Azure's local disk, which has no affinity, also after a failover", async () => {
    const driver = 'localdisk.csi.acstor.io';
    const csi = { driver, volumeAttributes: { [`${driver}/selected-initial-node`]: 'a' } };
    for (const [annotations, name] of [
      [{}, 'a'],
      [{ [`${driver}/selected-node`]: 'b' }, 'b'],
    ] as const) {
      const volume = {
        apiVersion: 'v1',
        kind: 'PersistentVolume',
        metadata: { name: 'pv', annotations },
        spec: { csi },
      };
      const kube = new MemoryKube().put(volume);
      assert.deepEqual((await read(kube))?.node, { name, isGone: true });
      const local = await new VolumeStates(kube, new SimulatedClock()).localOnes(
        silence(healthy, POD),
      );
      assert.ok(local?.has('data-employees-storage-1-0'));
    }
  });

  it('finds a Node gone only if none has the name or the label', async () => {
    const kube = withVolume(on(HOSTNAME, 'a'));
    assert.deepEqual(await read(kube), { reclaim: 'deleted', node: { name: 'a', isGone: true } });
    const metadata = { name: 'a.internal', labels: { [HOSTNAME]: 'a' } };
    kube.put({ apiVersion: 'v1', kind: 'Node', metadata });
    assert.deepEqual((await read(kube))?.node, { name: 'a.internal', isGone: false });
  });

  it('takes no volume for node-local that another host may mount', async () => {
    const zone = on('topology.kubernetes.io/zone', 'a');
    const [a, b] = [on(HOSTNAME, 'a'), on(HOSTNAME, 'b')];
    const except = { matchExpressions: [{ key: HOSTNAME, operator: 'NotIn', values: ['a'] }] };
    for (const terms of [[], [zone], [on(HOSTNAME, 'a', 'b')], [a, b], [a, zone], [except]])
      assert.deepEqual(await read(withVolume(...terms)), { reclaim: 'deleted', node: undefined });
  });

  it('knows the labels of the drivers, and those that the spec adds', async () => {
    for (const key of ['openebs.io/nodeid', 'topology.localdisk.csi.acstor.io/node'])
      assert.equal((await read(withVolume(on(key, 'a'))))?.node?.isGone, true);
    const kube = withVolume(on('example.com/host', 'a'));
    assert.equal((await read(kube))?.node, undefined);
    const repair = { enabled: true, nodeGoneSeconds: 600, localVolumeLabels: ['example.com/host'] };
    const cluster = { ...healthy.cluster, spec: { ...healthy.cluster.spec, repair } };
    const seen = silence({ ...healthy, cluster }, POD);
    assert.equal((await read(kube, seen))?.node?.isGone, true);
    for (const name of ['b', 'c']) kube.put({ apiVersion: 'v1', kind: 'Node', metadata: { name } });
    assert.equal((await read(kube, seen))?.node, undefined);
  });

  it('takes a volume for lost only while a newer Node fails to mount that very volume', async () => {
    const NO_PATH =
      'MountVolume.NewMounter initialization failed for volume "pv" : path "/v" does not exist';
    const lost = async ({ note = NO_PATH, nodeAge = 900, lastAge = 100, sandbox = 'False' }) => {
      const times = { deprecatedFirstTimestamp: ago(800), deprecatedLastTimestamp: ago(lastAge) };
      const kube = withVolume(on(HOSTNAME, 'a')).put(
        {
          apiVersion: 'v1',
          kind: 'Node',
          metadata: { name: 'a', creationTimestamp: ago(nodeAge) },
        },
        { kind: 'Event', metadata: { name: 'e' }, note, ...times } as KubeEvent,
      );
      const pods = healthy.pods.map(
        ({ metadata, spec, ...pod }): Pod => ({
          ...pod,
          metadata: { ...metadata, creationTimestamp: ago(800) },
          spec: { ...spec, nodeName: 'a' },
          status: { conditions: [{ type: 'PodReadyToStartContainers', status: sandbox }] },
        }),
      );
      return isLost((await read(kube, silence({ ...healthy, pods }, POD)))!);
    };
    assert.equal(await lost({}), true);
    for (const change of [
      { nodeAge: 7200 },
      { lastAge: 790 },
      { sandbox: 'True' },
      { note: 'MountVolume.SetUp failed for volume "cookie" : secret "app" not found' },
      {
        note: 'MountVolume.MountDevice failed for volume "pv" : driver name topolvm.io not found in the list of registered CSI drivers',
      },
    ])
      assert.equal(await lost(change), false, JSON.stringify(change));
  });

  it('finds the local volume of an only copy, and takes one that it may not read for local', async () => {
    const local = async (kube: MemoryKube, seen = healthy) => [
      ...((await new VolumeStates(kube, new SimulatedClock()).localOnes(silence(seen, POD))) ?? []),
    ];
    const error = new KubeError({ status: 403, reason: 'Forbidden', message: 'given' });
    const forbidding = Object.assign(new MemoryKube(), { get: () => Promise.reject(error) });
    for (const kube of [withVolume(on(HOSTNAME, 'a')), forbidding])
      assert.ok((await local(kube)).includes('data-employees-storage-1-0'));
    assert.deepEqual(await local(withVolume(on('topology.kubernetes.io/zone', 'a'))), []);
    const annotations = { 'volume.kubernetes.io/storage-provisioner': 'ebs.csi.aws.com' };
    const onEbs = claims.map((one) => ({ ...one, metadata: { ...one.metadata, annotations } }));
    assert.deepEqual(await local(forbidding, { ...healthy, claims: onEbs }), []);
  });

  it('concludes nothing from a missing right or a server error', async () => {
    const failing = (method: 'get' | 'list', status: number): MemoryKube => {
      const error = new KubeError({ status, reason: 'Given', message: 'given' });
      return Object.assign(withVolume(on(HOSTNAME, 'a')), {
        [method]: () => Promise.reject(error),
      });
    };
    assert.deepEqual(await read(failing('get', 403)), { reclaim: 'forbidden' });
    assert.deepEqual(await read(failing('list', 403)), { reclaim: 'deleted', node: undefined });
    await assert.rejects(read(failing('list', 500)), KubeError);
  });
});
