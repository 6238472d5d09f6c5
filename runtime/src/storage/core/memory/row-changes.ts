/**
 * Records the tuples that enter and leave a space, up to a limit. It sees whatever the indexes see, so a rollback or a
 * relocation appears as changes that cancel out.
 */
import type { Arena } from './allocation/arena.ts';

export interface RowChange {
  readonly tuple: Uint8Array;
  /** 1 if the tuple has entered the space, and -1 if it has left. */
  readonly sign: 1 | -1;
}

/** The limit for a list of changes, by `weightOf`. */
export const CHANGES_BYTES_MAX = 1024 * 1024;
/** An estimate of the heap that a change takes beside its bytes. */
const CHANGE_OVERHEAD_BYTES = 256;

export function weightOf(tupleBytes: number): number {
  return tupleBytes + CHANGE_OVERHEAD_BYTES;
}

export class RowChanges {
  readonly #arena: Arena;
  /** It is undefined once the limit has been exceeded. */
  #changes: RowChange[] | undefined = [];
  #bytes = 0;

  constructor(arena: Arena) {
    this.#arena = arena;
  }

  stored(previous: number, handle: number): void {
    if (previous !== 0) this.removed(previous);
    this.#record(handle, 1);
  }

  removed(handle: number): void {
    this.#record(handle, -1);
  }

  giveUp(): void {
    this.#changes = undefined;
  }

  /** Returns the changes since the last call. After there were too many, it always returns undefined. */
  take(): readonly RowChange[] | undefined {
    this.#bytes = 0;
    return this.#changes?.splice(0);
  }

  #record(handle: number, sign: RowChange['sign']): void {
    const arena = this.#arena;
    const [start, size] = [arena.startOf(handle), arena.sizeOf(handle)];
    this.#bytes += weightOf(size);
    if (this.#bytes > CHANGES_BYTES_MAX) this.giveUp();
    const tuple = arena.chunkOf(handle).subarray(start, start + size);
    this.#changes?.push({ tuple: new Uint8Array(tuple), sign });
  }
}
