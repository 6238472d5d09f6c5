/**
 * Tests that rows restored from a backup replicate like any others, and that an instance starts with downloaded data
 * only if its cluster config names the restore that downloaded the data.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { RESTORED_SETS_SECTION } from '../../contract/cluster-config.ts';
import type { RestoredSet } from '../../contract/recovery/backup.ts';
import { TaskRegistry } from '../../foundation/async/task-registry.ts';
import { systemClock } from '../../foundation/clock.ts';
import { silentLogger } from '../../foundation/logger.ts';
import type { Leadership } from '../../replication/leadership.ts';
import { ReplicationService } from '../../replication/replication-service.ts';
import { StorageService } from '../../replication/storage-service.ts';
import { NodeDisk } from '../../storage/adapters/node-disk.ts';
import { readSnapshot } from '../../storage/snapshot/snapshot-reader.ts';
import type { Batch } from '../../storage/wal/core/log-format.ts';
import { BEFORE_ALL } from '../../storage/wal/core/term-history.ts';
import { NodeStores } from '../adapters/node-stores.ts';
import { Archive } from '../archive.ts';
import { uploadWal } from '../upload-wal.ts';
import { downloadSet } from './download-set.ts';
import { RESTORE_FOLDER, RestoreService } from './restore-service.ts';

const SET = '00000000-0000-4000-8000-0000000000f0';
const LEADER = '00000000-0000-4000-8000-000000000001';
const FOLLOWER = '00000000-0000-4000-8000-000000000002';
const clock = systemClock;
const logger = silentLogger;

async function until(holds: () => boolean): Promise<void> {
  for (let left = 1000; !holds(); left--) {
    assert.ok(left > 0, `${holds.toString()} did not come true`);
    await sleep(10);
  }
}

async function open(t: TestContext, folder: string, uuid: string, current: Leadership) {
  const disk = new NodeDisk(folder);
  const leadership = {
    current: () => current,
    onChange: () => () => undefined,
    proposeInSync: () => Promise.resolve('unknown' as const),
  };
  const storage = new StorageService({
    ...{ disk, clock, logger, leadership, replicaSetUuid: SET, logMode: 'write' },
    identity: { uuid, logIncarnation: 1 },
    fatal: (error) => assert.fail(String(error)),
  });
  await storage.open();
  t.after(() => storage.close());
  if (current.kind === 'leader') await until(() => storage.isWritable);
  return { disk, storage, leadership };
}

function leading(term: number): Leadership {
  const inSync = [{ uuid: LEADER, incarnation: 1 }];
  return { kind: 'leader', term, deadlineMs: Number.POSITIVE_INFINITY, inSync };
}

function insert(storage: StorageService, id: number): Promise<void> {
  return storage.write((tx) => {
    tx.createSpace('rows', { format: [{ name: 'id', type: 'unsigned' }], ifNotExists: true });
    tx.createIndex('rows', { name: 'primary', parts: ['id'], ifNotExists: true });
    tx.insert('rows', [id]);
  });
}

/**
 * Backs up rows 1 and 2 of a leader in term 7. If `hasSnapshot` is true, row 1 is in a snapshot, and otherwise both
 * rows are in the WAL.
 */
async function backUp(t: TestContext, folder: string, archive: Archive, hasSnapshot: boolean) {
  const { disk, storage } = await open(t, folder, LEADER, leading(7));
  await insert(storage, 1);
  const snapshot = hasSnapshot ? await storage.copies.snapshot(t.signal) : undefined;
  if (snapshot !== undefined) {
    const frames: Batch[] = [];
    await readSnapshot(disk, snapshot.path, {
      onBlock: (payload, rowCount) =>
        frames.push({ term: 0, firstSequence: 0, rowCount, payload: payload.slice() }),
    });
    await archive.write('snapshot', {}, frames);
  }
  await insert(storage, 2);
  const { store } = storage.copies;
  const from = snapshot?.start ?? BEFORE_ALL;
  const range = { from, previous: null, until: store.end, untilMs: 1 };
  const wal: string[] = [];
  for await (const { key } of uploadWal({ archive, store, prefix: 'wal/', ...range }))
    wal.push(key);
  return {
    ...{ name: 'set', group: 'default', isStorage: false, bucketSpace: null, buckets: [] },
    snapshot: hasSnapshot ? ['snapshot'] : [],
    snapshotStart: from,
    snapshotEnd: snapshot?.end.sequence ?? 0,
    wal,
    until: store.end.sequence,
  } satisfies RestoredSet;
}

