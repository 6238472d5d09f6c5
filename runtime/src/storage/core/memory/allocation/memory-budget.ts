/**
 * Tracks the memory of rows and indexes against the limit that the `memtx_memory` option sets.
 *
 * A write checks the remaining memory before it starts, so it never fails halfway. Part of the limit is held in reserve
 * for the few index pages that a write may allocate after that check. Deletes, replication and recovery do not check
 * the limit.
 */

import { errorNumber } from '../../../../foundation/error-numbers.ts';
import { ClusterError } from '../../../../foundation/errors.ts';
import { PAGE_BYTES } from './size-classes.ts';

/**
 * A tuple's handle has 32 bits and counts units of 16 bytes. No limit is higher than that, so the budget rejects a write
 * before the handles run out, which could happen halfway through a transaction or on a follower.
 */
export const MEMORY_BYTES_MAX = 64 * 2 ** 30;

/** 1/32 of the limit is reserved for allocations that do not check the budget. */
const RESERVE_PART = 32;
const TOLERATED_PAGES = 8;

/** Returns how much of a limit writes may fill. */
export function writableBytes(limitBytes: number): number {
  return limitBytes - limitBytes / RESERVE_PART;
}

export function adviseOnFullMemory(limitBytes: number): string {
  return limitBytes === MEMORY_BYTES_MAX
    ? 'One instance holds at most 64 GiB, whatever its memory limit is. Delete rows, or add replica sets.'
    : 'Delete rows, raise the memory limit (or memtx_memory, if it is set), or add replica sets.';
}

export class MemoryBudget {
  readonly limitBytes: number;
  /** Called after each `discard`, which reports that the engine has stopped using some buffers. */
  onDiscard: () => void = () => undefined;
  /** Returns whether memory of deleted rows is about to become usable. */
  isFreeing: () => boolean = () => false;
  /** The size of the buffers that were discarded since a garbage collection was last requested. */
  discardedBytes = 0;
  #openBytes: number;
  #usedBytes = 0;

  constructor(limitBytes = Number.POSITIVE_INFINITY) {
    this.limitBytes = limitBytes;
    this.#openBytes = writableBytes(limitBytes);
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Whether the reserve is used up too. A write of any size may need a whole page, so a few more pages are tolerated. */
  get isReserveSpent(): boolean {
    return this.#usedBytes > this.limitBytes + TOLERATED_PAGES * PAGE_BYTES;
  }

  add(bytes: number): void {
    this.#usedBytes += bytes;
  }

  /** Accounts for buffers that are no longer used. Their memory is only returned when V8 collects them. */
  discard(bytes: number): void {
    this.#usedBytes -= bytes;
    this.noteGarbage(bytes);
  }

  /** Like `discard`, for buffers that were already subtracted from the used bytes. */
  noteGarbage(bytes: number): void {
    this.discardedBytes += bytes;
    this.onDiscard();
  }

  hasRoomFor(bytes: number): boolean {
    return this.#usedBytes + bytes <= this.#openBytes || this.limitBytes === Infinity;
  }

  /**
   * Runs `work` with extra headroom of 1/32 of the memory limit, even if the limit is already reached. This is for
   * transactions that free memory but need a little themselves, such as one that deletes rows and records its outcome.
   */
  withReserve<T>(work: () => T): T {
    const open = this.#openBytes;
    this.#openBytes = Math.max(open, this.#usedBytes) + this.limitBytes / RESERVE_PART;
    try {
      return work();
    } finally {
      this.#openBytes = open;
    }
  }

  refuse(space: string): never {
    const advice = this.isFreeing()
      ? 'The memory of deleted rows is being compacted, so retry in a few seconds.'
      : `${adviseOnFullMemory(this.limitBytes)} Deletes are still accepted.`;
    throw new ClusterError('MEMORY_FULL', {
      message:
        `Nothing was written to "${space}": rows and indexes take ${this.#usedBytes} of the ` +
        `${this.limitBytes} bytes that "memtx_memory" allows. ${advice}`,
      protocolNumber: errorNumber.MEMORY_ISSUE,
    });
  }
}
