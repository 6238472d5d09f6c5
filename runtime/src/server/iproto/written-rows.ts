/** The latest version of each row that a stream transaction has written in one space, sorted for every index. */
import { encodeWith } from '../../net/core/msgpack/encode.ts';
import { skip } from '../../net/core/msgpack/skip.ts';
import type { Collation } from '../../net/core/values/collations.ts';
import { RowEntries } from '../../storage/core/memory/paths/row-entries.ts';
import { kindOf } from '../../storage/core/memory/tuples/kind-of.ts';
import {
  compareParts,
  fieldCount,
  isNil,
  type Kind,
  locateField,
  type RawValue,
} from '../../storage/core/memory/tuples/raw-values.ts';
import { hasPaths } from '../../storage/core/spaces/index-paths.ts';
import type {
  IndexDefinition,
  SpaceDefinition,
} from '../../storage/core/spaces/space-definition.ts';

export interface WrittenRow {
  /** The row's contents. For a deleted row, these are its contents before the deletion. */
  readonly tuple: Uint8Array;
  readonly isDeleted: boolean;
}

class SortedRows {
  readonly definition: IndexDefinition;
  readonly rows: WrittenRow[] = [];
  readonly #parts: readonly { field: number; kind: Kind; collation: Collation | undefined }[];

