/**
 * Moves the volumes of the production example to another storage class, and then to another node pool, each by one edit
 * and under load. The simulator's `operator-volume-moves.test.ts` tests the same in CI.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { ignoring, UNANSWERED } from '../../support/wait-until.ts';
import { provisionerName } from '../box/provisioner.ts';
import { withKubernetes } from '../cluster.ts';
import { Employees, productionManifest, replicaSetOf } from '../fixtures/employees.ts';
import { NO_POD, POD_DOWN } from '../fixtures/expected-errors.ts';
import { pollDuring } from '../fixtures/pod-watch.ts';
import { withTraffic } from '../fixtures/traffic.ts';
import { isReady, nodeOf } from '../objects.ts';

const kubernetes = withKubernetes();
const STORAGES = ['employees-storage-1', 'employees-storage-2'];
const NEW_POOL = ['n3', 'n4'];
const MOVE_MS = 1_200_000;

interface Pvc {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly volumeName: string; readonly storageClassName: string };
}

describe('volumes that follow the manifest', {
  skip: kubernetes.nodes === undefined && 'needs our own nodes',
}, () => {
  let employees: Employees;
  const pvcs = () => kubernetes.list<Pvc>('pvc', employees.namespace);

  before(async () => {
    // The cluster starts in the old pool, so that every volume has to move.
    await kubernetes.kubectl(['label', 'nodes', ...NEW_POOL, 'pool=new']);
    await kubernetes.kubectl(['taint', 'nodes', ...NEW_POOL, 'pool=new:NoSchedule']);
    await kubernetes.apply([
      {
        apiVersion: 'storage.k8s.io/v1',
        kind: 'StorageClass',
        metadata: { name: 'fast' },
        provisioner: provisionerName,
        volumeBindingMode: 'WaitForFirstConsumer',
      },
    ]);
    const changes = { rollout: { replaceVolumes: true } };
    employees = await Employees.open(kubernetes, { manifest: productionManifest, changes });
  });
  after(async () => employees.close());

  /** Returns the members that are ready and that the leader waits for, or undefined during a switchover. */
  async function copiesOf(set: string): Promise<number | undefined> {
    const pods = (await employees.instancePods()).filter(
      (pod) => replicaSetOf(pod) === set && isReady(pod),
    );
    const statuses = await Promise.all(
      pods.map(({ metadata }) =>
        employees.status(metadata.name).catch(ignoring(...POD_DOWN, NO_POD, UNANSWERED)),
      ),
    );
    const inSync = statuses.find((one) => one?.replicaSet?.writable)?.replicaSet?.inSync;
    return inSync && statuses.filter((one) => one && inSync.includes(one.uuid)).length;
  }

  /** Gives the storages and etcd these fields in one edit, and waits until each of their volumes is a new one. */
  async function move(
    title: string,
    { volume, ...fields }: { volume?: object; podTemplate?: object },
  ) {
    const old = (await pvcs()).map(({ spec }) => spec.volumeName);
    for (const name of old)
      await kubernetes.kubectl([
        'patch',
        'pv',
        name,
        '-p',
        '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}',
      ]);
    const { spec } = (await employees.cluster())!;
    const replicaSets = spec.replicaSets.map((one) =>
      one.volume ? { ...one, ...fields, volume: { ...one.volume, ...volume } } : one,
    );
    const failover = { stateProvider: { etcd: { managed: { ...fields, volume } } } };
    const counts: number[] = [];
    const look = async (): Promise<void> => {
      for (const set of STORAGES)
        counts.push(...[await copiesOf(set)].filter((one) => one !== undefined));
    };
    const hasMoved = async (): Promise<boolean> =>
      (await pvcs()).every((pvc) => !old.includes(pvc.spec.volumeName));
    await withTraffic({ kubernetes, employees }, title, () =>
      pollDuring(async () => {
        await employees.patch({ replicaSets, failover });
        await kubernetes.waitUntil('every volume to be replaced', hasMoved, MOVE_MS);
        await employees.settled();
      }, look),
    );
    process.stdout.write(
      `  ${title}: ${counts.length} samples, ${Math.min(...counts)} to ${Math.max(...counts)} copies in sync\n`,
    );
    assert.deepEqual([Math.min(...counts), Math.max(...counts)], [2, 3]);
    assert.equal((await pvcs()).length, old.length);
    assert.equal((await employees.healthyEtcdMembers()).size, 3);
    const policies = await kubernetes.kubectl([
      'get',
      'pv',
      ...old,
      '-o',
      'jsonpath={.items[*].spec.persistentVolumeReclaimPolicy}',
    ]);
    assert.deepEqual(policies.trim().split(' '), Array(old.length).fill('Retain'));
  }

  it('changes the storage class of the storages and of etcd', async () => {
    await move('another class', { volume: { storageClassName: 'fast' } });
    assert.deepEqual(
      (await pvcs()).map(({ spec }) => spec.storageClassName),
      Array(7).fill('fast'),
    );
  });

  it('moves the storages and etcd to another node pool', async () => {
    const tolerations = [{ key: 'pool', value: 'new', effect: 'NoSchedule' }];
    await move('another pool', {
      podTemplate: { spec: { nodeSelector: { pool: 'new' }, tolerations } },
    });
    const elsewhere = (await employees.allPods())
      .filter((pod) => !NEW_POOL.includes(nodeOf(pod)))
      .map(({ metadata }) => metadata.name);
    assert.deepEqual(elsewhere, ['employees-router-1-0', 'employees-router-1-1']);
  });
});
