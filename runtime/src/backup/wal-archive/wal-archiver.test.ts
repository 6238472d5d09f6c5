import assert from 'node:assert/strict';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { ClusterConfig } from '../../contract/cluster-config.ts';
import { ARCHIVE_FAILING, BACKUP_SECTION } from '../../contract/recovery/backup.ts';
import { Condition } from '../../foundation/async/condition.ts';
import { systemClock } from '../../foundation/clock.ts';
import type { ClockTrust } from '../../foundation/clock-trust.ts';
import { silentLogger } from '../../foundation/logger.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import { NodeDisk } from '../../storage/adapters/node-disk.ts';
import { TermHistory } from '../../storage/wal/core/term-history.ts';
import { ReplicaLog } from '../../storage/wal/replica-log.ts';
import { NodeStores } from '../adapters/node-stores.ts';
import { Archive } from '../archive.ts';
import {
  archivedConfigSchema,
  chunkHeaderSchema,
  chunksOf,
  configsOf,
  headSchema,
  keys,
} from '../core/layout.ts';
import { WalArchiver } from './wal-archiver.ts';

const CLUSTER = '00000000-0000-4000-8000-000000000001';
const SET = '00000000-0000-4000-8000-000000000002';
const stores = new NodeStores();

/** Sets up an archiver on a real WAL and a real directory. The test decides how far the WAL is acknowledged. */
async function open(t: TestContext, isStorage = true) {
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
  const buckets = { owned: 1, countOf: (): number => buckets.owned };
  const copies = {
    store: { log, history, engine: { catalog, buckets }, changes: new Condition(systemClock) },
    inSyncEnd: 0,
    kept: (): number | undefined => undefined,
    keepWalAfter: (kept: () => number | undefined) => (copies.kept = kept),
  };
  const replicaSet = { alias: 'set', roles: [], failover_priority: [] };
  const servers = new Set([CLUSTER]);
  const configs: ClusterConfig[] = [];
  const commit = (): void => {
    const version = configs.length + 1;
    configs.unshift({
      meta: { version, time: new Date(1000 * version).toISOString() },
      sections: {
        [BACKUP_SECTION]: { destination, archive_interval: 3600 },
        topology: {
          replicasets: { [SET]: replicaSet },
          servers: Object.fromEntries([...servers].map((uuid) => [uuid, 'expelled'])),
        },
      },
    } as unknown as ClusterConfig);
  };
  commit();
  const time = { nowMs: 10_000 };
  const changes: number[] = [];
  const clock = Object.assign(Object.create(systemClock) as typeof systemClock, {
    wallMs: () => time.nowMs,
  });
  const archive = await Archive.open(stores, { destination });
  return {
    ...{ log, copies, servers, archive, commit, time, changes, buckets },
    async whileDown(work: () => Promise<void>) {
      renameSync(archive.name, `${archive.name}.away`);
      writeFileSync(archive.name, '');
      await work();
      rmSync(archive.name);
      renameSync(`${archive.name}.away`, archive.name);
    },
    async configs() {
      const listed = configsOf(await archive.list(keys.configs(CLUSTER)));
      return Promise.all(
        listed.map(async ({ key }) => {
          const { version, previous } = (await archive.read(key, archivedConfigSchema)).header;
          return [version, configsOf([previous ?? ''])[0]?.version];
        }),
      );
    },
    async undated() {
      const chunks = chunksOf(await archive.list(keys.wal(CLUSTER, SET)));
      const read = await Promise.all(chunks.map(({ key }) => archive.read(key, chunkHeaderSchema)));
      return read.map(({ header }) => header.undated ?? []);
    },
    lead(promisedTerm: number, historyKept = 20, clockTrust?: ClockTrust) {
      const storage = { copies, term: { promisedTerm }, isWritable: true, replicaSetUuid: SET };
      const archiver = new WalArchiver({
        ...{ clusterUuid: CLUSTER, clusterName: 'shop', clock, logger: silentLogger, stores },
        ...{
          config: () => configs[0]!,
          storesBuckets: () => isStorage,
          whyNotInSync: () => undefined,
        },
        ...(clockTrust && { clockTrust }),
        configHistory: async () => configs.slice(0, historyKept),
        onChange: () => changes.push(time.nowMs),
        storage: storage as unknown as StorageService,
      });
      archiver.wake();
      const round = async (): Promise<readonly string[]> => {
        await archiver.round(t.signal);
        return archiver.issues().map(({ topic }) => topic);
      };
      return Object.assign(round, { archiver });
    },
    async append(term: number, count: number) {
      for (let left = count; left > 0; left--) {
        const firstSequence = log.end.sequence + 1;
        await log.append([{ term, firstSequence, rowCount: 1, payload: Uint8Array.of(0x90) }]);
        history.extend(term, firstSequence);
      }
    },
    async archived() {
      const chunks = chunksOf(await archive.list(keys.wal(CLUSTER, SET)));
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

  for (const [title, nowMs, wanted] of [
    ['dates nothing before the end of the archive during a tie', 92_000, [100_001, 100_000]],
    ['goes by the tied clocks if all are far behind the archive', 50_000, [50_000, 50_000]],
  ] as const) {
    it(title, async (t) => {
      const set = await open(t);
      set.time.nowMs = 100_000;
      await set.append(1, 1);
      set.copies.inSyncEnd = 1;
      await set.lead(1)();
      set.time.nowMs = nowMs;
      await set.append(2, 1);
      set.copies.inSyncEnd = 2;
      const tied = { tie: { lagMs: 0, leadMs: 8000 }, timeFor: () => nowMs, notBefore: () => 0 };
      assert.deepEqual(await set.lead(2, 20, tied as unknown as ClockTrust)(), []);
      const chunks = chunksOf(await set.archive.list(keys.wal(CLUSTER, SET)));
      const { header } = await set.archive.read(keys.head(CLUSTER, SET), headSchema);
      assert.deepEqual([chunks.at(-1)?.atMs, header.untilMs], wanted);
    });
  }

  it('archives the whole WAL of a replaced router, even if its term is lower', async (t) => {
    const set = await open(t, false);
    set.copies.inSyncEnd = 2;
    await set.append(9, 2);
    await set.lead(9)();
    await set.takeBack(0);
    await set.append(5, 2);
    await set.lead(5)();
    assert.deepEqual((await set.archived()).toSorted(), ['1.5', '1.9', '2.5', '2.9']);
  });

  it('asks to keep the WAL while the store is down, and announces a gap if it was deleted', async (t) => {
    const set = await open(t);
    const round = set.lead(1);
    await set.append(1, 6);
    set.copies.inSyncEnd = 2;
    assert.deepEqual(await round(), []);
    await set.whileDown(async () => {
      set.copies.inSyncEnd = 6;
      assert.deepEqual(await round(), [ARCHIVE_FAILING]);
      assert.equal(set.copies.kept(), 2);
      await set.log.trim(4);
    });
    assert.deepEqual(set.changes.splice(0), []);
    assert.deepEqual(await round(), []);
    assert.notDeepEqual(set.changes, []);
    assert.deepEqual(await set.archived(), ['1.1', '2.1', '5.1', '6.1']);
  });

  it('archives the configs that were replaced while the store was down', async (t) => {
    const set = await open(t);
    await set.lead(1)();
    for (let left = 3; left > 0; left--) set.commit();
    await set.lead(2)();
    assert.deepEqual(await set.configs(), [
      [1, undefined],
      [2, 1],
      [3, 2],
      [4, 3],
    ]);
  });

  it('says so if its history no longer has a config', async (t) => {
    const set = await open(t);
    await set.lead(1)();
    for (let left = 3; left > 0; left--) set.commit();
    await set.lead(2, 2)();
    assert.deepEqual(await set.configs(), [
      [1, undefined],
      [3, undefined],
      [4, 3],
    ]);
  });

  it('records that it cannot date the rows that it found at its start', async (t) => {
    const set = await open(t);
    await set.lead(1)();
    await set.append(1, 1);
    set.time.nowMs = 20_000;
    const round = set.lead(2);
    set.copies.inSyncEnd = 1;
    await round();
    await set.append(2, 1);
    set.time.nowMs = 30_000;
    set.copies.inSyncEnd = 2;
    await round();
    assert.deepEqual(await set.undated(), [[[10_000, 20_000, 1]], []]);
  });

  it('uploads at once when the set has given away its last bucket', {
    timeout: 60_000,
  }, async (t) => {
    const set = await open(t);
    const stop = new AbortController();
    const round = set.lead(1);
    const running = round.archiver.run(stop.signal);
    for (let left = 4; left > 0; left--) await round();
    await set.append(1, 1);
    set.copies.inSyncEnd = 1;
    set.buckets.owned = 0;
    set.copies.store.changes.notify();
    while ((await set.archived()).length === 0) await delay(20, undefined, { signal: t.signal });
    stop.abort();
    await running;
    assert.deepEqual(await set.archived(), ['1.1']);
  });

  it('continues after its last chunk if the head is corrupt', async (t) => {
    const set = await open(t);
    await set.append(1, 3);
    set.copies.inSyncEnd = 2;
    await set.lead(1)();
    writeFileSync(set.archive.nameOf(keys.head(CLUSTER, SET)), 'corrupt');
    set.time.nowMs += 1000;
    set.copies.inSyncEnd = 3;
    assert.deepEqual(await set.lead(2)(), []);
    assert.deepEqual(await set.archived(), ['1.1', '2.1', '3.1']);
  });
});

describe('an archive that has the same cluster and replica set UUIDs', () => {
  it('is continued only by the cluster that has written it', async (t) => {
    const set = await open(t);
    await set.append(1, 2);
    set.copies.inSyncEnd = 2;
    assert.deepEqual(await set.lead(1)(), []);
    await set.append(1, 1);
    set.copies.inSyncEnd = 3;
    set.servers.clear();
    set.servers.add(SET);
    set.commit();
    const other = set.lead(1);
    assert.deepEqual(await other(), [ARCHIVE_FAILING]);
    assert.match(other.archiver.issues()[0]?.message ?? '', /another cluster.*another destination/);
    assert.deepEqual([await set.archived(), (await set.configs()).length], [['1.1', '2.1'], 1]);
    set.servers.add(CLUSTER);
    set.commit();
    assert.deepEqual(await set.lead(1)(), []);
    assert.deepEqual(await set.archived(), ['1.1', '2.1', '3.1']);
  });
});