  constructor(definition: IndexDefinition) {
    this.definition = definition;
    this.#parts = definition.parts.map((part) => ({
      field: part.field,
      kind: kindOf(part),
      collation: part.collation,
    }));
  }

  keyOf(bytes: Uint8Array, at: number): readonly RawValue[] {
    return this.#parts.map(({ field }) => ({ bytes, at: locateField(bytes, at, field) }));
  }

  keysOf(bytes: Uint8Array, at: number): readonly (readonly RawValue[])[] {
    return [this.keyOf(bytes, at)];
  }

  /** Returns the rows whose key starts with the given parts. */
  matching(key: readonly RawValue[]): readonly WrittenRow[] {
    const start = this.#search(key, false);
    const first = this.rows[start];
    if (first === undefined || this.#compare(first, key) !== 0) return [];
    return this.rows.slice(start, this.#search(key, true));
  }

  add(row: WrittenRow): void {
    this.rows.splice(this.#search(this.keyOf(row.tuple, 0), true), 0, row);
  }

  remove(row: WrittenRow): void {
    const at = this.rows.indexOf(row);
    if (at >= 0) this.rows.splice(at, 1);
  }

  /** Returns the position of the first row at or after the key, or with `isAfter`, strictly after it. */
  #search(key: readonly RawValue[], isAfter: boolean): number {
    let [low, high] = [0, this.rows.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      const side = this.#compare(this.rows[middle] as WrittenRow, key);
      if (side < 0 || (isAfter && side === 0)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #compare({ tuple }: WrittenRow, key: readonly RawValue[]): number {
    let place = 0;
    for (const part of this.#parts) {
      const value = key[place++];
      if (value === undefined) break;
      const side = compareParts(
        part,
        { bytes: tuple, at: locateField(tuple, 0, part.field) },
        value,
      );
      if (side !== 0) return side;
    }
    return 0;
  }
}

/** Sorts rows for an index with paths, in which a row may have any number of keys. */
class RowsByPaths {
  readonly definition: IndexDefinition;
  readonly #entries: RowEntries;
  /** Holds the entries, which are tuples that start with the key. */
  readonly #sorted: SortedRows;
  readonly #rowOf = new Map<WrittenRow, WrittenRow>();
  readonly #entriesOf = new Map<WrittenRow, readonly WrittenRow[]>();

  constructor(definition: IndexDefinition) {
    this.definition = definition;
    this.#entries = new RowEntries(definition.parts, []);
    const parts = definition.parts.map((part, field) => ({ ...part, field }));
    this.#sorted = new SortedRows({ ...definition, parts });
  }

  keysOf(bytes: Uint8Array, at: number): readonly (readonly RawValue[])[] {
    return this.#read(bytes, at).map((entry) => this.#sorted.keyOf(entry, 0));
  }

  matching(key: readonly RawValue[]): readonly WrittenRow[] {
    const rows = this.#sorted.matching(key).map((entry) => this.#rowOf.get(entry) as WrittenRow);
    return [...new Set(rows)];
  }

  add(row: WrittenRow): void {
    const entries = this.#read(row.tuple, 0).map((tuple) => ({ ...row, tuple }));
    this.#entriesOf.set(row, entries);
    for (const entry of entries) {
      this.#rowOf.set(entry, row);
      this.#sorted.add(entry);
    }
  }

  remove(row: WrittenRow): void {
    for (const entry of this.#entriesOf.get(row) ?? []) {
      this.#rowOf.delete(entry);
      this.#sorted.remove(entry);
    }
    this.#entriesOf.delete(row);
  }

  #read(bytes: Uint8Array, at: number): readonly Uint8Array[] {
    const length = Math.max(...this.definition.parts.map(({ field }) => field)) + 1;
    const positions = Int32Array.from({ length }, (_, field) => locateField(bytes, at, field));
    const offsets = this.#entries.read({ bytes, positions });
    const all = this.#entries.bytes;
    return offsets.map((offset) => all.slice(offset, skip(all, offset)));
  }
}

export class WrittenRows {
  readonly definition: SpaceDefinition;
  /**
   * Whether the space has a unique secondary index, so that a write can collide with a row that has another primary
   * key.
   */
  readonly hasUniqueSecondary: boolean;
  /**
   * In a space with a sequence (an auto-increment key), the rows written since the sequence last generated a key. Their
   * keys may be higher than the sequence's value. They are applied before the next key is generated, so that the
   * sequence skips past them.
   */
  readonly aheadOfSequence = new Set<WrittenRow>();
  readonly #primary: SortedRows;
  readonly #secondary: readonly (SortedRows | RowsByPaths)[];

  constructor(definition: SpaceDefinition, primary: IndexDefinition) {
    this.definition = definition;
    this.#primary = new SortedRows(primary);
    this.#secondary = definition.indexes
      .slice(1)
      .map((index) => (hasPaths(index) ? new RowsByPaths(index) : new SortedRows(index)));
    this.hasUniqueSecondary = this.#secondary.some((index) => index.definition.unique);
  }

  get all(): readonly WrittenRow[] {
    return this.#primary.rows;
  }

  /** Adds a row, replacing any with the same primary key. */
  put(row: WrittenRow): void {
    for (const earlier of this.withPrimaryKeyOf(row.tuple, 0)) {
      this.aheadOfSequence.delete(earlier);
      this.#primary.remove(earlier);
      for (const index of this.#secondary) index.remove(earlier);
    }
    this.#primary.add(row);
    if (row.isDeleted) return;
    for (const index of this.#secondary) index.add(row);
    if (this.#primary.definition.sequence !== undefined) this.aheadOfSequence.add(row);
  }

  /** Returns the rows whose key starts with the MessagePack array at `keyAt`. */
  withKey(indexId: number, bytes: Uint8Array, keyAt: number): readonly WrittenRow[] {
    const index =
      indexId === 0
        ? this.#primary
        : this.#secondary.find(({ definition }) => definition.id === indexId);
    if (index === undefined) return [];
    const length = Math.min(fieldCount(bytes, keyAt), index.definition.parts.length);
    return index.matching(
      Array.from({ length }, (_, part) => ({ bytes, at: locateField(bytes, keyAt, part) })),
    );
  }

  withPrimaryKeyOf(bytes: Uint8Array, tupleAt: number): readonly WrittenRow[] {
    return this.#primary.matching(this.#primary.keyOf(bytes, tupleAt));
  }

  /** Returns the rows that share a key with the tuple in any unique index. */
  collidingWith(bytes: Uint8Array, tupleAt: number): readonly WrittenRow[] {
    const rows = [...this.withPrimaryKeyOf(bytes, tupleAt)];
    for (const index of this.#secondary) {
      if (!index.definition.unique) continue;
      for (const key of index.keysOf(bytes, tupleAt)) {
        if (key.some((part) => isNil(part.bytes, part.at))) continue;
        rows.push(...index.matching(key).filter((row) => !rows.includes(row)));
      }
    }
    return rows;
  }

  /** Whether the sequence of the space will fill the tuple's key. */
  needsNumber(bytes: Uint8Array, tupleAt: number): boolean {
    const { sequence, parts } = this.#primary.definition;
    return (
      sequence !== undefined && isNil(bytes, locateField(bytes, tupleAt, parts[0]?.field ?? 0))
    );
  }

  /** Returns the tuple's primary key as a MessagePack array. */
  primaryKeyOf(bytes: Uint8Array, tupleAt: number): Uint8Array {
    const key = this.#primary.keyOf(bytes, tupleAt);
    return encodeWith((writer) => {
      writer.arrayHeader(key.length);
      for (const { at } of key) writer.raw(bytes, at, skip(bytes, at));
    });
  }
}
