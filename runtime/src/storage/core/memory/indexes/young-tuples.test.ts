/** Receipts wait outside the trees (`queued-tree.ts`). These tests compare every use of their space with a model. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decode } from '../../../../net/core/msgpack/decode.ts';
import { skip } from '../../../../net/core/msgpack/skip.ts';
import { compareValues } from '../../../../net/core/values/values.ts';
import { SeededRandom } from '../../../../testing/seeded-random.ts';
import { BUCKET_SPACE, bucketFormat, bucketIndexes } from '../../buckets/bucket-row.ts';
import { RECEIPT_SPACE } from '../../spaces/own-spaces.ts';
import { MemoryEngine } from '../memory-engine.ts';
import type { MemoryTransaction } from '../memory-transaction.ts';
import { YOUNG_MAX } from './queued-tree.ts';
import { Tree } from './tree.ts';

type Receipt = readonly [bucketId: number, id: string, expires: number, outcome: string];

const BUCKETS = [1, 2, 3];
const format = [
  { name: 'bucket_id', type: 'unsigned' },
  { name: 'id', type: 'string' },
  { name: 'expires', type: 'unsigned' },
  { name: 'outcome', type: 'string' },
] as const;

const byKey = (a: Receipt, b: Receipt): number => a[0] - b[0] || compareValues(a[1], b[1]);
const byExpiry = (a: Receipt, b: Receipt): number => a[2] - b[2] || byKey(a, b);

function read<T>(engine: MemoryEngine, work: (tx: MemoryTransaction) => T): T {
  const transaction = engine.begin();
  try {
    return work(transaction);
  } finally {
    transaction.rollback();
  }
}

/** A leader, a follower that applies its WAL, and the receipts that both should have. */
class Trial {
  readonly random = new SeededRandom(1);
  readonly leader: MemoryEngine;
  readonly follower = new MemoryEngine();
  readonly wal: Uint8Array[] = [];
  receipts = new Map<string, Receipt>();
  #calls = 0;

  constructor(memoryBytes?: number) {
    this.leader = new MemoryEngine({ memoryBytes });
    this.write((tx) => {
      tx.createSpace(BUCKET_SPACE, { format: bucketFormat });
      for (const index of bucketIndexes) tx.createIndex(BUCKET_SPACE, index);
      for (const id of BUCKETS) tx.insert(BUCKET_SPACE, [id, 'active', 1, null, null]);
      tx.createSpace(RECEIPT_SPACE, { format });
      tx.createIndex(RECEIPT_SPACE, { name: 'bucket_id', parts: ['bucket_id', 'id'] });
      tx.createIndex(RECEIPT_SPACE, { name: 'expires', unique: false, parts: ['expires'] });
    });
  }

  write(work: (tx: MemoryTransaction) => void, isKept = true): void {
    const before = isKept ? this.receipts : new Map(this.receipts);
    const transaction = this.leader.begin();
    work(transaction);
    if (isKept) transaction.commit();
    else transaction.rollback();
    this.receipts = before;
    const { payload } = this.leader.rows.take();
    this.wal.push(payload);
    this.follower.apply(payload);
  }

