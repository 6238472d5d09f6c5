/** The interface that the `disk` engine needs from a database: an ordered map of bytes that can outgrow memory. */

export interface OrderedRange {
  readonly from: Uint8Array;
  /** The exclusive upper bound. */
  readonly to: Uint8Array;
  readonly isDownward?: boolean;
  /** After how many entries the visitor will probably have stopped. A store then reads no further ahead. */
  readonly expected?: number | undefined;
}

/** A key starts with four bytes, the number of its index. */
export const ALL_KEYS: OrderedRange = { from: Uint8Array.of(0), to: new Uint8Array(8).fill(0xff) };

export interface StoreSize {
  readonly fileBytes: number;
  /** The pages that hold entries. New entries use the rest of the file before it grows. */
  readonly liveBytes: number;
}

export interface OrderedStore {
  /** The length of the longest key that `put` accepts. */
  readonly keyBytesMax: number;
  measure(): StoreSize;
  get(key: Uint8Array): Uint8Array | undefined;
  /** Visits the entries of a range until `visit` returns false. `visit` must not modify the store. */
  walk(range: OrderedRange, visit: (key: Uint8Array, value: Uint8Array) => boolean): void;
  /** Runs `work` in a transaction, which rolls back if it throws. Reads inside it see its earlier writes. */
  change(work: () => void): void;
  /** Inserts or replaces an entry, and keeps no view of the arguments. Call it only inside `change`. */
  put(key: Uint8Array, value: Uint8Array): void;
  /** Deletes an entry. Call it only inside `change`. */
  remove(key: Uint8Array): void;
}
