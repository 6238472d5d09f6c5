import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { silentLogger } from '../../foundation/logger.ts';
import type { Transaction } from '../../storage/core/engine.ts';
import { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import { SimulatedDisk } from '../../test-doubles/simulated/simulated-disk.ts';
import {
  openReplicaStore,
  smallStoreLimits,
} from '../../test-doubles/storages/open-replica-store.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { defaultSnapshotLimits, ReplicaSnapshots } from './replica-snapshots.ts';
import type { ReplicaStore } from './replica-store.ts';

const MIB = 1024 * 1024;
const ROWS = 100;

async function write(store: ReplicaStore, work: (tx: Transaction) => void): Promise<void> {
  const tx = store.usableEngine().begin();
  work(tx);
  store.commit(tx, 1);
  await store.drained();
}

/** Opens a store with 16 MiB of memory, and fills 12.5 MiB of it. */
async function filledStore(onCreate: () => void = () => undefined) {
  const clock = new SimulatedClock();
  const disk = new SimulatedDisk({ clock, random: new SeededRandom(1), latencyMs: 0 }).mount();
  const createEngine = (): MemoryEngine => {
    onCreate();
    return new MemoryEngine({ memoryBytes: 16 * MIB });
  };
  const limits = { ...smallStoreLimits, segmentBytes: MIB };
  const store = await openReplicaStore(disk, { createEngine, limits });
  await store.beginTerm(1, 'a', () => true);
  await write(store, (tx) => {
    tx.createSpace('rows', { format: [{ name: 'id', type: 'unsigned' }] });
    tx.createIndex('rows', { name: 'primary', parts: ['id'] });
  });
  for (let id = 0; id < ROWS; id++) {
    await write(store, (tx) => tx.insert('rows', [id, 'x'.repeat(100_000)]));
  }
  return { clock, disk, store };
}

describe('the memory of a store', () => {
  it('needs its past peak for recovery only until the snapshot that a deletion triggers', async () => {
    const { clock, disk, store } = await filledStore();
    const snapshots = new ReplicaSnapshots({
      store,
      clock,
      disk,
      logger: silentLogger,
      limits: defaultSnapshotLimits,
      acknowledged: () => store.end.sequence,
      slowestFollower: () => undefined,
    });
    await write(store, (tx) => {
      for (let id = 10; id < ROWS; id++) tx.delete('rows', [id]);
    });
    assert.ok(snapshots.recoveryBytes > 12 * MIB);
    const ended = new AbortController();
    const running = snapshots.run(ended.signal).catch(() => undefined);
    await clock.advance(10_000);
    await write(store, (tx) => tx.insert('rows', [ROWS]));
    assert.ok(snapshots.recoveryBytes < 2 * MIB);
    ended.abort();
    await running;
  });

  it('frees its rows, and serves no reads, before it loads them again after a truncation', async () => {
    let look = (): unknown => undefined;
    const { store } = await filledStore(() => look());
    const old = store.engine;
    const seen = new Set<string>();
    look = () => seen.add(`${old.memory.arena.usedBytes} bytes, usable: ${store.isUsable}`);
    const kept = { term: 1, sequence: store.end.sequence - 1 };
    await store.promiseTerm(2);
    const common = { term: 2, acknowledged: kept, inSync: [] };
    await store.receive(store.end, { kind: 'conflict', ...common, hint: kept });
    assert.equal(await store.receive(kept, { kind: 'rows', ...common, batches: [] }), true);
    assert.deepEqual([...seen], ['0 bytes, usable: false']);
    assert.equal(store.usableEngine().begin().count('rows'), ROWS - 1);
  });
});
