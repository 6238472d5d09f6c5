/** Drains, reboots and loses the nodes under a cluster. It also shows that the simulated Kubernetes reacts like a real one. */
import assert from 'node:assert/strict';
import { afterEach, before, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { RESOURCES } from '@tonearm/operator/api';
import type { Pod } from '../../../operator/src/api/kube-object.ts';
import { exampleWithOneStorage } from '../../support/operated-cluster.ts';
import { operatedCluster } from './support/operated-cluster.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const [FIRST, SECOND] = ['employees-storage-1-0', 'employees-storage-1-1'];
const JANE = { employee_id: 'jane', name: 'Jane', department: 'd', position: 'p', salary: 1 };

describeSimulated('a cluster on three nodes', () => {
  const up = operatedCluster();
  const pod = (name: string): Pod | undefined => up.kube.get(RESOURCES.pods, name);
  const stateOf = (name: string): string => JSON.stringify(pod(name)?.status ?? {});

  before(async () => {
    await up.launch(exampleWithOneStorage().replace('3000', '30'));
    assert.equal((await up.request('POST', '/employee', JANE)).status, 201);
  });
  afterEach(async () => {
    await sleep(10_000);
    await up.wait('all are ready', async () => (await up.resource()).status?.readyInstances === 3);
    await up.reaches('Healthy', 'Degraded');
    assert.deepEqual((await up.request('GET', '/employee/jane')).body, JANE);
  });

  it('loses only one member of a replica set at a time to evictions', () => {
    assert.notEqual(up.kube.nodeOf(FIRST)?.name, up.kube.nodeOf(SECOND)?.name);
    assert.deepEqual([up.kube.evict(FIRST), up.kube.evict(SECOND)], [true, false]);
  });

  it('has a pod that waits for the drained node of its volume', async () => {
    const node = up.kube.nodeOf(SECOND)!;
    await node.drain();
    await up.wait('it is pending', () => /Unschedulable.*node affinity/.test(stateOf(SECOND)));
    node.uncordon();
  });

  for (const how of ['shutDown', 'cutPower'] as const) {
    it(`gets the same pod back with a new address after ${how}`, async () => {
      const [node, old] = [up.kube.nodeOf(FIRST)!, pod(FIRST)!];
      await node[how]();
      node.boot();
      await up.wait('a new address', () => pod(FIRST)?.status?.podIP !== old.status?.podIP);
      assert.equal(pod(FIRST)?.metadata.uid, old.metadata.uid);
    });
  }

  it('gets larger volumes once a killed operator is back', async () => {
    up.kube.operator.kill();
    await up.editTemplate('storage', { volume: { size: '2Gi' } });
    await sleep(5000);
    assert.equal(up.kube.volumeOf(FIRST)?.capacityBytes, 2 ** 30);
    up.kube.operator.start();
    await up.reaches('Realised');
    assert.equal(up.kube.volumeOf(FIRST)?.capacityBytes, 2 ** 31);
  });

  it('replaces the member of a lost node once the Node and the PVC are deleted', async () => {
    const node = up.kube.nodeOf(SECOND)!;
    node.cutPower();
    await up.reaches('NodeNotReady', 'Degraded');
    await up.wait('the eviction', () => stateOf(SECOND).includes('DeletionByTaintManager'), 5000);
    up.kube.delete(RESOURCES.claims, `data-${SECOND}`);
    await sleep(1000);
    assert.ok(up.kube.get(RESOURCES.claims, `data-${SECOND}`), 'A pod still uses the PVC.');
    node.delete();
    await up.wait('it runs elsewhere', () => up.kube.processOf(SECOND) !== undefined, 1000);
    assert.equal(up.kube.list(up.kube.resource('pv')).length, 2);
  });
});
