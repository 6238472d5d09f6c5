/**
 * Builds a secondary index of a disk space in steps, while writes continue. It keeps no rows or keys in memory.
 *
 * The store maintains the new index from the start, so the first pass only has to add the entries of the older rows. A
 * unique index then gets a second pass, which looks for equal keys next to each other.
 *
 * Only rows without a pending change in memory are judged, because the store's version of the others is outdated. Those
 * are judged when they reach the store, or when the index is created. A row that violates the index fails the build even if it
 * is corrected later. The index is filled regardless, because a follower must create whatever its leader has logged.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { duplicateKey, nameRow, type PendingIndex } from '../spaces/pending-index.ts';
import type { IndexDefinition, SpaceDefinition } from '../spaces/space-definition.ts';
import { behindAll, compareKeys, joinKeys } from './index-keys.ts';
import type { DiskContext } from './space-overlay.ts';
import type { StoredIndex, StoredSpace } from './stored-state.ts';

/** No lookup and no WAL row has this id, so neither finds an index that is still being built. */
const NO_ID = -1;
/** The second pass reads about this many entries in the time that the first pass takes for one row. */
const ENTRIES_PER_ROW = 8;

export interface IndexedRows {
  readonly context: DiskContext;
  readonly space: SpaceDefinition;
  readonly stored: StoredSpace;
  /** Whether the row with this primary key has a change that the store lacks. */
  isChanged(key: Uint8Array): boolean;
}

export class DiskIndexBuild implements PendingIndex {
  readonly space: SpaceDefinition;
  readonly definition: IndexDefinition;
  readonly #rows: IndexedRows;
  readonly #index: StoredIndex;
  /** Where the second pass continues, or undefined if it is over or not needed. */
  #compareFrom: Uint8Array | undefined;
  #compared = 0;
  #fault: ClusterError | undefined;
  #isOver = false;

  constructor(rows: IndexedRows, definition: IndexDefinition) {
    this.space = rows.space;
    this.definition = definition;
    this.#rows = rows;
    this.#index = rows.context.stored.addIndex(rows.stored, { ...definition, id: NO_ID });
    if (definition.unique) this.#compareFrom = this.#index.prefix;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  get share(): number {
    const of = (done: number): number => done / Math.max(done + 1, this.#rows.stored.rows);
    const { unfilled } = this.#index;
    const second = this.definition.unique ? 1 / ENTRIES_PER_ROW : 0;
    if (unfilled !== undefined) return (1 - second) * of(unfilled.rows);
    return this.#compareFrom === undefined ? 1 : 1 - second * (1 - of(this.#compared));
  }

  step(rows: number): boolean {
    if (this.#isOver) return false;
    const { context, stored } = this.#rows;
    if (this.#index.unfilled !== undefined) {
      context.stored.fillIndex(stored, this.#index, rows, (key, tuple) => {
        if (!this.#rows.isChanged(key)) this.check(key, tuple, 0);
      });
    } else if (this.#compareFrom !== undefined)
      this.#compareFrom = this.#compare(this.#compareFrom, ENTRIES_PER_ROW * rows + 1);
    return this.share < 1;
  }

  /** Judges the current version of the row with the primary key `key`. */
  check(key: Uint8Array, tuple: Uint8Array, at: number): void {
    const { keys, prefix, unfilled } = this.#index;
    if (this.#fault !== undefined || keys.excludes(tuple, at)) return;
    const own = joinKeys(prefix, keys.ofTuple(tuple, at));
    const { name, unique } = this.definition;
    const [length, most] = [own.length + key.length, this.#rows.context.keyBytesMax];
    if (length > most) this.#fault = keyTooLong(`${this.space.name}.${name}`, length, most);
    else if (unique && unfilled === undefined && !keys.hasNil(tuple, at) && this.#find(own, key))
      this.#fault = duplicateKey(this.space.name, name, nameRow(this.space, tuple, at));
  }

  requirePossible(): void {
    if (this.#fault !== undefined) throw this.#fault;
  }

  /** Ends the build, and makes its index the one that lookups and the WAL row of `definition` find. */
  attach(definition: IndexDefinition): void {
    this.#isOver = true;
    this.#index.definition = definition;
  }

  giveUp(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#rows.context.stored.discard(this.#rows.stored, this.#index);
    this.#rows.context.needsFlush();
  }

  /** Compares up to `most` entries with their neighbours, and returns where to continue. */
  #compare(from: Uint8Array, most: number): Uint8Array | undefined {
    const { context, stored } = this.#rows;
    const seen = { count: 0, last: undefined as Uint8Array | undefined, isRepeated: false };
    context.stored.store.walk({ from, to: behindAll(this.#index.prefix) }, (entry, key) => {
      const own = entry.subarray(0, entry.length - key.length);
      seen.isRepeated = seen.last !== undefined && compareKeys(seen.last, own) === 0;
      seen.last = new Uint8Array(own);
      return !seen.isRepeated && ++seen.count < most;
    });
    this.#compared += seen.count;
    if (seen.last === undefined || this.#fault !== undefined) return undefined;
    if (!seen.isRepeated) return seen.count < most ? undefined : seen.last;
    const key = this.#find(seen.last);
    const tuple = key && context.stored.tupleOf(stored, key);
    if (key !== undefined && tuple !== undefined) this.check(key, tuple, 0);
    return behindAll(seen.last);
  }

  /** Returns the primary key of an unchanged row, other than `except`, whose entry starts with `own`. */
  #find(own: Uint8Array, except?: Uint8Array): Uint8Array | undefined {
    let found: Uint8Array | undefined;
    this.#rows.context.stored.store.walk({ from: own, to: behindAll(own) }, (_entry, key) => {
      const isOther = except === undefined || compareKeys(key, except) !== 0;
      if (isOther && !this.#rows.isChanged(key)) found = key;
      return found === undefined;
    });
    return found;
  }
}

export function keyTooLong(index: string, length: number, most: number): ClusterError {
  return new ClusterError('TUPLE_INVALID', {
    field: index,
    message:
      `A key of "${index}" would have ${length} bytes; the "disk" engine ` +
      `allows at most ${most}, including the primary key.`,
  });
}
