/** Tests a restore as a user performs it, with `tonearm up` and a directory. */
import assert from 'node:assert/strict';
import { existsSync, globSync, rmSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { Shop } from '../../local/fixtures/releases/shop.ts';
import { spaces } from '../../local/fixtures/stored-formats/rows.ts';
import { unpack } from '../../support/packed-folder.ts';
import { assertRestored } from './steps/restored.ts';

const fixtures = path.join(import.meta.dirname, '../../local/fixtures/backup');
const BEFORE_TRUNCATE: Record<string, string> = { 'format-1.json.br': '2026-12-28T23:33:10.808Z' };

/** Restores a deleted key from the archive of the former cluster, and undoes that with the printed command. */
async function assertKeyRestored(shop: Shop, time: string): Promise<void> {
  const space = (await shop.connect()).space(spaces.find(({ engine }) => engine === 'disk')!);
  const row = await space.delete(3);
  const key = ['3', '--space', 'in_disk'];
  assert.match(
    await shop.tonearm('key', 'export', ...key, '--time', time.replace('Z', ' UTC')),
    /^{"\$space":"in_disk","id":3,/,
  );
  const { undoCommand } = await shop.json<{ undoCommand: string }>(
    'key',
    'restore',
    ...key,
    '--time',
    time.replace('Z', '+0000'),
    '--yes',
  );
  assert.deepEqual(await space.get(3), row);
  await shop.tonearm(...undoCommand.split(' ').slice(1), '--yes');
  assert.match(await shop.tonearm('key', 'show', ...key), /in_disk +id +0 +0/);
}

describe('a backup of an earlier release', () => {
  for (const archive of globSync('format-*.json.br', { cwd: fixtures })) {
    it(`${archive}: is restored with its rows, config, users and migrations, but not over its own data`, async () => {
      await using shop = new Shop();
      unpack(path.join(fixtures, archive), path.join(shop.folder, 'backups'));
      const directory = path.join(shop.folder, 'backups');
      shop.writeManifest({ spec: { backup: { destination: { directory } } } });
      shop.start(
        '--app',
        fixtures,
        '--restore',
        'backups',
        '--restore-time',
        BEFORE_TRUNCATE[archive]!.replace('Z', '+00'),
      );
      await assertRestored(shop);
      await assertKeyRestored(shop, BEFORE_TRUNCATE[archive]!);
      await shop.stop();
      await assert.rejects(
        shop.tonearm('up', '--app', fixtures, '--restore', 'backups'),
        /already has a cluster, and a restore never overwrites data/,
      );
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
