/** Reads the stored fields that a function's declaration lacks, for the rows that the function returns. */
import { ClusterError } from '../../foundation/errors.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { valueOfNil } from '../../storage/core/spaces/missing-values.ts';
import { encodeValue } from '../core/function-values.ts';
import { firstDifference, type OtherFields } from '../core/versions/translate-rows.ts';
import type { Row } from '../transaction/row-decoder.ts';
import type { SpaceLayout } from '../transaction/space-layout.ts';

/** The part of `tx(space)` that this file uses. */
export interface Deleting {
  get(key: unknown): Row | undefined;
  delete(key: unknown): Row | undefined;
}

/**
 * A function cannot change such a field, except by deleting its row. So the fields are read after the run, and only
 * those of deleted rows are kept during it.
 */
export class UndeclaredFields {
  readonly #engine: MemoryTransaction;
  readonly #layout: SpaceLayout;
  readonly #bucketId: number | undefined;
  readonly #deleted = new Map<string, Row[]>();

  constructor(engine: MemoryTransaction, layout: SpaceLayout, bucketId: number | undefined) {
    this.#engine = engine;
    this.#layout = layout;
    this.#bucketId = bucketId;
  }

  watch(space: Deleting): void {
    if (this.#layout.undeclaredFields.length === 0) return;
    const remove = space.delete.bind(space);
    space.delete = (key) => {
      const row = space.get(key);
      const fields = row && this.#read(row);
      if (row && fields) {
        const id = this.#idOf(row);
        this.#deleted.set(id, [...(this.#deleted.get(id) ?? []), fields]);
      }
      return remove(key);
    };
  }

  of(row: Row): OtherFields {
    if (this.#layout.undeclaredFields.length === 0) return {};
    const deleted = this.#deleted.size === 0 ? [] : (this.#deleted.get(this.#idOf(row)) ?? []);
    const [first, ...later] = [...deleted, this.#read(row)].filter((each) => each !== undefined);
    // If the key was deleted and inserted again, the returned row could be either one.
    return first && later.every((each) => firstDifference(first, each) === undefined)
      ? first
      : null;
  }

  #read(row: Row): Row | undefined {
    const { name, stored, undeclaredFields } = this.#layout;
    let handle = 0;
    try {
      handle = this.#engine.find(name, this.#keyOf(row));
    } catch (error) {
      // An object that only looks like a row need not have a valid key.
      if (!(error instanceof ClusterError)) throw error;
    }
    if (handle === 0) return undefined;
    const { arena } = this.#engine;
    const tuple = decode(arena.chunkOf(handle), arena.startOf(handle)) as Tuple;
    return Object.fromEntries(
      stored.definition.format.flatMap(({ name: field, missingValue }, at) =>
        undeclaredFields.includes(at) ? [[field, tuple[at] ?? valueOfNil(missingValue)]] : [],
      ),
    );
  }

  #keyOf(row: Row): unknown[] {
    const { stored, view, bucketField } = this.#layout;
    const { format, indexes } = stored.definition;
    return (indexes[0]?.parts ?? []).map(({ field }) => {
      const name = view.fieldStoredAs(format[field]?.name ?? '')?.name;
      return field === bucketField ? this.#bucketId : name && row[name];
    });
  }

  #idOf(row: Row): string {
    return encodeValue(this.#keyOf(row), 'result').join();
  }
}
