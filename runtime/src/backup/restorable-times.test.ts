/**
 * Tests that a restore, `tonearm backup list`, `tonearm backup verify` and the archive's health check agree on which
 * points in time can be restored. Times in this file are in seconds.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ClusterConfig } from '../contract/cluster-config.ts';
import type { RestoreTarget } from '../contract/recovery/backup.ts';
import { setUuidOf, WrittenArchive } from '../test-doubles/storages/written-archive.ts';
import { healthOf } from './core/archive-health.ts';
import { chunksOf, isoTime, keys } from './core/layout.ts';
import { overviewOf } from './overview.ts';
import { readTimeline } from './read-evidence.ts';
import { planReplicaSet } from './restore/plan-replica-set.ts';
import { planRestore } from './restore/plan-restore.ts';
import { applyRetention } from './retention/apply-retention.ts';
import { verifyArchive } from './verify.ts';
import { archiveConfigs } from './wal-archive/archive-configs.ts';

const S = 1000;
const DAY = 86_400;

/** Builds an archive in which replica set `a` has all buckets, and a backup ends at 10 s. */
async function started(options?: ConstructorParameters<typeof WrittenArchive>[0], names = 'a') {
  const written = new WrittenArchive(options);
  await written.config(1 * S, names);
  await written.chunk('a', 2 * S, { runs: [[1, 10, 'active', 1]] });
  for (const name of names.slice(1)) await written.chunk(name, 2 * S);
  const manifest = await written.backup(10 * S);
  return Object.assign(written, { manifest });
}

/**
 * Builds an archive in which replica set `b` is added at 20 s and gets half of the buckets at 30 s. The config changes
 * again at 50 s, and the archive ends at 60 s.
 */
async function scaledOut(options?: ConstructorParameters<typeof WrittenArchive>[0]) {
  const written = await started(options);
  const added = await written.config(20 * S, 'ab');
  await written.move('a', 'b', 30 * S, [6, 10, 2]);
  await written.chunk('b', 40 * S);
  await written.config(50 * S, 'ab');
  await written.heads('ab', 60 * S);
  return Object.assign(written, { added });
}

function restore({ archive }: WrittenArchive, seconds?: number, target: RestoreTarget = {}) {
  return planRestore(archive, { ...target, ...(seconds && { time: isoTime(seconds * S) }) });
}

async function owners(written: WrittenArchive, seconds?: number) {
  const { sets } = await restore(written, seconds);
  return sets.map(({ name, buckets }) => `${name} ${buckets.map((fix) => fix.join(':')).join()}`);
}

/** Returns the restorable time ranges that `list` shows, and checks that a restore accepts exactly those times. */
async function ranges(written: WrittenArchive, untilSeconds = 100) {
  const { recoverable } = await overviewOf(written.archive);
  const spans = recoverable.map(
    ({ from, to }) => [Date.parse(from) / S, Date.parse(to) / S] as const,
  );
  const edges = spans.flatMap(([from, to]) => [from - 0.001, from, to, to + 0.001]);
  for (const at of [
    ...edges,
    ...Array.from({ length: untilSeconds / 5 }, (_, step) => 5 * step + 2),
  ]) {
    const time = Math.round(at * S) / S;
    const isRestored = await restore(written, time).then(
      () => true,
      () => false,
    );
    assert.equal(
      isRestored,
      spans.some(([from, to]) => from <= time && time <= to),
      `at ${time}`,
    );
  }
  return spans;
}

