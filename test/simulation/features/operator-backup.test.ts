/** Tests backup and restore as a user of the operator performs them. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { API_GROUP_VERSION as apiVersion, RESOURCES } from '@tonearm/operator/internal/api';
import { backupOverviewSchema } from '@tonearm/runtime/internal/contract';
import { defineRole } from '@tonearm/runtime/role';
import { BucketService } from '../../../runtime/src/sharding/buckets/bucket-service.ts';
import { assertRestored } from '../../integration/up/steps/restored.ts';
import { create } from '../../local/fixtures/backup/migration.ts';
import { rows, spaces } from '../../local/fixtures/stored-formats/rows.ts';
import { sweepDamage } from '../../support/faults/damage-sweep.ts';
import { operatedCluster, SimulatedOperatedCluster } from './support/operated-cluster.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';

const directory = '/backups';
const storage = defineRole({ name: 'storage', dependencies: ['crud-storage'] });
const application = { appName: 'formats', roles: [storage], migrations: [create] };

function manifestOf(name: string, bootstrap = {}): string {
  const replicaSets = [
    { name: 'router', initialReplicas: 1, roles: ['failover-coordinator', 'crud-router'] },
    { name: 'storage', count: 2, initialReplicas: 1, roles: ['storage'], volume: { size: '1Gi' } },
  ];
  const backup = { destination: { directory }, archiveIntervalSeconds: 1 };
  const spec = { image: 'formats', bucketCount: 30, backup, bootstrap, replicaSets };
  return JSON.stringify({ apiVersion, kind: 'Cluster', metadata: { name }, spec });
}

function objects(): readonly (readonly [string, Uint8Array])[] {
  return [...world().objectStores.objects({ kind: 'directory', path: directory })];
}

describeSimulated('a cluster with a backup directory', () => {
  const source = operatedCluster(() => application, 'shop');
  let beforeTruncate = '';

  /** Waits until the present can be restored, and resolves with the latest time that can. */
  function archived(): Promise<string> {
    const time = new Date().toISOString();
    const end = async (): Promise<string | undefined> => {
      const { recoverable } = backupOverviewSchema.parse(await source.admin('backups'));
      return recoverable.find(({ from, to }) => from <= time && time < to)?.to;
    };
    return source.wait('the archive', end, 500);
  }

  it('takes scheduled and manual backups, and archives its WAL', async (test) => {
    // The automatic first backup begins as soon as the config assigns the buckets, and must wait for slow leaders.
    const createAssigned = Reflect.get(BucketService.prototype, 'createAssigned');
    const slowly: typeof createAssigned = async function (this: BucketService, assignment) {
      if (assignment.length > 0 && this.count === 0) await sleep(5000);
      await createAssigned.call(this, assignment);
    };
    test.mock.method(BucketService.prototype, 'createAssigned', slowly);
    const spec = { clusterName: 'shop', schedule: '@yearly' };
    const schedule = { apiVersion, kind: 'ScheduledBackup', metadata: { name: 'yearly' }, spec };
    await source.launch(manifestOf('shop'));
    source.kube.apply(schedule);
    const client = await source.connect();
    const scheduled = await source.wait('the scheduled backup', async () =>
      source.kube.list(RESOURCES.backups).find(({ status }) => status?.phase === 'Completed'),
    );
    const insert = async (some: typeof rows): Promise<void> => {
      for (const space of spaces)
        assert.deepEqual((await client.space(space).insertMany(some)).errors, []);
    };
    await insert(rows.slice(0, 26));
    const password = path.join(source.folder, 'password');
    writeFileSync(password, 'a long password');
    await source.tonearm('user', 'add', 'ann', '--role', 'viewer', '--password-file', password);
    assert.match(await source.tonearm('backup', 'create'), /^Backup \S+ is complete/);
    await insert(rows.slice(26));
    const sections = { greeting: { city: 'Köln' } };
    await source.admin('config', { method: 'PATCH', body: { sections } });
    beforeTruncate = await archived();
    await archived();
    for (const space of spaces) await client.space(space).truncate();
    await archived();
    const listed = await source.tonearm('backup', 'list');
    assert.match(
      listed,
      new RegExp(`${scheduled.status?.id} +shop +complete[^]*Recoverable: \\S+ to `),
    );
    await source.reaches('Archiving', 'WalArchived');
    assert.equal(backupOverviewSchema.parse(await source.admin('backups')).failed, undefined);
    await client.close();
    await source.editSpec({ hibernate: true });
    await source.reaches('Hibernated', 'Hibernated');
  });

  it('is restored exactly or rejected, whichever object is deleted or corrupt', async () => {
    const folder = path.join(source.folder, 'backups');
    for (const [key, bytes] of objects()) {
      mkdirSync(path.dirname(path.join(folder, key)), { recursive: true });
      writeFileSync(path.join(folder, key), bytes);
    }
    const { refused } = await world().time.outside(sweepDamage(folder));
    assert.ok(refused > 30, `${refused} damages were refused`);
  });

  it('is cloned as it was before a truncate, and the clone leaves its objects alone', async () => {
    const before = objects();
    const uuid = (await source.resource()).status?.uuid ?? assert.fail('no UUID');
    await using clone = new SimulatedOperatedCluster('clone');
    clone.runOn(source.kube);
    const restore = {
      source: { directory },
      time: beforeTruncate.replace('T', ' ').replace('Z', '+00'),
    };
    await clone.launch(manifestOf('clone', { mode: 'Restore', restore }));
    await assertRestored(clone);
    await clone.tonearm('backup', 'create', '--keep', '1');
    assert.deepEqual(
      objects().filter(([key]) => key.includes(uuid)),
      before,
    );
    assert.ok(objects().length > before.length);
  });
});
