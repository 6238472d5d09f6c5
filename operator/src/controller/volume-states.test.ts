import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedClock } from '@tonearm/runtime/testing';
import type { NodeSelectorTerm, PersistentVolume } from '../api/kube-object.ts';
import { KubeError } from '../ports/kube.ts';
import { MemoryKube } from '../testing/memory-kube.ts';
import { settledWorld, silence } from '../testing/snapshots.ts';
import { VolumeStates } from './volume-states.ts';

const POD = 'employees-storage-1-1';
const HOSTNAME = 'kubernetes.io/hostname';
const settled = settledWorld().snapshot();
const claims = settled.claims.map((claim) => ({ ...claim, spec: { volumeName: 'pv' } }));
const healthy = { ...settled, claims };

function on(key: string, ...values: string[]): NodeSelectorTerm {
  return { matchExpressions: [{ key, operator: 'In', values }] };
}

function withVolume(...nodeSelectorTerms: NodeSelectorTerm[]): MemoryKube {
  const volume: PersistentVolume = {
    ...{ apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: 'pv' } },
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