describe('a replica set that was added after the backup', () => {
  const both = ['shop-a 1:5:active,6:10:none', 'shop-b 6:10:active'];

  it('is restored from its WAL', async () => {
    const written = await scaledOut();
    assert.deepEqual(await ranges(written), [[10, 60]]);
    assert.deepEqual(await owners(written, 15), ['shop-a 1:10:active']);
    assert.deepEqual(await owners(written, 45), both);
    assert.deepEqual(await verifyArchive(written.archive).then(({ problems }) => problems), []);
  });

  it('leaves a named gap if the config that added it is deleted', async () => {
    const written = await scaledOut();
    written.store.lose(written.added);
    assert.deepEqual(await ranges(written), [
      [10, 19.999],
      [50, 60],
    ]);
    const named = new RegExp(`${written.added} is missing`);
    await assert.rejects(restore(written, 45), named);
    assert.match((await verifyArchive(written.archive)).problems.join(), named);
    assert.deepEqual(await owners(written), both);
  });

  it('is restored although 0.2.0 skipped that config, with a warning about the sections', async () => {
    const written = await scaledOut({ isLegacy: true });
    written.store.lose(written.added);
    assert.deepEqual(await ranges(written), [[10, 60]]);
    assert.deepEqual(await owners(written, 45), both);
    const doubt = /does not have config version 2/;
    assert.match((await restore(written, 45)).warnings?.join() ?? '', doubt);
    assert.match((await verifyArchive(written.archive)).warnings.join(), doubt);
  });

  it('is missed if the archive knows nothing of it, because its buckets have no owner', async () => {
    const written = await scaledOut({ isLegacy: true });
    written.store.lose('config/');
    written.store.lose(setUuidOf('b'));
    await written.archive.write(keys.head(written.uuid, setUuidOf('a')), {
      ...{ position: { term: 1, sequence: 2 }, last: null, untilMs: 60 * S },
    });
    assert.deepEqual(await ranges(written), [[10, 30]]);
    const named = /5 buckets of group default, such as 6, have no owner/;
    await assert.rejects(restore(written), named);
    assert.match((await verifyArchive(written.archive)).problems.join(), named);
  });

  it('keeps the latest point from being restored if its folder is deleted', async () => {
    const written = await scaledOut();
    written.store.lose(setUuidOf('b'));
    assert.deepEqual(await ranges(written), [[10, 19.999]]);
    await assert.rejects(restore(written), /head is missing/);
  });

  it('can be restored alone, whatever happened to the others', async () => {
    const written = await scaledOut();
    written.store.lose(keys.head(written.uuid, setUuidOf('a')));
    const { time, set, table } = await planReplicaSet(
      written.archive,
      { clusterUuid: written.uuid, members: written.members },
      setUuidOf('b'),
    );
    assert.deepEqual([time, set.until, [...table.keys()]], [isoTime(60 * S), 3, [6, 7, 8, 9, 10]]);
    await assert.rejects(
      planReplicaSet(
        written.archive,
        { clusterUuid: written.uuid, members: written.members },
        setUuidOf('a'),
      ),
      /head is missing/,
    );
  });
});

describe('a replica set that was removed', () => {
  async function drained(archivedUntil: number) {
    const written = await scaledOut();
    await written.move('b', 'a', 70 * S, [6, 10, 3]);
    if (archivedUntil > 70) await written.heads('b', archivedUntil * S);
    else written.store.lose(`${setUuidOf('b')}/0000000000000003`);
    await written.config(80 * S, 'a');
    await written.heads('a', 90 * S);
    return written;
  }

  it('leaves no gap if its drain was archived', async () => {
    assert.deepEqual(await ranges(await drained(75)), [[10, 90]]);
  });

  it('leaves a gap until its buckets are elsewhere if it went while the destination was down', async () => {
    const written = await drained(60);
    assert.deepEqual(await ranges(written), [
      [10, 60],
      [70, 90],
    ]);
    assert.deepEqual(await owners(written, 75), ['shop-a 1:10:active', 'shop-b 6:10:garbage']);
    const { problems, warnings } = await verifyArchive(written.archive);
    assert.deepEqual([problems, warnings.length], [[], 1]);
  });

  it('leaves a gap, but no damage, if it was also added while the destination was down', async () => {
    const written = await drained(60);
    written.store.lose(setUuidOf('b'));
    assert.deepEqual(await ranges(written), [
      [10, 19.999],
      [80, 90],
    ]);
    assert.deepEqual(await owners(written), ['shop-a 1:10:active']);
    const named = /no WAL of shop-b, which was added and removed after the backup/;
    await assert.rejects(restore(written, 45), named);
    const { problems, warnings } = await verifyArchive(written.archive);
    assert.deepEqual(problems, []);
    assert.match(warnings.join(), named);
  });
});

