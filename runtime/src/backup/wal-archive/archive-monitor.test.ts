import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ClusterConfig } from '../../contract/cluster-config.ts';
import { BACKUP_SECTION, type BackupJob } from '../../contract/recovery/backup.ts';
import type { Clock } from '../../foundation/clock.ts';
import { silentLogger } from '../../foundation/logger.ts';
import { CODEC, setUuidOf, WrittenArchive } from '../../test-doubles/storages/written-archive.ts';
import { ArchiveMonitor } from './archive-monitor.ts';

const S = 1000;

/** The leader of storage `a` checks the archive of a cluster that also has the router `r`. Times are in seconds. */
async function open() {
  const written = new WrittenArchive();
  await written.config(1 * S, 'ar');
  await written.chunk('a', 2 * S, { runs: [[1, 10, 'active', 1]] });
  await written.chunk('r', 2 * S);
  const world = {
    now: 10,
    isRouterEmpty: false,
    isRefused: false,
    error: null as string | null,
    backups: [] as number[],
  };
  const set = (role: string) => ({ alias: role, roles: [role], failover_priority: [] });
  const sections = {
    [BACKUP_SECTION]: { destination: { kind: 'directory', path: '/backups' }, archive_interval: 1 },
    topology: {
      replicasets: { [setUuidOf('a')]: set('storage'), [setUuidOf('r')]: set('router') },
    },
    vshard_groups: { default: { bucket_count: 10, bootstrapped: true } },
  };
  const monitor = new ArchiveMonitor({
    clusterUuid: written.uuid,
    storage: { term: { wasWritable: true }, replicaSetUuid: setUuidOf('a') },
    clock: { wallMs: () => world.now * S, monotonicMs: () => world.now * S } as Clock,
    logger: silentLogger,
    stores: { codec: CODEC, open: async () => written.store },
    config: () => ({ meta: { version: 1 }, sections }) as unknown as ClusterConfig,
    storesBuckets: (roles) => roles.includes('storage'),
    isEmpty: async () => world.isRouterEmpty,
    async takeBaseBackup() {
      if (world.isRefused) throw new Error('An instance is down.');
      world.backups.push(world.now);
      if (world.error === null) await written.backup(world.now * S);
      return { id: 'backup', error: world.error } as BackupJob;
    },
  });
  monitor.wake();
  const check = async (now: number, archiving = 'ar') => {
    world.now = now;
    await written.heads(archiving, now * S);
    await monitor.check(AbortSignal.any([]));
    return monitor.view()?.verdict?.state;
  };
  return { written, world, monitor, check };
}

describe('the archive monitor', () => {
  it('takes a backup at once for a destination without one, and then no other', async () => {
    const { world, monitor, check } = await open();
    assert.equal(monitor.view()?.verdict?.state, 'checking');
    assert.deepEqual(
      [await check(10), await check(11), await check(500)],
      ['no-backup', 'restorable', 'restorable'],
    );
    assert.deepEqual([world.backups, monitor.issues()], [[10], []]);
  });

  it('reports a deleted chunk at once, and closes the gap if it lasts', async () => {
    const { written, world, monitor, check } = await open();
    await check(10);
    await check(11);
    const key = await written.chunk('a', 15 * S);
    written.store.lose(key);
    assert.equal(await check(20), 'gap');
    assert.ok(monitor.issues()[0]?.message.includes(`${key} is missing`));
    assert.deepEqual([await check(23), await check(24)], ['gap', 'restorable']);
    assert.deepEqual(world.backups, [10, 23]);
  });

  it('waits for the first upload of a new replica set, but not for ever', async () => {
    const { written, world, monitor, check } = await open();
    await check(10);
    await written.config(11 * S, 'abr');
    assert.deepEqual([await check(12), await check(28)], ['checking', 'checking']);
    assert.deepEqual([monitor.issues(), monitor.figures?.hasGap], [[], false]);
    assert.equal(await check(29), 'gap');
    assert.deepEqual([await check(30, 'abr'), world.backups], ['restorable', [10]]);
  });

  it('reports another gap meanwhile, and the deletion of all WAL of a replica set at once', async () => {
    for (const lost of [`${setUuidOf('r')}/head`, `${setUuidOf('a')}/0`]) {
      const { written, check } = await open();
      await check(10);
      await written.config(11 * S, 'abr');
      await written.chunk('a', 11 * S);
      written.store.lose(`wal/${written.uuid}/${setUuidOf('r')}/0`);
      assert.equal(await check(12), 'checking');
      written.store.lose(`wal/${written.uuid}/${lost}`);
      assert.equal(await check(13, 'a'), 'gap');
    }
  });

  it('says why a backup fails, and tries less and less often', async () => {
    const { world, monitor, check } = await open();
    world.error = 'The disk is full.';
    for (let now = 10; now < 30; now++) await check(now);
    assert.deepEqual(world.backups, [10, 12, 16, 24]);
    assert.match(monitor.issues()[0]?.message ?? '', /no backup .* The disk is full/);
  });

  it('takes a backup as soon as it is no longer refused', async () => {
    const { world, check } = await open();
    world.isRefused = true;
    for (let now = 10; now < 30; now++) await check(now);
    world.isRefused = false;
    await check(30);
    assert.deepEqual(world.backups, [30]);
  });

  it('takes no backup for a router that is down, but does for one that has lost its spaces', async () => {
    const { world, check } = await open();
    await check(10);
    assert.deepEqual([await check(60, 'a'), await check(70, 'a')], ['behind', 'behind']);
    world.isRouterEmpty = true;
    await check(80, 'a');
    await check(90, 'a');
    assert.deepEqual(world.backups, [10, 90]);
  });
});
