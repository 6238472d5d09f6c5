/** An engine with the spaces of locks and the sharded space `wallets`. Buckets 1 and 2 are active, and 3 is being sent. */
import { applyIntent, readIntent, runHeld, storeIntent } from '../../sharding/locks/intents.ts';
import { keepLockSpaces } from '../../sharding/locks/lock-spaces.ts';
import {
  BUCKET_SPACE,
  bucketFormat,
  bucketIndexes,
} from '../../storage/core/buckets/bucket-row.ts';
import type { Hold } from '../../storage/core/buckets/lock-spaces.ts';
import { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import type { SpaceEngine } from '../../storage/core/spaces/space-definition.ts';
import { SimulatedRowDatabase } from '../simulated/simulated-row-database.ts';

type Work<T> = (rows: MemoryTransaction) => T;

export function holdFor(bucketId: number, holdId = 'hold'): Hold {
  const attempt = { attemptId: 'attempt', homeBucket: 2, deadline: 0, fn: 'bank.transfer' };
  return { ...attempt, bucketId, holdId, time: 0, keys: [] };
}

/** Locks a bucket of any storage with the writes of `step`, and returns a function that applies them. */
export async function lockBucket(
  storage: Parameters<typeof keepLockSpaces>[0],
  hold: Hold,
  step: Work<unknown> = () => undefined,
): Promise<() => Promise<unknown>> {
  await keepLockSpaces(storage, { hasSteps: true });
  await storage.write((rows) => {
    const { writes } = runHeld(rows, hold.bucketId, () => step(rows));
    storeIntent(rows, { ...hold, writes });
  });
  return () => storage.write((rows) => applyIntent(rows, hold.bucketId));
}

export class LockedEngine {
  isReadOnly = false;
  readonly engine: MemoryEngine;

  constructor(memoryBytes?: number) {
    this.engine = new MemoryEngine({
      store: new SimulatedRowDatabase(),
      isClusterReadOnly: () => this.isReadOnly,
      memoryBytes,
    });
  }

  static async open(engine: SpaceEngine = 'memory', memoryBytes?: number): Promise<LockedEngine> {
    const opened = new LockedEngine(memoryBytes);
    opened.now((rows) => {
      rows.createSpace(BUCKET_SPACE, { format: bucketFormat });
      for (const index of bucketIndexes) rows.createIndex(BUCKET_SPACE, index);
      for (const id of [1, 2, 3])
        rows.insert(BUCKET_SPACE, [id, id === 3 ? 'sending' : 'active', 1, null, null]);
      rows.createSpace('wallets', {
        engine,
        format: [
          { name: 'id', type: 'string' },
          { name: 'bucket_id', type: 'unsigned' },
          { name: 'balance', type: 'integer' },
        ],
      });
      rows.createIndex('wallets', { name: 'id', parts: ['id'] });
      rows.createIndex('wallets', { name: 'bucket_id', parts: ['bucket_id'], unique: false });
    });
    await keepLockSpaces(opened, { hasSteps: true });
    return opened;
  }

  now<T>(work: Work<T>): T {
    const rows = this.engine.begin();
    try {
      const result = work(rows);
      rows.commit();
      return result;
    } catch (error) {
      rows.rollback();
      throw error;
    }
  }

  readonly write = async <T>(work: Work<T>): Promise<T> => this.now(work);
  readonly read = this.write;

  /** Runs a step, and stores its writes in the bucket's intent. */
  hold<T>(bucketId: number, step: Work<T>, holdId?: string): T {
    return this.now((rows) => {
      const { result, writes } = runHeld(rows, bucketId, () => step(rows));
      storeIntent(rows, { ...(readIntent(rows, bucketId) ?? holdFor(bucketId, holdId)), writes });
      return result;
    });
  }

  /** Returns an engine that has replayed all rows so far. It can be called once. */
  follower(): LockedEngine {
    const follower = new LockedEngine();
    follower.engine.applyBatch(this.engine.takeBatch(1, 1));
    return follower;
  }

  balances(): Record<string, unknown> {
    const tuples = this.now((rows) => rows.select('wallets', []));
    return Object.fromEntries(tuples.map(([id, , balance]) => [id as string, balance]));
  }
}