describe('the bucket tables', () => {
  it('may date a transfer a little out of order', async () => {
    const written = await started({}, 'ab');
    await written.chunk('a', 30 * S, { runs: [[6, 10, 'sent', 2]] });
    await written.chunk('b', 30 * S + 40, { runs: [[6, 10, 'active', 2]] });
    await written.heads('ab', 60 * S);
    assert.deepEqual(await ranges(written), [[10, 60]]);
  });

  it('leave a gap while two sets own a bucket', async () => {
    const written = await started({}, 'ab');
    await written.chunk('b', 30 * S, { runs: [[3, 3, 'active', 1]] });
    await written.heads('ab', 60 * S);
    assert.deepEqual(await ranges(written), [[10, 29.999]]);
    await assert.rejects(restore(written), /Bucket 3 of group default has two owners/);
  });

  it('make a backup unusable that lacks buckets, and retention keeps an older one for it', async () => {
    const written = await scaledOut();
    const { id, parts } = await written.backup(70 * S);
    await written.archive.write(parts[1]!.buckets, { runs: [] });
    await written.archive.write(parts[0]!.buckets, { runs: [[1, 5, 'active', 1]] });
    await assert.rejects(restore(written, undefined, { backup: id }), /5 buckets .* have no owner/);
    const scope = {
      clusterUuid: written.uuid,
      members: written.members,
      nowMs: 80 * S,
      running: [],
    };
    await applyRetention(written.archive, { count: 1 }, scope);
    const { backups } = await overviewOf(written.archive);
    assert.deepEqual(
      backups.map(({ state }) => state),
      ['damaged', 'complete'],
    );
  });
});

describe('the WAL of a replica set', () => {
  for (const isLegacy of [false, true]) {
    it(`is missed if all of it is deleted${isLegacy ? ', in an archive of 0.2.0' : ''}`, async () => {
      const written = await scaledOut({ isLegacy });
      written.store.lose('wal/');
      assert.deepEqual(await ranges(written), [[10, 10]]);
      await assert.rejects(restore(written), /head is missing/);
      assert.match((await verifyArchive(written.archive)).problems.join(), /head is missing/);
      assert.equal(
        (await restore(written, undefined, { backup: written.manifest.id })).sets.length,
        1,
      );
    });
  }

  it('is restored up to the older copy of a corrupt head, but not as the latest point', async () => {
    const written = await scaledOut();
    await written.heads('a', 55 * S, 'checkpoint');
    await written.store.put(keys.head(written.uuid, setUuidOf('a')), Uint8Array.of(1));
    assert.deepEqual(await ranges(written), [[10, 55]]);
    await assert.rejects(restore(written), /head is corrupt/);
  });

  it('cannot be cut between rows that a restarted leader could not date', async () => {
    const written = await started();
    await written.chunk('a', 40 * S, { rows: 5, undated: [[20 * S, 40 * S, 6]] });
    await written.heads('a', 60 * S);
    assert.deepEqual(await ranges(written), [
      [10, 20],
      [40, 60],
    ]);
    await assert.rejects(restore(written, 30), /their times are not known/);
    assert.deepEqual((await verifyArchive(written.archive)).problems, []);
  });

  it('is found although the chunk that spans the backup starts far before it', async () => {
    const written = await started();
    const before = await written.chunk('a', 15 * S, { rows: 100_000 });
    const { id, parts } = await written.backup(20 * S);
    const end = { term: 1, sequence: 90_000 };
    const manifest = { ...written.manifest, id, config: `${keys.data(written.uuid, id)}config` };
    await written.archive.write(keys.manifest(written.uuid, id), {
      ...{ ...manifest, finishedMs: 20 * S, parts: [{ ...parts[0], end }] },
    });
    await written.heads('a', 60 * S);
    assert.deepEqual((await restore(written)).sets[0]?.wal, [before]);
  });

  it('starts again with the pod of a router, and the end of the old one is not lost silently', async () => {
    const written = await started({}, 'ar');
    await written.chunk('r', 20 * S);
    const supersedes = written.restart('r');
    await written.chunk('r', 40 * S, { rows: 7, supersedes });
    await written.heads('ar', 60 * S);
    assert.deepEqual(await ranges(written), [[10, 60]]);
    const routerAt = async (seconds: number) => (await restore(written, seconds)).sets[1]?.until;
    assert.deepEqual([await routerAt(15), await routerAt(30), await routerAt(50)], [1, 2, 7]);
    written.store.lose(supersedes);
    assert.deepEqual(await ranges(written), [
      [10, 10],
      [40, 60],
    ]);
  });

  it('needs no chunk of a replaced router that retention has deleted', async () => {
    const written = await started({}, 'ar');
    const scope = {
      clusterUuid: written.uuid,
      members: written.members,
      nowMs: 11 * S,
      running: [],
    };
    await applyRetention(written.archive, { count: 1 }, scope);
    const supersedes = written.restart('r');
    assert.equal(await written.store.get(supersedes), undefined);
    await written.chunk('r', 40 * S, { rows: 7, supersedes });
    await written.heads('ar', 60 * S);
    assert.deepEqual(await ranges(written), [[10, 60]]);
    assert.deepEqual((await verifyArchive(written.archive)).problems, []);
  });

  it('holds the latest point back while it lags, and the restore says what it leaves out', async () => {
    const written = await scaledOut();
    await written.chunk('a', 90 * S);
    await written.heads('a', 95 * S);
    const { time, warnings } = await restore(written);
    assert.equal(time, isoTime(60 * S));
    assert.match(warnings?.join() ?? '', /shop-b is archived up to .* are not restored/);
    const timeline = await readTimeline(written.archive, written.manifest);
    assert.deepEqual(
      [61, 120].map((now) => healthOf(timeline, now * S, S).state),
      ['restorable', 'behind'],
    );
  });

  it('makes a restore ask for the time once it lags by more than a few uploads', async () => {
    const written = await scaledOut();
    await written.chunk('a', 70 * S);
    await written.heads('a', 70 * S, 'head', S);
    const message = new RegExp(`shop-b is archived up to .*--restore-time ${isoTime(60 * S)}`);
    await assert.rejects(restore(written), { code: 'REQUEST_INVALID', field: 'time', message });
    assert.match((await verifyArchive(written.archive)).problems.join(), message);
    assert.equal((await restore(written, 60)).time, isoTime(60 * S));
    await written.heads('a', 70 * S, 'head', 60 * S);
    assert.equal((await restore(written)).time, isoTime(60 * S));
  });

  it('does not hold the latest point back while it is idle, or once it is removed', async () => {
    const written = await scaledOut();
    await written.chunk('a', 500 * S);
    await written.heads('ab', 501 * S, 'head', S);
    assert.equal((await restore(written)).time, isoTime(501 * S));
    await written.move('b', 'a', 510 * S, [6, 10, 3]);
    await written.heads('ab', 511 * S, 'head', S);
    await written.config(520 * S, 'a');
    await written.chunk('a', 900 * S);
    await written.heads('a', 901 * S, 'head', S);
    const { time, warnings } = await restore(written);
    assert.deepEqual([time, warnings], [isoTime(901 * S), undefined]);
  });
});

