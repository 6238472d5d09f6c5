/** Edits the storage class, the size and the node pool of a cluster under load, and follows its copies and its conditions. */
import assert from 'node:assert/strict';
import { before, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { RESOURCES } from '@tonearm/operator/internal/api';
import { exampleWithOneStorage } from '../../support/clusters/operated-cluster.ts';
import { operatedCluster } from './support/operated-cluster.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const SET = 'employees-storage-1';
const [FIRST, SECOND, TEMPORARY] = [`${SET}-0`, `${SET}-1`, `${SET}-2`];

describeSimulated('volumes that follow the manifest', () => {
  const up = operatedCluster();
  const written: string[] = [];
  const claims = () => up.kube.list(RESOURCES.claims);
  const volumes = () => claims().map(({ spec }) => spec.volumeName ?? '');
  const pods = () => up.kube.list(RESOURCES.pods, `tonearm.dev/replica-set=${SET}`);
  const podUids = () => pods().map(({ metadata }) => metadata.uid);
  const status = () => up.kube.get(RESOURCES.clusters, 'employees')!.status!;

  function edit(template: object, rollout?: object): void {
    const { spec } = up.kube.get(RESOURCES.clusters, 'employees')!;
    const replicaSets = spec.replicaSets.map(({ initialReplicas, ...one }) => ({
      ...one,
      replicas: one.replicas ?? initialReplicas,
      ...(one.name === 'storage' && template),
    }));
    up.kube.patch(RESOURCES.clusters, 'employees', { spec: { replicaSets, rollout } });
  }
  const inPool = (pool: string) => ({ podTemplate: { spec: { nodeSelector: { pool } } } });

  /** Counts the running members that the leader waits for. During a switchover there is no answer. */
  function copies(): number | undefined {
    const members = pods().flatMap(({ metadata }) => {
      const instance = up.kube.processOf(metadata.name)?.instance;
      const storage = instance?.replicaSet?.storage;
      return storage ? [{ uuid: instance.identity.uuid, storage }] : [];
    });
    const leader = members.find(({ storage }) => storage.isWritable);
    const inSync = leader?.storage.copies.inSyncMembers ?? '';
    return leader && members.filter((one) => one === leader || inSync.includes(one.uuid)).length;
  }

  /** Returns the pods in the order in which they got new volumes. */
  async function underLoad(during: () => Promise<void> | void, least = 2): Promise<string[]> {
    const order = new Set<string>();
    const faults = new Set<string>();
    const done = new AbortController();
    const watch = async (): Promise<void> => {
      while (!done.signal.aborted) {
        for (const { pod } of status().repairs ?? []) order.add(pod);
        if ((copies() ?? least) < least) faults.add(`${copies()} copies`);
        const degraded = status().conditions!.find(({ type }) => type === 'Degraded')!;
        if (degraded.status === 'True') faults.add(degraded.message);
        await sleep(100);
      }
    };
    const write = async (): Promise<void> => {
      while (!done.signal.aborted) {
        const id = `e${written.length}`;
        const row = { employee_id: id, name: 'Jane', department: 'd', position: 'p', salary: 1 };
        const answer = await up.request('POST', '/employee', row);
        if (answer.status === 201) written.push(id);
        else faults.add(JSON.stringify(answer));
        await sleep(500);
      }
    };
    const settle = async (): Promise<void> => {
      await during();
      await up.reaches('Realised');
    };
    await Promise.all([watch(), write(), settle().finally(() => done.abort())]);
    assert.deepEqual([...faults], []);
    return [...order];
  }

  before(async () => {
    await up.launch(exampleWithOneStorage().replace('3000', '30'));
    while (up.kube.nodes.length < 6) up.kube.addNode();
    await sleep(2000);
    for (const [index, { name }] of up.kube.nodes.entries())
      up.kube.patch(RESOURCES.nodes, name, {
        metadata: { labels: { pool: index < 3 ? 'old' : 'new' } },
      });
    edit({});
    await up.reaches('Realised');
  });

  it('holds a move to another pool before any eviction, and lets an evicted member return', async () => {
    const before = podUids();
    edit({ ...inPool('new'), volume: { size: '1Gi', storageClassName: 'fast' } });
    await up.reaches('VolumeMustMove', 'Stalled');
    assert.match(
      await up.condition('Stalled'),
      /is on node node-\d.*spec\.rollout\.replaceVolumes/,
    );
    await sleep(10_000);
    assert.deepEqual(podUids(), before);
    assert.ok(up.kube.evict(SECOND));
    await up.wait('it is back', () => podUids()[1] !== before[1] && status().readyInstances === 3);
  });

  it('holds while there is no room for the temporary member', async () => {
    const before = [podUids(), volumes()];
    edit(inPool('mistyped'), { replaceVolumes: true });
    await up.wait('the cause is named', async () =>
      /no room for the temporary member.*node affinity/.test(await up.condition('UpToDate')),
    );
    assert.deepEqual([podUids().slice(0, 2), volumes().slice(0, 2)], before);
    // The pod that takes its place has the new settings at first, and must get the former ones back.
    up.kube.delete(RESOURCES.pods, SECOND);
    await up.wait(
      'it is back',
      () => podUids()[1] !== before[0]![1] && status().readyInstances === 3,
    );
    assert.deepEqual(volumes().slice(0, 2), before[1]);
  });

  it('moves to another pool and class, the leader last, and retains the old volumes', async () => {
    const old = volumes().slice(0, 2);
    edit(inPool('new'));
    await up.wait('the temporary member runs', () => up.kube.processOf(TEMPORARY));
    await up.reaches('Healthy', 'Degraded');
    assert.deepEqual(await underLoad(() => undefined), [SECOND, FIRST]);
    assert.deepEqual(
      claims().map(({ spec }) => spec.storageClassName),
      ['fast', 'fast'],
    );
    assert.match(
      pods()
        .map(({ spec }) => spec.nodeName)
        .join(),
      /^node-[456],node-[456]$/,
    );
    for (const name of old)
      assert.equal(
        up.kube.get(RESOURCES.volumes, name)?.spec.persistentVolumeReclaimPolicy,
        'Retain',
      );
  });

  it('refuses a size that the rows do not fit', async () => {
    const before = podUids();
    edit({ volume: { size: '1Ki', storageClassName: 'fast' } });
    await up.reaches('VolumeShrinkUnsupported', 'SpecValid');
    assert.deepEqual(podUids(), before);
  });

  it('goes back after a revert halfway, through restarts of the operator', async () => {
    const order = await underLoad(async () => {
      edit({ volume: { size: '512Mi', storageClassName: 'slow' } });
      await up.wait('a PVC is deleted', () => status().repairs?.[0]?.phase === 'Replacing');
      up.kube.operator.kill();
      edit({ volume: { size: '1Gi', storageClassName: 'fast' } });
      await sleep(3000);
      up.kube.operator.start();
    });
    assert.equal(order.includes(status().replicaSets![1]!.leader!), false);
    const specs = claims().map(
      ({ spec }) => `${spec.storageClassName} ${spec.resources?.requests?.['storage']}`,
    );
    assert.deepEqual(specs, ['fast 1Gi', 'fast 1Gi']);
  });

  it('shrinks the volume of an only copy, which no drain evicts but a rollout restarts', async () => {
    edit({ replicas: 1 });
    await up.reaches('Realised');
    assert.equal(up.kube.evict(FIRST), false);
    assert.match(await up.condition('SinglePointOfFailure'), /spec\.evictOnlyCopies/);
    await underLoad(() => edit({ volume: { size: '512Mi', storageClassName: 'fast' } }), 1);
    assert.equal(up.kube.volumeOf(FIRST)?.capacityBytes, 512 * 2 ** 20);
    const before = podUids();
    edit({ env: [{ name: 'ANY', value: '1' }] });
    await up.reaches('Realised');
    assert.notDeepEqual(podUids(), before);
    for (const id of written)
      assert.equal((await up.request('GET', `/employee/${id}`)).status, 200);
  });
});
