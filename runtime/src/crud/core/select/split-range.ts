/**
 * Splits the range of a scan into one range for each key of an `in`, so that the rows between those keys are not read.
 * The ranges follow each other in the direction of the scan, so the rows keep the order of the index.
 */
import type { Value } from '../../../net/core/values/values.ts';
import { MISSING } from '../../../storage/core/memory/tuples/raw-values.ts';
import { isMultikeyPart } from '../../../storage/core/spaces/index-paths.ts';
import type { IndexDefinition } from '../../../storage/core/spaces/space-definition.ts';
import { keysIn, type RowFilter } from '../filters/row-filters.ts';
import { compareKeyValues, firstNotBefore, itemsOf, rowComparison } from './compare-rows.ts';
import {
  type FilteredRange,
  fixedPrefix,
  isDownward,
  isSamePlace,
  narrowRange,
  rangeFilters,
} from './narrow-range.ts';

export interface IndexRange extends FilteredRange {
  readonly index: IndexDefinition;
}

export interface ResumedRange extends FilteredRange {
  readonly after: Uint8Array | undefined;
}

type Key = readonly Value[];

export class SplitRange {
  /** The index keys to look up, in the order of the scan. */
  readonly keys: readonly Key[];
  readonly #index: IndexDefinition;
  readonly #isDownward: boolean;
  readonly #filters: readonly RowFilter[];

  /** Returns undefined if no `in` compares the first part of the index that equalities leave open. */
  static of(range: IndexRange): SplitRange | undefined {
    const lists = range.filters.filter(isList);
    if (lists.length === 0) return undefined;
    const empty = lists.find(({ values }) => values.length === 0);
    if (empty !== undefined) return new SplitRange(range, empty, []);
    const { index } = range;
    if (index.type === 'hash' && range.key.length > 0) return undefined;
    const prefix = index.type === 'hash' ? [] : fixedPrefix(index, range);
    for (const list of lists) {
      const keys = keysOf(index, prefix, list);
      if (keys !== undefined) return new SplitRange(range, list, keys);
    }
    return undefined;
  }

  private constructor(range: IndexRange, list: RowFilter, keys: readonly Key[]) {
    const { index, iterator, filters } = range;
    this.#index = index;
    this.#isDownward = isDownward(iterator);
    this.#filters = [...rangeFilters(index, range), ...filters.filter((one) => one !== list)];
    this.keys = this.#isDownward ? keys.toReversed() : keys;
  }

  /** Returns the ranges that may have rows after the given position. */
  *after(position: Uint8Array | undefined): Generator<ResumedRange, void> {
    const index = this.#index;
    const isHash = index.type === 'hash';
    const iterator = this.#isDownward && !isHash ? 'REQ' : 'EQ';
    const after = isHash ? undefined : position;
    for (let at = this.#firstAfter(position); at < this.keys.length; at++) {
      const key = this.keys[at] as Key;
      yield { ...narrowRange(index, { iterator, key, filters: this.#filters }), after };
    }
  }

  #firstAfter(position: Uint8Array | undefined): number {
    if (position === undefined) return 0;
    const { parts, type } = this.#index;
    const array = parts.find(isMultikeyPart);
    const [itemAt = MISSING] = array === undefined ? [] : itemsOf(array, position, 0);
    return firstNotBefore(this.keys.length, (at) => {
      const side = rowComparison(parts, this.keys[at] as Key)(position, 0, itemAt);
      // A key of a hash index has one row, so a position at that key has passed it.
      return side === 0 ? type === 'hash' : side > 0 !== this.#isDownward;
    });
  }
}

function isList({ operator, group }: RowFilter): boolean {
  return operator === 'in' && group === undefined;
}

/** Joins the prefix with each key of the list. Returns undefined if the list does not continue the prefix. */
function keysOf(index: IndexDefinition, prefix: Key, list: RowFilter): readonly Key[] | undefined {
  const { parts } = list;
  const offset = index.parts.findIndex((_, from) =>
    parts.every((part, at) => {
      const own = index.parts[from + at];
      return isSamePlace(own, part) && own?.type === part.type;
    }),
  );
  if (offset < 0 || offset > prefix.length || offset + parts.length <= prefix.length)
    return undefined;
  const keys = keysIn(list);
  if (index.type === 'hash' && keys.some(({ length }) => length < index.parts.length))
    return undefined;
  const shared = prefix.slice(offset);
  return keys
    .filter((key) => shared.length === 0 || compareKeyValues(parts, key, shared) === 0)
    .map((key) => [...prefix, ...key.slice(shared.length)])
    .filter((key) => key.every((value, at) => value !== null || index.parts[at]?.isNullable));
}
