/**
 * Captures the writes of a step, and applies them later without running the application's code.
 *
 * Held writes are a series of MessagePack arrays, one for each write and in their order:
 *
 *     [name of the space, CRC-32 of the old tuple or nil, whether it is a delete, new tuple or deleted primary key]
 *
 * Stream events are not held, because applying a write emits them.
 */

import { ClusterError } from '../../../../foundation/errors.ts';
import { crc32 } from '../../../../foundation/node/native-bytes.ts';
import { decode } from '../../../../net/core/msgpack/decode.ts';
import { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { skip } from '../../../../net/core/msgpack/skip.ts';
import { HOLD_FIELDS, INTENT_SPACE, obeysLocks } from '../../buckets/lock-spaces.ts';
import { isStreamSpace } from '../../capture/stream-spaces.ts';
import type { SpaceDefinition } from '../../spaces/space-definition.ts';
import type { SpaceIds } from '../../spaces/space-ids.ts';
import type { MemoryRows } from '../memory-rows.ts';
import type { MemorySpace } from '../memory-space.ts';
import { firstField, locateField } from '../tuples/raw-values.ts';
import { findExactly } from './changed-keys.ts';
import type { LockTable } from './lock-table.ts';

export interface CapturedWrites {
  readonly writes: Uint8Array;
  /** The spaces that were written, each once. */
  readonly spaces: readonly SpaceDefinition[];
  /** Whether a sequence or the schema has changed, or a row outside the bucket. `writes` leaves those changes out. */
  readonly hasOtherChanges: boolean;
}

interface HeldWrite {
  readonly space: string;
  readonly checksum: number | null;
  readonly isDelete: boolean;
  readonly row: Uint8Array;
}

const writer = new MsgpackWriter();

export class HeldRows {
  readonly #engine: MemoryRows;
  readonly #touched: SpaceIds;

  constructor(engine: MemoryRows, touched: SpaceIds) {
    this.#engine = engine;
    this.#touched = touched;
  }

  get locks(): LockTable {
    return this.#engine.buckets.locks;
  }

  /** The number of changes that the transaction, or the innermost `tryOut`, has made. */
  get changeCount(): number {
    return this.#engine.openChanges.length;
  }

  /** Runs `work` in a bucket whether or not it is locked, and then undoes what it has written. */
  tryOut<T>(bucketId: number, work: () => T): T {
    const { locks } = this;
    const outer = locks.entered;
    locks.entered = bucketId;
    try {
      return this.#engine.withRollback(work);
    } finally {
      locks.entered = outer;
    }
  }

  /** Notes that the transaction commits writes that are held in other buckets, which may free memory. */
  noteHeldElsewhere(): void {
    this.#engine.noteHeldWrites();
  }

  /** Returns by how much the changes from the one with the number `first` on have grown the rows. */
  grownBytes(first: number): number {
    return this.#engine.grownBytes(first);
  }

  /**
   * Throws MEMORY_FULL unless there will be room for the changes from the one with the number `first` on, which nothing checks
   * when they are applied. Changes that leave the size of the rows as it is may use up the reserve.
   */
  requireRoom(first: number): void {
    const { budget } = this.#engine.memory;
    const bytes = this.grownBytes(first);
    if (bytes < 0 || (bytes === 0 ? !budget.isReserveSpent : budget.hasRoomFor(bytes))) return;
    for (const change of this.#engine.openChanges.slice(first))
      if ('to' in change && change.to !== 0 && obeysLocks(change.space.name))
        budget.refuse(change.space.name);
  }

  /** Encodes the changes from the one with the number `first` on. */
  capture(bucketId: number, first: number): CapturedWrites {
    const spaces = new Set<SpaceDefinition>();
    let hasOtherChanges = false;
    writer.length = 0;
    for (const change of this.#engine.openChanges.slice(first)) {
      if ('undo' in change) hasOtherChanges = true;
      else if (!isStreamSpace(change.space.name)) {
        const { space, from, to } = change;
        spaces.add(space.definition);
        const isOwn = [from, to].every(
          (at) => at === 0 || space.sharding?.bucketAt(at) === bucketId,
        );
        if (isOwn) this.#encode(space, from, to);
        else hasOtherChanges = true;
      }
    }
    return { writes: writer.take(), spaces: [...spaces], hasOtherChanges };
  }

  /**
   * Makes the writes, regardless of locks, read-only mode, the memory limit and the limits of streams. It throws if a row
   * has changed since they were captured, unless it may overwrite that row, and if a unique key has been taken.
   */
  apply(writes: Uint8Array, ifChanged: 'refuse' | 'overwrite' = 'refuse'): void {
    for (const { space: name, checksum, isDelete, row } of readWrites(writes)) {
      const space = this.#engine.catalog.byName(name);
      this.#touched.add(space.id);
      const old = isDelete ? findExactly(space, row, 0) : this.#find(space, row);
      // The lock does not protect a receipt, which may have expired meanwhile.
      if (ifChanged === 'refuse' && obeysLocks(name) && this.#checksumOf(old) !== checksum)
        refuseChanged(name);
      if (!isDelete) this.#engine.storeHeld(space, row);
      else if (old !== 0) this.#engine.removeHeld(space, old);
    }
  }

  #find(space: MemorySpace, tuple: Uint8Array): number {
    space.overlay?.warmTuple(tuple, 0);
    space.check.check(tuple, 0, tuple.length);
    return space.primary().findSame(tuple, space.check.positions);
  }

  #encode(space: MemorySpace, from: number, to: number): void {
    writer.arrayHeader(4);
    writer.text(space.name);
    writer.value(this.#checksumOf(from));
    writer.value(to === 0);
    const row = to === 0 ? this.#engine.primaryKeyOf(space, from).take() : this.#bytesOf(to);
    writer.raw(row, 0, row.length);
  }

  #checksumOf(handle: number): number | null {
    return handle === 0 ? null : crc32(this.#bytesOf(handle));
  }

  #bytesOf(handle: number): Uint8Array {
    const { arena } = this.#engine.memory;
    const start = arena.startOf(handle);
    return arena.chunkOf(handle).subarray(start, start + arena.sizeOf(handle));
  }
}

/** Returns whether any intent holds a write to this space. */
export function hasHeldWrites({ catalog, memory }: MemoryRows, space: string): boolean {
  const { arena } = memory;
  for (const handle of catalog.find(INTENT_SPACE)?.handles() ?? []) {
    const bytes = arena.chunkOf(handle);
    const writes = decode(bytes, locateField(bytes, arena.startOf(handle), HOLD_FIELDS));
    for (const write of readWrites(writes as Uint8Array)) if (write.space === space) return true;
  }
  return false;
}

export function* readWrites(writes: Uint8Array): Generator<HeldWrite, void> {
  for (let at = 0; at < writes.length;) {
    const spaceAt = firstField(writes, at);
    const checksumAt = skip(writes, spaceAt);
    const isDeleteAt = skip(writes, checksumAt);
    const rowAt = skip(writes, isDeleteAt);
    at = skip(writes, rowAt);
    yield {
      space: decode(writes, spaceAt) as string,
      checksum: decode(writes, checksumAt) as number | null,
      isDelete: decode(writes, isDeleteAt) === true,
      row: writes.subarray(rowAt, at),
    };
  }
}

function refuseChanged(space: string): never {
  throw new ClusterError('SCHEMA_CONFLICT', {
    message: `A held write to "${space}" cannot be applied, because its row has changed since the step ran.`,
    details: { space },
  });
}
