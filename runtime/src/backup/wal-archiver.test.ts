import assert from 'node:assert/strict';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { ARCHIVE_FAILING, ARCHIVE_GAP, BACKUP_SECTION } from '../contract/backup.ts';
import type { ClusterConfig } from '../contract/cluster-config.ts';
import { systemClock } from '../foundation/clock.ts';
import { silentLogger } from '../foundation/logger.ts';
import type { StorageService } from '../replication/storage-service.ts';
import { NodeDisk } from '../storage/adapters/node-disk.ts';
import { TermHistory } from '../storage/wal/core/term-history.ts';
import { ReplicaLog } from '../storage/wal/replica-log.ts';
import { NodeStores } from './adapters/node-stores.ts';
import { Archive } from './archive.ts';
import { readSetArchive } from './catalog.ts';
import { keys } from './core/layout.ts';
import { WalArchiver } from './wal-archiver.ts';

const CLUSTER = '00000000-0000-4000-8000-000000000001';
const SET = '00000000-0000-4000-8000-000000000002';
const stores = new NodeStores();

/** A real WAL and a real directory. The test decides how far the WAL is acknowledged. */
async function open(t: TestContext) {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-archiver-'));
  const destination = { kind: 'directory', path: path.join(folder, 'archive') } as const;
  const log = new ReplicaLog({
    disk: new NodeDisk(folder),
    mode: 'write',
    segmentBytes: 1,
    recentBytes: 0,
  });
  t.after(async () => {
    await log.close();
    rmSync(folder, { recursive: true });
  });
  const history = new TermHistory();
  const catalog = { inOrder: () => [{ name: 'rows' }], find: () => undefined };
  const copies = {
    store: { log, history, engine: { catalog } },
    inSyncEnd: 0,
    kept: (): number | undefined => undefined,
    keepWalAfter: (kept: () => number | undefined) => (copies.kept = kept),
  };
  const replicaSet = { alias: 'set', roles: [], failover_priority: [] };
  const config = {
    meta: { version: 1, time: '2026-01-01T00:00:00Z' },
    sections: {
      [BACKUP_SECTION]: { destination },
      topology: { replicasets: { [SET]: replicaSet } },
    },
  } as unknown as ClusterConfig;
  const archive = await Archive.open(stores, { destination });
  return {
    ...{ log, copies, archive },
    lead(promisedTerm: number) {
      const storage = { copies, promisedTerm, isWritable: true, replicaSetUuid: SET };
      const archiver = new WalArchiver({
        ...{ clusterUuid: CLUSTER, clock: systemClock, logger: silentLogger, stores },
        ...{ config: () => config, storesBuckets: () => true },
        storage: storage as unknown as StorageService,
      });
      archiver.wake();
      return async (): Promise<readonly string[]> => {
        await archiver.round(t.signal);
        return archiver.issues().map(({ topic }) => topic);
      };
    },
    async append(term: number, count: number) {
      for (let left = count; left > 0; left--) {
        const firstSequence = log.end.sequence + 1;
        await log.append([{ term, firstSequence, rowCount: 1, payload: Uint8Array.of(0x90) }]);
        history.extend(term, firstSequence);
      }
    },
    async archived() {
      const { chunks } = await readSetArchive(archive, CLUSTER, SET);
      return chunks.map(({ to }) => `${to.sequence}.${to.term}`);
    },
    async takeBack(sequence: number) {
      await log.truncate(sequence);
      history.truncate(sequence);
    },
  };
}

describe('the WAL archiver', () => {
  it('leaves out unacknowledged rows, and the next leader continues', async (t) => {
    const set = await open(t);
    await set.append(1, 4);
    set.copies.inSyncEnd = 2;
    await set.lead(1)();
    assert.deepEqual(await set.archived(), ['1.1', '2.1']);
    await set.takeBack(3);
    await set.append(2, 1);
    set.copies.inSyncEnd = 4;
    assert.deepEqual(await set.lead(2)(), []);
    assert.deepEqual(await set.archived(), ['1.1', '2.1', '3.1', '4.2']);
  });

  it('asks to keep the WAL while the store is down, and reports a gap if it was deleted', async (t) => {
    const set = await open(t);
    const { archive } = set;
    const end = { term: 1, sequence: 1 };
    const part = {
      ...{ uuid: SET, instance: '', snapshot: [], snapshotStart: end, snapshotEnd: 1, buckets: '' },
      ...{ bucketSpace: null, floor: 1, wal: [], end, bytes: 0, rows: 0 },
    };
    const id = '20260101T000000Z-00000000';
    await archive.write(keys.manifest(CLUSTER, id), {
      ...{ id, cluster: '', clusterUuid: CLUSTER, runtimeVersion: '', startedMs: 1, finishedMs: 1 },
      ...{ config: '', configVersion: 1, parts: [part] },
    });
    const round = set.lead(1);
    await set.append(1, 6);
    set.copies.inSyncEnd = 2;
    assert.deepEqual(await round(), []);
    renameSync(archive.name, `${archive.name}.away`);
    writeFileSync(archive.name, '');
    set.copies.inSyncEnd = 6;
    assert.deepEqual(await round(), [ARCHIVE_FAILING]);
    assert.equal(set.copies.kept(), 2);
    await set.log.trim(4);
    rmSync(archive.name);
    renameSync(`${archive.name}.away`, archive.name);
    assert.deepEqual(await round(), [ARCHIVE_GAP]);
    assert.equal((await set.archived()).at(-1), '6.1');
  });
});
