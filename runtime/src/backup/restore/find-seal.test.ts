import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { WrittenArchive } from '../../test-doubles/storages/written-archive.ts';
import { isoTime } from '../core/layout.ts';
import { whyNotSealed } from '../core/seal.ts';
import { planRestore } from './plan-restore.ts';

const S = 1000;
const target = { seal: 'move' };

/** Builds an archive of two replica sets with a backup at 10 s. Their last writes are row 2 of each, at 20 s and 21 s. */
async function written(options?: ConstructorParameters<typeof WrittenArchive>[0]) {
  const site = new WrittenArchive(options);
  await site.config(1 * S, 'ab');
  await site.chunk('a', 2 * S, { runs: [[1, 5, 'active', 1]] });
  await site.chunk('b', 2 * S, { runs: [[6, 10, 'active', 1]] });
  await site.backup(10 * S);
  await site.chunk('a', 20 * S);
  await site.chunk('b', 21 * S);
  return site;
}

async function sealed(options?: ConstructorParameters<typeof WrittenArchive>[0]) {
  const site = await written(options);
  site.seal('ab', 'move', 22 * S);
  await site.heads('ab', 23 * S);
  return site;
}

describe('a restore from a seal', () => {
  it('waits until every replica set has sealed, and the archive reaches the last of them', async () => {
    const site = await written();
    await site.heads('ab', 21 * S);
    await assert.rejects(planRestore(site.archive, target), /has no seal move/);
    site.seal('a', 'move', 22 * S);
    await site.heads('ab', 22 * S);
    await assert.rejects(planRestore(site.archive, target), /shop-b has not sealed/);
    await site.chunk('b', 23 * S);
    site.seal('b', 'move', 24 * S);
    await site.heads('b', 24 * S);
    await assert.rejects(planRestore(site.archive, target), /last write of replica set shop-b/);
    await site.heads('a', 25 * S);
    const plan = await planRestore(site.archive, target);
    assert.deepEqual([plan.seal, plan.sets.map(({ until }) => until)], ['move', [2, 3]]);
  });

  it('gives each bucket one owner while buckets go on moving', async () => {
    const site = await sealed();
    await site.move('a', 'b', 30 * S, [4, 5, 2]);
    for (const untilMs of [30 * S, 30 * S + 1, 30 * S + 2, 40 * S]) {
      await site.heads('ab', untilMs);
      const { sets } = await planRestore(site.archive, target);
      const owned = sets.flatMap(({ buckets }) => buckets.filter((fix) => fix[2] === 'active'));
      assert.equal(
        owned.reduce((sum, [first, last]) => sum + last - first + 1, 0),
        10,
      );
      assert.ok(sets.every(({ until }) => until >= 2));
    }
  });

  it('stays complete when a replica set joins afterwards and has archived nothing yet', async () => {
    const site = await sealed();
    await site.config(30 * S, 'abc');
    await site.heads('ab', 40 * S);
    const { sets } = await planRestore(site.archive, target);
    assert.deepEqual(
      sets.map(({ name, until }) => `${name} ${until}`),
      ['shop-a 2', 'shop-b 2'],
    );
  });

  it('fails if a chunk before the seal is missing', async () => {
    const site = await sealed();
    site.store.lose(`-${21 * S}.wal`);
    await assert.rejects(planRestore(site.archive, target), /is missing/);
  });

  it('is refused once another cluster has taken over, and then follows that cluster', async () => {
    const first = await sealed();
    const restoredFrom = {
      clusterUuid: first.uuid,
      backup: '',
      time: isoTime(23 * S),
      seal: 'move',
    };
    const second = await written({ store: first.store, cluster: 2, restoredFrom });
    await second.heads('ab', 30 * S);
    await assert.rejects(planRestore(first.archive, target), /has already taken over/);
    second.seal('ab', 'move', 31 * S);
    await second.heads('ab', 32 * S);
    assert.equal((await planRestore(first.archive, target)).clusterUuid, second.uuid);
  });

  it('keeps a later restore of the latest point from choosing the sealed cluster', async () => {
    const first = await sealed();
    const restoredFrom = {
      clusterUuid: first.uuid,
      backup: '',
      time: isoTime(23 * S),
      seal: 'move',
    };
    const second = await written({ store: first.store, cluster: 2, restoredFrom });
    await second.heads('ab', 30 * S);
    await first.backup(50 * S);
    await first.heads('ab', 60 * S);
    const { clusterUuid, time } = await planRestore(first.archive, {});
    assert.deepEqual([clusterUuid, time], [second.uuid, isoTime(30 * S)]);
  });

  it('asks which cluster is meant if two have the seal', async () => {
    const first = await sealed();
    await sealed({ store: first.store, cluster: 2 });
    await assert.rejects(planRestore(first.archive, target), /Two clusters have the seal/);
    const plan = await planRestore(first.archive, { ...target, cluster: first.uuid });
    assert.equal(plan.clusterUuid, first.uuid);
  });

  it('takes no time', async () => {
    const { archive } = await sealed();
    await assert.rejects(planRestore(archive, { ...target, time: isoTime(15 * S) }), {
      field: 'seal',
    });
  });

  it('compares WAL positions, whatever the clocks say', () => {
    const seal = { name: 'move', version: 1, position: { term: 1, sequence: 7 }, atMs: 0 };
    assert.match(whyNotSealed('move', S, [{ name: 'a', seal, until: 6 }]) ?? '', /last write/);
    assert.equal(whyNotSealed('move', S, [{ name: 'a', seal, until: 7 }]), undefined);
  });
});
