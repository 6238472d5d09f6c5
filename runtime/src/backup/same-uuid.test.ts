/** Tests two clusters that have the same UUID and destination, as those with the same cookie and no operator do. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { planOwnPast } from '../admin/keys/archived-key.ts';
import { setUuidOf, WrittenArchive } from '../test-doubles/storages/written-archive.ts';
import { isoTime, keys, type Manifest } from './core/layout.ts';
import { overviewOf } from './overview.ts';
import { planReplicaSet } from './restore/plan-replica-set.ts';
import { planRestore } from './restore/plan-restore.ts';
import { applyRetention } from './retention/apply-retention.ts';
import { verifyArchive } from './verify.ts';

const HOUR = 3_600_000;
const uuid = '00000000-0000-5000-8000-000000000001';

async function start(written: WrittenArchive, set: string, atMs: number): Promise<Manifest> {
  await written.config(atMs, set);
  await written.chunk(set, atMs + 1, { runs: [[1, 10, 'active', 1]] });
  return written.backup(atMs + 1000);
}

/** Staging has the newer backups and the higher config versions. */
async function open(ofProduction?: string[], ofStaging?: string[]) {
  const production = new WrittenArchive({ uuid, ...(ofProduction && { instances: ofProduction }) });
  const { store, archive } = production;
  const staging = new WrittenArchive({ uuid, store, ...(ofStaging && { instances: ofStaging }) });
  const only = await start(production, 'a', HOUR);
  const old = await start(staging, 'b', 2 * HOUR);
  await production.chunk('a', 3 * HOUR);
  await staging.config(4 * HOUR, 'b');
  await production.config(5 * HOUR, 'a');
  await staging.config(6 * HOUR, 'b');
  const kept = await staging.backup(7 * HOUR);
  await production.heads('a', 8 * HOUR);
  await staging.heads('b', 9 * HOUR);
  return { production, staging, archive, only, old, kept };
}

function retain(
  { archive, members }: WrittenArchive,
  instances = members.instances,
): Promise<void> {
  const scope = { clusterUuid: uuid, members: { ...members, instances }, nowMs: 100 * HOUR };
  return applyRetention(archive, { count: 1 }, { ...scope, running: [] });
}

const RECORDS: Readonly<Record<string, readonly (string[] | undefined)[]>> = {
  'their instances': [['p'], ['s']],
  'only their replica sets': [],
  'different things': [undefined, ['s']],
};

for (const [what, [ofProduction, ofStaging]] of Object.entries(RECORDS)) {
  describe(`two clusters with one UUID that record ${what}`, () => {
    it('delete only their own backups, WAL and configs', async () => {
      const { production, staging, archive, old } = await open(ofProduction, ofStaging);
      const before = await archive.list('');
      await retain(production, ['p']);
      const first = keys.wal(uuid, setUuidOf('a'));
      const left = await archive.list('');
      assert.deepEqual(
        before.filter((key) => !left.includes(key) && !key.startsWith(first)),
        [],
      );
      await retain(staging, ['s']);
      const after = await archive.list('');
      assert.deepEqual(
        left
          .filter((key) => !after.includes(key) && !key.includes(old.id))
          .map((key) => key.replace(/[^/]*\.wal$/, '')),
        [
          keys.config(uuid, 1, 2 * HOUR),
          keys.config(uuid, 2, 4 * HOUR),
          keys.wal(uuid, setUuidOf('b')),
        ],
      );
      assert.ok(!after.some((key) => key.includes(old.id)));
      assert.deepEqual((await verifyArchive(archive)).problems, []);
    });

    it('list and restore only their own past', async () => {
      const { production, archive, only } = await open(ofProduction, ofStaging);
      const own = { clusterUuid: uuid, members: production.members };
      const { backups, recoverable } = await overviewOf(archive, {
        clusterUuid: uuid,
        members: own.members,
      });
      assert.deepEqual(
        [backups.map(({ id }) => id), recoverable.map(({ to }) => to)],
        [[only.id], [isoTime(8 * HOUR)]],
      );
      assert.equal((await planReplicaSet(archive, own, setUuidOf('a'))).backup, only.id);
      const { backup, sections, sets } = await planOwnPast(archive, own, {
        time: isoTime(8 * HOUR),
      });
      assert.deepEqual(
        [backup, sections, sets.map(({ name, until }) => [name, until])],
        [only.id, { version: 2 }, [['shop-a', 2]]],
      );
    });

    it('make a restore ask for the backup', async () => {
      const { archive, only, kept } = await open(ofProduction, ofStaging);
      const message = new RegExp(`${kept.id} .* or ${only.id}`);
      await assert.rejects(planRestore(archive, {}), { field: 'backup', message });
      const { recoverable } = await overviewOf(archive);
      assert.deepEqual(
        recoverable.map(({ to }) => to),
        [isoTime(8 * HOUR), isoTime(9 * HOUR)],
      );
      const { sets } = await planRestore(archive, { backup: only.id, time: isoTime(8 * HOUR) });
      assert.partialDeepStrictEqual(sets, [{ name: 'shop-a', until: 2 }]);
    });
  });
}

describe('a cluster whose backups record no instances', () => {
  it('still deletes them after it has replaced every replica set', async () => {
    const written = new WrittenArchive({ uuid });
    await start(written, 'a', HOUR);
    await written.config(2 * HOUR, 'ab');
    await written.move('a', 'b', 3 * HOUR, [1, 10, 2]);
    await written.config(4 * HOUR, 'b');
    const { id } = await written.backup(6 * HOUR);
    await written.heads('b', 7 * HOUR);
    await retain(written, ['new']);
    assert.deepEqual(await written.archive.list('manifests/'), [keys.manifest(uuid, id)]);
    assert.deepEqual(await written.archive.list(keys.wal(uuid, setUuidOf('a'))), []);
  });
});