describe('a restored replica set', () => {
  for (const [from, hasSnapshot] of [
    ['a snapshot and the WAL', true],
    ['the WAL alone', false],
  ] as const) {
    it(`gives an empty follower its rows from ${from}`, async (t) => {
      const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-download-'));
      const at = (name: string): string => path.join(folder, name);
      const destination = { kind: 'directory', path: at('archive') } as const;
      const archive = await Archive.open(new NodeStores(), { destination });
      const set = await backUp(t, at('source'), archive, hasSnapshot);
      await downloadSet({ archive, set, disk: new NodeDisk(at('a')), onObject: () => undefined });
      const leader = (await open(t, at('a'), LEADER, leading(1))).storage;
      await insert(leader, 3);

      const following = { kind: 'follower', term: 1, leader: LEADER } as const;
      const { storage, leadership } = await open(t, at('b'), FOLLOWER, following);
      t.after(() => rmSync(folder, { recursive: true }));
      const handlers = leader.handlers();
      const replication = new ReplicationService({
        ...{ storage, leadership, clock, logger, addressOf: () => 'leader' },
        peers: { call: (_address, name, body) => handlers.get(name)!(body) },
        limits: { waitMs: 10 },
      });
      const ended = new AbortController();
      const running = replication.run(ended.signal);
      await until(() => storage.position.sequence === leader.position.sequence).finally(() =>
        ended.abort(),
      );
      await running;
      assert.deepEqual(await storage.read((tx) => tx.select('rows', [])), [[1], [2], [3]]);
      assert.deepEqual(storage.copies.store.history.runs, leader.copies.store.history.runs);
    });
  }
});

it('a blank instance joins a restored replica set only with its download, whose rows keep their terms', async (t) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-download-'));
  const at = (...names: readonly string[]): string => path.join(folder, ...names);
  const stores = new NodeStores();
  const source = { destination: { kind: 'directory', path: at('archive') } } as const;
  const set = await backUp(t, at('source'), await Archive.open(stores, source), true);
  const service = new RestoreService({
    ...{
      uuid: LEADER,
      clusterName: 'shop',
      clusterUuid: LEADER,
      stores,
      logger,
      hasConfig: () => false,
    },
    ...{ disk: new NodeDisk(at('a')), staging: new NodeDisk(at('a', RESTORE_FOLDER)) },
    tasks: new TaskRegistry(logger, (_name, error) => assert.fail(String(error))),
  });
  const naming = (id: string) => {
    const outcome = {
      name: '',
      backup: '',
      time: '',
      buckets: 0,
      movedBuckets: 0,
      lostBuckets: [],
    };
    const record = { ...outcome, id, uuid: SET, restoredAt: '', term: 50, instances: [LEADER] };
    return { [RESTORED_SETS_SECTION]: [record] };
  };
  assert.match((await service.validate(naming('x')))?.message ?? '', /has not downloaded/);
  const continuation = { replicaSetUuid: SET, term: 50, buckets: [] };
  await service.start({ id: 'x', source, set, continuation });
  await until(() => service.progress.state === 'complete');
  assert.equal((await service.validate(naming('y')))?.code, 'STATE_FORBIDS');
  await assert.rejects(service.adopt(naming('y')), /has not downloaded/);
  assert.equal(await service.validate(naming('x')), undefined);
  await service.adopt(naming('x'));
  await service.adopt(naming('x'));
  await assert.rejects(service.start({ id: 'y', source, set }), /already has a config or data/);

  const { storage } = await open(t, at('a'), LEADER, leading(51));
  t.after(() => rmSync(folder, { recursive: true }));
  assert.deepEqual(await storage.read((tx) => tx.select('rows', [])), [[1], [2]]);
  assert.deepEqual(storage.copies.store.history.runs, [
    { term: 7, first: 1, last: set.until },
    { term: 50, first: set.until + 1, last: set.until + 1 },
    { term: 51, first: set.until + 2, last: set.until + 2 },
  ]);
});
