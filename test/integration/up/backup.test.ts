/** Tests backup and restore as a user performs them, with `tonearm up` and a directory. */
import assert from 'node:assert/strict';
import { existsSync, globSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import type { Backup } from '@tonearm/operator/api';
import { Shop } from '../../local/fixtures/releases/shop.ts';
import { rows, spaces } from '../../local/fixtures/stored-formats/rows.ts';
import { sweepDamage } from '../../support/damage-sweep.ts';
import { readFolder, unpack } from '../../support/packed-folder.ts';

const fixtures = path.join(import.meta.dirname, '../../local/fixtures/backup');
const fields = ['id', 'key', 'group', 'value'] as const;
const BEFORE_TRUNCATE: Record<string, string> = { 'format-1.json.br': '2026-12-28T23:33:10.808Z' };
const apiVersion = 'tonearm.dev/v1alpha1';

async function assertRestored(shop: Shop): Promise<void> {
  const client = await shop.connect();
  for (const definition of spaces) {
    const space = client.space(definition);
    for (const row of rows) {
      assert.deepEqual(
        await space.get(definition.engine === 'disk' ? row.id : row.key, { fields }),
        row,
      );
    }
    await space.insert({ id: 1000, key: 'new', group: 'new', value: 1 });
    assert.equal(await space.len(), rows.length + 1);
  }
  const { sections } = (await shop.admin('cluster-config')) as {
    sections: Record<string, unknown>;
  };
  assert.deepEqual(sections['greeting'], { city: 'Köln' });
  const headers = { authorization: `Basic ${btoa('ann:a long password')}` };
  assert.equal((await fetch(`${await shop.served()}/admin/backups`, { headers })).status, 200);
}

describe('a cluster with a backup directory', () => {
  const source = new Shop();
  const directory = path.join(source.folder, 'backups');
  const backup = { destination: { directory }, archiveIntervalSeconds: 1 };
  let beforeTruncate = '';
  after(() => source[Symbol.asyncDispose]());

  it('takes scheduled and manual backups, and archives its WAL', async () => {
    const spec = { clusterName: 'shop', schedule: '@yearly' };
    const schedule = { apiVersion, kind: 'ScheduledBackup', metadata: { name: 'yearly' }, spec };
    source.writeManifest({ storage: { count: 2 }, spec: { backup }, others: [schedule] });
    source.start('--app', fixtures);
    const client = await source.connect();
    const scheduled = await source.wait('the scheduled backup', async () =>
      (await source.api.list<Backup>('backups')).find(
        ({ status }) => status?.phase === 'Completed',
      ),
    );
    const insert = async (some: typeof rows): Promise<void> => {
      for (const space of spaces)
        assert.deepEqual((await client.space(space).insertMany(some)).errors, []);
    };
    await insert(rows.slice(0, 26));
    writeFileSync(path.join(source.folder, 'password'), 'a long password');
    await source.tonearm('user', 'add', 'ann', '--role', 'viewer', '--password-file', 'password');
    assert.match(await source.tonearm('backup', 'create'), /^Backup \S+ is complete/);
    await insert(rows.slice(26));
    const sections = { greeting: { city: 'Köln' } };
    await source.admin('config', { method: 'PATCH', body: { sections } });
    const archived = (): Promise<string> => source.archived(new Date().toISOString());
    beforeTruncate = await archived();
    await archived();
    for (const space of spaces) await client.space(space).truncate();
    await archived();
    const listed = await source.tonearm('backup', 'list');
    assert.match(
      listed,
      new RegExp(`${scheduled.status?.id} +shop +complete[^]*Recoverable: \\S+ to `),
    );
    await source.reaches('WalArchived', 'True Archiving');
    await source.stop();
  });

  it('is restored exactly or rejected, whichever object is deleted or corrupt', async () => {
    const { refused } = await sweepDamage(directory);
    assert.ok(refused > 30, `${refused} damages were refused`);
  });

  it('is cloned as it was before a truncate, and the clone leaves its objects alone', async () => {
    const before = readFolder(directory);
    await using clone = new Shop('clone');
    clone.writeManifest({ spec: { backup } });
    clone.start('--app', fixtures, '--restore', directory, '--restore-time', beforeTruncate);
    await assertRestored(clone);
    await clone.tonearm('backup', 'create', '--keep', '1');
    await clone.stop();
    const now = Object.entries(readFolder(directory));
    const uuid = Object.keys(before)[0]!.split('/')[1]!;
    assert.deepEqual(Object.fromEntries(now.filter(([key]) => key.includes(uuid))), before);
    assert.ok(now.length > Object.keys(before).length);
  });

  it('is not restored over its own data', async () => {
    await assert.rejects(
      source.tonearm('up', '--app', fixtures, '--restore', directory),
      /already has a cluster, and a restore never overwrites data/,
    );
  });
});

describe('a backup of an earlier release', () => {
  for (const archive of globSync('format-*.json.br', { cwd: fixtures })) {
    it(`${archive}: is restored with its rows, config, users and migrations`, async () => {
      await using shop = new Shop();
      unpack(path.join(fixtures, archive), path.join(shop.folder, 'backups'));
      shop.writeManifest({ spec: { backup: undefined } });
      shop.start(
        '--app',
        fixtures,
        '--restore',
        'backups',
        '--restore-time',
        BEFORE_TRUNCATE[archive]!,
      );
      await assertRestored(shop);
    });
  }

  it('is not restored without one of its objects, and nothing is started', async () => {
    await using shop = new Shop();
    const directory = path.join(shop.folder, 'backups');
    unpack(path.join(fixtures, 'format-1.json.br'), directory);
    const lost = globSync(path.join(directory, 'data/**/*.snap')).toSorted().at(-1)!;
    rmSync(lost);
    shop.writeManifest({ spec: { backup: undefined } });
    shop.start('--app', fixtures, '--restore', 'backups');
    await shop.said(new RegExp(`${lost} is missing`));
    assert.equal(existsSync(shop.state), false);
  });
});
