/**
 * The interface of the storage engine, which holds the spaces, indexes and sequences of an instance.
 *
 * The engine is synchronous. A transaction begins and ends within one event loop tick, so at most one is open and no
 * reader sees a partial transaction.
 *
 * The engine does not make anything durable. It collects committed changes as rows in `Engine.rows`, which replication
 * appends to the write-ahead log (WAL, `../wal`). Applying the same rows in the same order to another engine gives the
 * same content. Replication to followers and recovery from a snapshot (`../snapshot`) both rely on this.
 */

import type { Tuple, Value } from '../../net/core/values/values.ts';
import type { RowWriter } from './row-writer.ts';
import type { SpaceName } from './spaces/own-spaces.ts';
import type { Integer, SequenceDefinition, SequenceOptions } from './spaces/sequences.ts';
import type {
  AcknowledgementOptions,
  FieldOptions,
  IndexDefinition,
  IndexOptions,
  SpaceDefinition,
  SpaceEngine,
} from './spaces/space-definition.ts';
import { type TotalDefinition } from './spaces/space-definition.ts';
import type { SpaceIds } from './spaces/space-ids.ts';
import { type TotalOptions } from './spaces/total-definition.ts';

/**
 * Tarantool's iterator types. EQ, GE, GT and ALL return rows in ascending order; REQ, LE and LT in descending order.
 */
export type IteratorType = 'EQ' | 'REQ' | 'GE' | 'GT' | 'LE' | 'LT' | 'ALL';

export interface SelectOptions {
  /** The name of the index. Default: the primary index. */
  readonly index?: string;
  /** Default: `EQ`. With an empty key, every iterator matches all rows. */
  readonly iterator?: IteratorType;
  readonly limit?: number;
  readonly offset?: number;
  /** The last row of the previous page. The result starts after that row's index position, even if it was deleted. */
  readonly after?: readonly unknown[];
}

/**
 * The entries of an index that an iterator finds from a key. The key is not validated. It may have nil in any part, and
 * unless the index has paths, it may go on with the primary key parts that order equal entries.
 */
export interface KeyRange {
  readonly iterator: IteratorType;
  readonly key: readonly Value[];
}

/** An index range in MessagePack, for callers that read rows without decoding them. */
export interface RawRange {
  /** The name of the index. */
  readonly index: string;
  readonly iterator: IteratorType;
  /** A full key or a key prefix, as a MessagePack array. */
  readonly key: Uint8Array;
  /** If set, the range starts after this tuple. Only the tuple's fields in `index` and in the primary key are read. */
  readonly after?: Uint8Array | undefined;
  readonly limit: number;
}

/**
 * Receives each row as MessagePack. The bytes belong to the engine, so the visitor must copy what it needs. `item` names
 * the entry of a multikey index (see `spaces/index-paths.ts`).
 */
export type RawVisitor = (bytes: Uint8Array, start: number, end: number, item?: number) => void;

/**
 * Reads the rows of spaces, which are addressed by name. Except in `get`, a key may have fewer parts than its index,
 * and then matches any values in the remaining parts. A total is read as the space `<space>.<total>`, which `spaces` does
 * not list.
 */
export interface Reader {
  spaces(): readonly SpaceDefinition[];
  space(name: string): SpaceDefinition | undefined;
  /** Finds a row by the full key of a unique index. The default index is the primary one. */
  get(space: string, key: readonly unknown[], index?: string): Tuple | undefined;
  select(space: string, key: readonly unknown[], options?: SelectOptions): readonly Tuple[];
  /** In a memory space, this needs no scan unless `after` is set. */
  count(space: string, key?: readonly unknown[], options?: SelectOptions): number;
  /** Counts the entries of an index that are in all the ranges. Returns undefined if only a scan could count them. */
  countWithin(space: string, index: string, ranges: readonly KeyRange[]): number | undefined;
  visit(space: string, range: RawRange, visitor: RawVisitor): void;
  /** Returns the first row in index order among those that match the key. Hash indexes do not support it. */
  min(space: string, key?: readonly unknown[], index?: string): Tuple | undefined;
  max(space: string, key?: readonly unknown[], index?: string): Tuple | undefined;
  sequences(): readonly SequenceDefinition[];
}

/**
 * One of Tarantool's update operations, which are applied in order. A field is a name or a zero-based number, and
 * negative numbers count from the end (-1 is the last field).
 *
 * - `=` assigns the value.
 * - `+` and `-` add and subtract.
 * - `&`, `|` and `^` are bitwise operations on unsigned integers.
 * - `!` inserts a field.
 * - `#` deletes as many fields as the value says.
 * - `:` replaces `length` bytes of a string with `text`, from the byte offset `start` on.
 */
export type UpdateOperation =
  | readonly [
      operator: '=' | '+' | '-' | '&' | '|' | '^' | '!' | '#',
      field: FieldRef,
      value: unknown,
    ]
  | readonly [operator: ':', field: FieldRef, start: number, length: number, text: string];