  record(tx: MemoryTransaction, count: number, outcome = 'ok'): void {
    const { random } = this;
    for (let left = count; left > 0; left--) {
      const id = `${random.integer(1000)}-${this.#calls++}`;
      this.store(tx, [random.pick(BUCKETS), id, this.#calls + random.integer(50), outcome]);
    }
  }

  store(tx: MemoryTransaction, receipt: Receipt): void {
    const rows = tx.encodedRows(RECEIPT_SPACE);
    rows.writer.value(receipt);
    rows.replace();
    this.receipts.set(receipt[1], receipt);
  }

  /** Looks up and deletes this share of the newest `count` receipts. */
  release(tx: MemoryTransaction, count: number, share: number): void {
    const rows = tx.encodedRows(RECEIPT_SPACE);
    for (const receipt of [...this.receipts.values()].slice(-count)) {
      if (!this.random.chance(share)) continue;
      rows.writer.value(receipt.slice(0, 2));
      assert.equal(rows.get()?.[2], receipt[2]);
      rows.writer.value(receipt.slice(0, 2));
      rows.delete();
      this.receipts.delete(receipt[1]);
    }
  }

  sorted(order = byKey): readonly Receipt[] {
    return [...this.receipts.values()].sort(order);
  }

  checkIndexes(engine: MemoryEngine): void {
    const rowsOf = (index: string): string =>
      read(engine, (tx) => JSON.stringify(tx.select(RECEIPT_SPACE, [], { index })));
    assert.equal(rowsOf('expires'), JSON.stringify(this.sorted(byExpiry)));
    assert.equal(rowsOf('bucket_id'), JSON.stringify(this.sorted()));
  }

  checkRecovery(payloads: readonly Uint8Array[]): void {
    const engine = new MemoryEngine();
    engine.beginLoad();
    for (const payload of payloads) engine.apply(payload);
    engine.endLoad();
    this.checkIndexes(engine);
  }
}

const uses: Readonly<Record<string, (trial: Trial, engine: MemoryEngine) => void>> = {
  'range reads': (trial, engine) => trial.checkIndexes(engine),
  snapshots: (trial, engine) =>
    trial.checkRecovery([engine.scan(undefined, Number.POSITIVE_INFINITY).payload.slice()]),
  'bucket moves': (trial, engine) => {
    const limits = { bytes: 1e9, rows: 1e9 };
    const { parts } = read(engine, ({ moving }) => moving.take(BUCKETS, undefined, limits));
    const rows = parts[0]?.rows ?? new Uint8Array();
    const taken: unknown[] = [];
    for (let at = 0; at < rows.length; at = skip(rows, at)) taken.push(decode(rows, at));
    assert.equal(JSON.stringify(taken), JSON.stringify(trial.sorted()));
  },
  counts: (trial, engine) => {
    const { size } = trial.receipts;
    const inBucket = trial.sorted().filter(([bucketId]) => bucketId === 2).length;
    const counts = read(engine, (tx) => [
      tx.count(RECEIPT_SPACE),
      tx.bytesOf(RECEIPT_SPACE, 1) - tx.bytesOf(RECEIPT_SPACE, 0),
      tx.moving.count(2),
    ]);
    assert.deepEqual(counts, [size, size, inBucket]);
  },
  expiry: (trial) => {
    const sorted = trial.sorted(byExpiry);
    const below = sorted[trial.random.integer(sorted.length)]?.[2] ?? 0;
    const sweep = { index: 'expires', below, limit: 1e6, after: undefined };
    trial.write((tx) => void tx.encodedRows(RECEIPT_SPACE).deleteBelow(sweep));
    for (const [, id, expires] of sorted) if (expires < below) trial.receipts.delete(id);
  },
  replacement: (trial) => {
    const newest = [...trial.receipts.values()].slice(-3);
    trial.write((tx) => {
      for (const [bucketId, id, expires] of newest)
        trial.store(tx, [bucketId, id, expires + trial.random.integer(2), 'again']);
    });
  },
  truncation: (trial) =>
    trial.write((tx) => {
      tx.truncate(RECEIPT_SPACE);
      trial.receipts.clear();
    }, trial.random.chance(0.5)),
};

describe('young receipts', () => {
  it('enter no tree if they are released soon, on a leader or a follower', (context) => {
    const trial = new Trial();
    const single = context.mock.method(Tree.prototype, 'insert');
    const batched = context.mock.method(Tree.prototype, 'insertAll');
    for (let round = 0; round < 10; round++) {
      trial.write((tx) => trial.record(tx, 250));
      read(trial.leader, (tx) => [tx.memoryUse, tx.bytesOf(RECEIPT_SPACE, 0)]);
      assert.equal(trial.leader.hasGarbage, false);
      trial.write((tx) => trial.release(tx, 500, 0.9));
    }
    assert.equal(single.mock.callCount() + batched.mock.callCount(), 0);
    trial.checkRecovery(trial.wal);
  });

  it('are seen by every use of their space, whatever was released or rolled back before', () => {
    const trial = new Trial();
    const { random, leader, follower } = trial;
    for (let round = 0; round < 6; round++) {
      for (const use of Object.values(uses)) {
        for (let left = 1 + random.integer(3); left > 0; left--) {
          trial.write((tx) => {
            trial.record(tx, random.chance(0.05) ? YOUNG_MAX + 100 : random.integer(80));
            trial.release(tx, 1 + random.integer(200), random.pick([0.1, 0.9]));
          }, random.chance(0.8));
        }
        use(trial, random.pick([leader, follower]));
      }
    }
    trial.checkIndexes(leader);
    trial.checkIndexes(follower);
    trial.checkRecovery(trial.wal);
  });

  it('are indexed although memory is full, and are moved by compaction', () => {
    const trial = new Trial(2 * 1024 * 1024);
    const { leader } = trial;
    trial.write((tx) =>
      assert.throws(() => trial.record(tx, YOUNG_MAX, 'x'.repeat(3000)), { code: 'MEMORY_FULL' }),
    );
    read(leader, (tx) => assert.equal(tx.min(RECEIPT_SPACE)?.[1], trial.sorted()[0]?.[1]));
    trial.write((tx) => trial.release(tx, YOUNG_MAX, 0.8));
    trial.write((tx) => trial.record(tx, 30, 'x'.repeat(3000)));
    const before = leader.memory.budget.usedBytes;
    while (leader.collectGarbage());
    assert.ok(leader.memory.budget.usedBytes < before);
    trial.checkIndexes(leader);
  });
});