describe('a cluster that was restored under its old name', () => {
  for (const isLegacy of [false, true]) {
    it(`is never passed over for the abandoned history${isLegacy ? ', in an archive of 0.2.0' : ''}`, async () => {
      const first = await scaledOut({ isLegacy });
      const restoredFrom = {
        clusterUuid: first.uuid,
        backup: first.manifest.id,
        time: isoTime(15 * S),
      };
      const second = new WrittenArchive({ store: first.store, cluster: 2, isLegacy, restoredFrom });
      await second.config(100 * S, 'a');
      await second.chunk('a', 101 * S, { runs: [[1, 10, 'active', 2]] });
      await second.heads('a', 110 * S);
      const refusal = new RegExp(`Cluster ${second.uuid} .* has no backup.* ${first.uuid}`);
      await assert.rejects(restore(first), refusal);
      assert.match((await verifyArchive(first.archive)).problems.join(), refusal);
      assert.equal((await restore(first, 45)).clusterUuid, first.uuid);
      assert.equal(
        (await restore(first, undefined, { cluster: first.uuid })).clusterUuid,
        first.uuid,
      );

      await second.backup(105 * S);
      assert.equal((await restore(first)).clusterUuid, second.uuid);
      const [newest] = (await overviewOf(first.archive)).backups;
      assert.deepEqual(newest?.restoredFrom, isLegacy ? undefined : restoredFrom);
    });
  }
});

describe('a cluster that began empty under an old name', () => {
  it('is restored only by its UUID, as is its predecessor', async () => {
    const first = await scaledOut();
    const second = new WrittenArchive({ store: first.store, cluster: 2 });
    await second.config(100 * S, 'a');
    await second.chunk('a', 101 * S, { runs: [[1, 10, 'active', 1]] });
    await second.backup(105 * S);
    await second.heads('a', 110 * S);
    const refusal = new RegExp(`began empty.* ${second.uuid} .* ${first.uuid}`);
    await assert.rejects(restore(first), refusal);
    await assert.rejects(restore(first, 108, { cluster: 'shop' }), refusal);
    assert.equal((await restore(first, 45)).clusterUuid, first.uuid);
    for (const { uuid } of [first, second])
      assert.equal((await restore(first, undefined, { cluster: uuid })).clusterUuid, uuid);
  });
});