export type FieldRef = string | number;

export interface CreateOptions {
  /**
   * Makes the call do nothing if the space, index or sequence already exists with the same definition. A space also
   * counts as the same if it has since gained fields or wider types. Any other difference is still an error.
   */
  readonly ifNotExists?: boolean;
}

export interface SpaceOptions extends CreateOptions, AcknowledgementOptions {
  readonly format: readonly FieldOptions[];
  /** Default: `memory`. Use `disk` for a space that is larger than memory. */
  readonly engine?: SpaceEngine;
  /** See `spaces/reference-spaces.ts`. Default: false. */
  readonly isReference?: boolean | undefined;
}

/** Decodes a stored tuple, whose bytes are valid only during the call. The default decoder returns plain values. */
export type TupleDecoder = (bytes: Uint8Array, at: number) => Tuple;

export interface Transaction extends Reader {
  insert(space: string, tuple: readonly unknown[]): Tuple;
  replace(space: string, tuple: readonly unknown[]): Tuple;
  /**
   * Returns the updated row, or undefined if no row has this key. `kept` lists the numbers of fields, such as the
   * sharding key, that the update must not change.
   */
  update(
    space: string,
    key: readonly unknown[],
    operations: readonly UpdateOperation[],
    kept?: readonly number[],
    decoder?: TupleDecoder,
  ): Tuple | undefined;
  /**
   * Inserts the tuple, or applies the operations to the row with its primary key. Operations that cannot be applied to
   * that row are skipped. If the result would have a different primary key, nothing is changed. A strict
   * upsert (`strict-upsert.ts`) fails in both cases.
   */
  upsert(
    space: string,
    tuple: readonly unknown[],
    operations: readonly UpdateOperation[],
    kept?: readonly number[],
  ): void;
  /** Returns the deleted row, or undefined if there was none. */
  delete(space: string, key: readonly unknown[], decoder?: TupleDecoder): Tuple | undefined;
  /** Deletes all rows. */
  truncate(space: string): void;
  createSpace<Name extends string>(name: SpaceName<Name>, options: SpaceOptions): SpaceDefinition;
  /** Changes the format of a space. The new format must accept every row that the current one accepts. */
  alterSpace(name: string, format: readonly FieldOptions[]): SpaceDefinition;
  renameSpace(name: string, to: string): void;
  dropSpace(name: string): void;
  createIndex(space: string, options: IndexOptions & CreateOptions): IndexDefinition;
  dropIndex(space: string, index: string): void;
  /** Adds a total over the existing rows. A sharded space must already have its `bucket_id` index. */
  createTotal(space: string, options: TotalOptions & CreateOptions): TotalDefinition;
  dropTotal(space: string, name: string): void;
  createSequence(name: string, options?: SequenceOptions & CreateOptions): SequenceDefinition;
  /** Drops a sequence. It fails while an index uses the sequence. */
  dropSequence(name: string): void;
  nextOf(sequence: string): Integer;
  /** Advances the sequence to `value`, unless it is already past it. */
  passSequence(name: string, value: Integer): void;
  /** Sets the value that the sequence returned last, so that it continues from there. Without `value`, it restarts. */
  setSequence(name: string, value?: Integer): void;
}

export interface OpenTransaction extends Transaction {
  /** Commits, and returns the number of rows that the transaction added to `Engine.rows`. */
  commit(): number;
  /** Undoes all changes of the transaction. */
  rollback(): void;
  /** The ids of the spaces that the transaction has read or written. */
  readonly touched: Pick<SpaceIds, 'list'>;
}

/** Records where `Engine.scan` resumes. Callers treat it as opaque. It stays valid when the data changes. */
export interface ScanCursor {
  readonly space: number;
  /** The primary key of the last returned row, as a MessagePack array. Undefined means the start of the space. */
  readonly after: Uint8Array | undefined;
}

export interface ScannedRows {
  /** Rows in the format of a WAL batch. */
  readonly payload: Uint8Array;
  readonly rowCount: number;
  /** The cursor for the next call, or undefined when the scan is complete. */
  readonly next: ScanCursor | undefined;
}

export interface Engine {
  /** The changes of transactions that have not been passed to the WAL yet. */
  readonly rows: RowWriter;
  begin(): OpenTransaction;
  /** Applies the rows of a WAL batch in order, without adding them to `rows`. */
  apply(payload: Uint8Array): void;
  /**
   * Returns WAL rows that recreate this engine's content in an empty engine, about `maxBytes` per call. All definitions
   * come first, and then the rows of each space. A memory space's rows are in primary key order. Writes between the
   * calls may or may not be included. To get a consistent copy, also replay the WAL that was written between the first
   * call and the last. The payload is valid only until the next scan of any engine.
   */
  scan(from: ScanCursor | undefined, maxBytes: number): ScannedRows;
  /** Starts bulk loading from a snapshot and the WAL. Work that is cheaper in bulk is deferred until `endLoad`. */
  beginLoad(): void;
  endLoad(): void;
}
