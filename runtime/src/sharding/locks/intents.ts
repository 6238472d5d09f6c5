/**
 * Locks and unlocks buckets, and holds the writes of steps. Every function here works inside the caller's transaction.
 *
 *     const ran = runHeld(rows, bucketId, step);            // nothing is written yet
 *     storeIntent(rows, { ...hold, keys, writes: ran.writes });
 *     applyIntent(rows, bucketId);                          // or discardIntent, in a later transaction
 *
 * The functions do not compare hold IDs. A caller first checks with `readIntent` that the intent is the one it means.
 */
import { isOwnError } from '../../foundation/app-error.ts';
import { ClusterError } from '../../foundation/errors.ts';
import {
  INTENT_SPACE,
  type Intent,
  intentOf,
  intentTuple,
} from '../../storage/core/buckets/lock-spaces.ts';
import type { CapturedWrites } from '../../storage/core/memory/buckets/held-rows.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { isOwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { readSharding } from '../core/space-sharding.ts';
import { unenforcedIndexes } from '../core/unenforced-indexes.ts';

/** The most that the steps of one mutation may write to one bucket. */
const HELD_BYTES_MAX = 256 * 1024;

const ELSEWHERE = 'Write it in the mutation itself, or in a job that the step enqueues.';

export interface HeldRun<T> {
  readonly result: T;
  /** The writes that the bucket held before, followed by the new ones. */
  readonly writes: Uint8Array;
  /** Whether this run has written anything. If so, its key belongs in the intent's `keys`. */
  readonly hasWritten: boolean;
}

/** The answer is delivered only once the last write to `_intent` is acknowledged. */
export function readIntent(rows: MemoryTransaction, bucketId: number): Intent | undefined {
  if (rows.space(INTENT_SPACE) === undefined) return undefined;
  const tuple = rows.get(INTENT_SPACE, [bucketId]);
  return tuple && intentOf(tuple);
}

/**
 * Runs a step on top of the writes that its bucket holds, captures its writes, and undoes them, also if it throws. The
 * caller's earlier writes stay. A write that could not be applied later is rejected with NOT_SUPPORTED or REQUEST_INVALID.
 * The step's own writes meet the usual checks, such as those for read-only mode and for room in streams. When memory is full,
 * it runs again with the reserve, and fails with MEMORY_FULL only if it grows the rows.
 */
export function runHeld<T>(rows: MemoryTransaction, bucketId: number, step: () => T): HeldRun<T> {
  try {
    return tryHeld(rows, bucketId, step);
  } catch (error) {
    if (!isOwnError(error, 'MEMORY_FULL')) throw error;
    return tryHeld(rows, bucketId, () => {
      const first = rows.held.changeCount;
      const result = rows.withReserve(step);
      if (rows.held.grownBytes(first) > 0) throw error;
      return result;
    });
  }
}

function tryHeld<T>(rows: MemoryTransaction, bucketId: number, step: () => T): HeldRun<T> {
  const earlier = readIntent(rows, bucketId)?.writes;
  const { held } = rows;
  return held.tryOut(bucketId, () => {
    if (earlier !== undefined) held.apply(earlier);
    const first = held.changeCount;
    const result = step();
    const own = requireHoldable(rows, held.capture(bucketId, first), earlier?.length ?? 0);
    held.requireRoom(first);
    const writes = earlier === undefined ? own : joined(earlier, own);
    return { result, writes, hasWritten: own.length > 0 };
  });
}

/** Runs a step in the home bucket, where its writes stay. It rejects what `runHeld` would reject in another bucket. */
export function runInline<T>(
  rows: MemoryTransaction,
  bucketId: number,
  step: () => T,
): { readonly result: T; readonly heldBytes: number } {
  const { held } = rows;
  const first = held.changeCount;
  const result = step();
  return { result, heldBytes: requireHoldable(rows, held.capture(bucketId, first), 0).length };
}

/**
 * Locks a bucket, or replaces its intent. A new lock is rejected with BUCKET_MOVING while a schema change, a migration or a
 * seal waits for the locks to end. A bucket that is moving or absent rejects it like any write.
 */
export function storeIntent(rows: MemoryTransaction, intent: Intent): void {
  const { locks } = rows.held;
  if (locks.signals.isPaused && !locks.has(intent.bucketId)) {
    throw new ClusterError('BUCKET_MOVING', {
      message: `Bucket ${intent.bucketId} cannot be locked while the schema of its replica set changes. Retry in a moment.`,
    });
  }
  rows.replace(INTENT_SPACE, intentTuple(intent));
}

/**
 * Replaces an intent with its writes, and returns it. This works in read-only mode, and with full memory or streams. Pass
 * `isEssential` to the write, so that it also works on a full disk. It throws if a row has changed despite the lock, or a
 * unique key has been taken. The transaction must then be rolled back, which leaves the intent in place.
 */
export function applyIntent(rows: MemoryTransaction, bucketId: number): Intent | undefined {
  const intent = discardIntent(rows, bucketId);
  if (intent !== undefined) rows.held.apply(intent.writes);
  return intent;
}

/** Unlocks a bucket without making its held writes, and returns the intent. */
export function discardIntent(rows: MemoryTransaction, bucketId: number): Intent | undefined {
  if (rows.space(INTENT_SPACE) === undefined) return undefined;
  const tuple = rows.delete(INTENT_SPACE, [bucketId]);
  return tuple && intentOf(tuple);
}

function requireHoldable(
  rows: MemoryTransaction,
  { writes, spaces, hasOtherChanges }: CapturedWrites,
  earlierBytes: number,
): Uint8Array {
  for (const space of spaces) {
    const why = whyNotHoldable(rows, space);
    if (why !== undefined) refuse(`A step cannot write to "${space.name}", ${why}`);
  }
  if (hasOtherChanges) refuse('A step can change only rows of its own bucket, and no sequence.');
  const bytes = earlierBytes + writes.length;
  if (bytes <= HELD_BYTES_MAX) return writes;
  throw new ClusterError('REQUEST_INVALID', {
    message: `The steps of one mutation may write ${HELD_BYTES_MAX} bytes to a bucket, and these write ${bytes}. Write less, or leave the rest to a job that the step enqueues.`,
  });
}

function whyNotHoldable(rows: MemoryTransaction, space: SpaceDefinition): string | undefined {
  if (space.isReference === true)
    return 'which is a reference space. Write to it in a mutation or job with "by: reference".';
  if (isOwnSpace(space.name)) return undefined;
  if (space.indexes[0]?.sequence !== undefined)
    return `whose primary key uses a sequence. ${ELSEWHERE}`;
  const key = readSharding(rows, space)?.key;
  if (key === undefined) return `which is not sharded. ${ELSEWHERE}`;
  const [index] = unenforcedIndexes(space, key);
  if (index === undefined) return undefined;
  return `whose unique index "${index.name}" lacks the sharding key, so that another key could take the value before the write is applied. Add the sharding key to the index, or make it non-unique.`;
}

function refuse(message: string): never {
  throw new ClusterError('NOT_SUPPORTED', { message });
}

function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  const both = new Uint8Array(first.length + second.length);
  both.set(first);
  both.set(second, first.length);
  return both;
}
