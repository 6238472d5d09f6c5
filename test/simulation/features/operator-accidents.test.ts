/** Tests that one manifest survives the loss of its namespace, and that a cluster can leave a lost etcd. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  API_GROUP_VERSION as apiVersion,
  RESOURCES,
  type Resource,
} from '@tonearm/operator/internal/api';
import { Archive } from '@tonearm/runtime/internal/data';
import { defineRole } from '@tonearm/runtime/role';
import { headSchema } from '../../../runtime/src/backup/core/layout.ts';
import { create } from '../../local/fixtures/backup/migration.ts';
import { rows, spaces } from '../../local/fixtures/stored-formats/rows.ts';
import { outputOf } from '../../support/clients/tonearm-command.ts';
import { operatedCluster, type SimulatedOperatedCluster } from './support/operated-cluster.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

const storage = defineRole({ name: 'storage', dependencies: ['crud-storage'] });
const application = { appName: 'formats', roles: [storage], migrations: [create] };
const space = spaces[0]!;
const backup = { destination: { directory: '/backups' }, archiveIntervalSeconds: 1 };

function manifestOf(spec: object, storages: object = {}): object {
  const replicaSets = [
    { name: 'router', replicas: 1, roles: ['failover-coordinator', 'crud-router'] },
    { name: 'storage', replicas: 1, roles: ['storage'], volume: { size: '1Gi' }, ...storages },
  ];
  return {
    apiVersion,
    kind: 'Cluster',
    metadata: { name: 'shop' },
    spec: { image: 'formats', bucketCount: 30, replicaSets, ...spec },
  };
}

async function insert(up: SimulatedOperatedCluster, some: typeof rows): Promise<void> {
  await using client = await up.connect();
  await client.space(space).insertMany(some);
}

async function count(up: SimulatedOperatedCluster): Promise<number> {
  await using client = await up.connect();
  return await client.space(space).len();
}

describeSimulated('a Cluster with backups', () => {
  const up = operatedCluster(() => application, 'shop');
  const autoscaling = { maxCount: 3, memoryThresholdPercent: 90 };
  const inMode = (mode: string, sets = 1): object =>
    manifestOf({ backup, bootstrap: { mode } }, { autoscaling, count: sets });
  const launch = (mode: string, sets = 1) => up.launch(JSON.stringify(inMode(mode, sets)));
  const objects = () => world().objectStores.objects({ kind: 'directory', path: '/backups' });

  async function deleteAll(...resources: readonly Resource[]): Promise<void> {
    for (const resource of resources) {
      for (const { metadata } of up.kube.list(resource)) up.kube.delete(resource, metadata.name);
      await up.wait(
        'the deletion',
        async () => up.kube.list(resource).length + up.kube.list(RESOURCES.pods).length === 0,
        500,
      );
    }
  }

  async function loseNamespace(): Promise<void> {
    await up.reaches('Archiving', 'WalArchived');
    await sleep(3000);
    await deleteAll(RESOURCES.clusters, RESOURCES.claims, RESOURCES.secrets);
  }

  it('waits for its destination, and starts empty if that has no backups', async () => {
    world().objectStores.outage = 'refused';
    up.kube.apply(inMode('RestoreOrNew', 2));
    await up.reaches('DestinationUnreadable', 'Reconciling');
    world().objectStores.outage = undefined;
    await launch('RestoreOrNew', 2);
    await insert(up, rows.slice(0, 30));
    assert.equal(await up.condition('JobsPaused'), '');
  });

  it('reuses PVCs that survive, even while the destination is down', async () => {
    const { status } = await up.resource();
    await deleteAll(RESOURCES.clusters);
    world().objectStores.outage = 'refused';
    await launch('RestoreOrNew');
    world().objectStores.outage = undefined;
    assert.equal((await up.resource()).status?.uuid, status?.uuid);
    assert.equal(await count(up), 30);
  });

  it('stops in mode Auto after the loss of its namespace, also on the empty PVCs of that attempt', async () => {
    await loseNamespace();
    const before = [...objects()];
    up.kube.apply(inMode('Auto'));
    assert.match(await up.reaches('BackupsExist', 'Stalled'), /RestoreOrNew.* New/);
    await deleteAll(RESOURCES.clusters);
    up.kube.apply(inMode('Auto'));
    await up.reaches('BackupsExist', 'Stalled');
    assert.deepEqual([...objects()], before);
  });

  it('refuses to restore a source that is still archiving', async () => {
    const archive = await Archive.open(world().objectStores.direct, {
      destination: { kind: 'directory', path: '/backups' },
    });
    const key = (await archive.list('wal/')).find((one) => one.endsWith('/head'))!;
    const { header } = await archive.read(key, headSchema);
    up.kube.apply(inMode('RestoreOrNew'));
    for (let upload = 1; upload <= 30; upload++) {
      await archive.write(key, { ...header, untilMs: Date.now() });
      await sleep(1000);
    }
    assert.match(await up.condition('Stalled'), /^SourceStillArchiving/);
    await archive.write(key, header);
  });

  it('is then restored with its autoscaled replica set, and says that jobs are paused', async () => {
    await launch('RestoreOrNew');
    assert.equal(await count(up), 30);
    assert.equal(up.kube.list(RESOURCES.replicaSets).length, 3);
    assert.match(await up.condition('JobsPaused'), /job resume.*stream resume/);
    await up.tonearm('job', 'resume');
    await up.tonearm('stream', 'resume');
    await up.wait('the resumption', async () => (await up.condition('JobsPaused')) === '');
  });

  it('is restored again by the same manifest, with the later rows', async () => {
    await insert(up, rows.slice(30));
    await loseNamespace();
    await launch('RestoreOrNew');
    assert.equal(await count(up), rows.length);
  });

  it('starts anew in mode New', async () => {
    await loseNamespace();
    await launch('New');
    assert.equal(await count(up), 0);
  });
});

describeSimulated('a cluster whose etcd is lost, with a storage member', () => {
  const up = operatedCluster(() => application, 'shop');

  it('moves to another etcd once the printed repair has disabled that member', async () => {
    await up.launch(JSON.stringify(manifestOf({}, { replicas: 2 })));
    await insert(up, rows);
    world().etcd.outage = 'refused';
    up.kube.delete(RESOURCES.pods, 'shop-router-1-0');
    const survivor = up.kube.processOf('shop-storage-1-0')!;
    await up.wait('a lock', async () => survivor.instance?.config.lock !== undefined);
    const heal = world().network.cut('shop-storage-1-1', '*');
    const { endpoint } = world().addEtcd('other');
    await up.editSpec({ failover: { stateProvider: { etcd: { endpoints: [endpoint] } } } });
    const advice = /repair disable(?: -n default --cluster shop)? ([\w -]+?)"/;
    const names = await up.wait(
      'the advice',
      async () => advice.exec(await up.condition('Degraded'))?.[1],
      500,
    );
    const run = async (...args: string[]): Promise<string> =>
      outputOf(
        await runTonearm({ url: `http://${survivor.host.ip}:8081` }, args, await up.cookie()),
      );
    await run('repair', 'disable', '--yes', ...names.split(' '));
    await up.wait(
      'the move',
      async () => JSON.stringify(survivor.instance?.config.active).includes(endpoint),
      500,
    );
    // The new etcd does not know who was in sync, so the replica set waits for the disabled member or for a person.
    heal();
    await up.reaches('Serving', 'Ready');
    assert.equal(await count(up), rows.length);
  });
});