describe('a backup whose manifest was deleted', () => {
  it('is damaged, and the backup before it is not used silently', async () => {
    const written = await scaledOut();
    const { id } = await written.backup(70 * S);
    written.store.lose(keys.manifest(written.uuid, id));
    await assert.rejects(restore(written), new RegExp(`${id} is missing`));
    assert.equal((await verifyArchive(written.archive)).problems.length, 1);
    assert.deepEqual(await ranges(written), [[10, 60]]);
  });
});

describe('the requests of a restore', () => {
  it('follow the WAL that it needs, in an archive of 14 days with a chunk every 10 seconds', async () => {
    const written = await started({}, 'ab');
    const wanted = 7.5 * DAY;
    for (let at = 20; at <= 14 * DAY; at += 10) {
      const isHollow = at !== wanted + 10;
      for (const name of 'ab') await written.chunk(name, at * S, { rows: 100, isHollow });
      if (at % DAY === 20) await written.backup(at * S + 1);
    }
    await written.heads('ab', 14 * DAY * S);
    const { store, archive } = written;
    const counted = async (work: () => Promise<unknown>): Promise<number> => {
      store.requests = 0;
      await work();
      return store.requests;
    };
    assert.ok(
      (await counted(() => restore(written))) < 50,
      `${store.requests} for the latest point`,
    );
    assert.ok((await counted(() => restore(written, wanted))) < 50, `${store.requests} for a time`);
    const listing = { clusterUuid: written.uuid, closed: new Map() };
    const { recoverable } = await overviewOf(archive, listing);
    assert.deepEqual(
      recoverable.map(({ to }) => to),
      [isoTime(14 * DAY * S)],
    );
    const again = await counted(() => overviewOf(archive, listing));
    assert.ok(again < 70, `${again} for a refreshed list`);
    const { evidence } = await readTimeline(archive, written.manifest, { isCondensed: true });
    assert.ok(evidence.sets.every(({ listed }) => listed.length < 500));
    const scope = {
      clusterUuid: written.uuid,
      members: written.members,
      nowMs: 14 * DAY * S,
      running: [],
    };
    await applyRetention(archive, { count: 13 }, scope);
    assert.ok(store.longestListing < 100, `${store.longestListing} keys were listed at once`);
    const [oldest] = chunksOf((await archive.pages(keys.allWal(written.uuid)).next()).value ?? []);
    assert.equal(oldest?.atMs, (DAY + 30) * S);
  });
});

describe('the times between the last upload and a backup', () => {
  it('are no gap until the next upload is late, and are not cached before it', async () => {
    const written = await started();
    await written.heads('a', 20 * S);
    for (const at of [25, 26, 27]) await written.backup(at * S);
    const closed = new Map();
    const gapsAt = async (seconds: number) =>
      (await overviewOf(written.archive, { nowMs: seconds * S, closed })).gaps;
    assert.deepEqual(await gapsAt(28), []);
    assert.deepEqual((await verifyArchive(written.archive, { nowMs: 28 * S })).warnings, []);
    const late = await overviewOf(written.archive, { nowMs: 90 * S });
    assert.match(late.gaps.join(), /archived up to .* cannot be restored/);

    await written.heads('a', 30 * S);
    const { recoverable, gaps } = await overviewOf(written.archive, { nowMs: 90 * S, closed });
    assert.deepEqual(
      [recoverable.map(({ from, to }) => [from, to]), gaps],
      [[[isoTime(10 * S), isoTime(30 * S)]], []],
    );
  });
});

describe('a config that a tie between clocks has dated in the past', () => {
  it('is not restored for the times that were archived before it', async () => {
    const written = await started();
    const active = await written.config(20 * S, 'a');
    await written.heads('a', 60 * S);
    const config = { meta: { version: 3, time: isoTime(5 * S) }, sections: {} } as ClusterConfig;
    const source = {
      ...{ clusterName: 'shop', clusterUuid: written.uuid, storesBuckets: () => true },
      ...{ config: () => config, configHistory: async () => [] },
    };
    await archiveConfigs(written.archive, source, {
      config: active,
      untilMs: 60 * S,
      isTied: true,
    });
    assert.deepEqual((await restore(written, 50)).sections, { version: 2 });
  });
});
