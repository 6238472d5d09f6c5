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
  bindRange,
  type FilteredRange,
  fixedPrefix,
  isDownward,
  isSamePlace,
  narrowRange,
  rangeFilters,
} from './narrow-range.ts';
import { type Compared, PlanCache } from './plan-cache.ts';

export interface IndexRange extends FilteredRange {
  readonly index: IndexDefinition;
}

type Key = readonly Value[];

/** The `in` by which a range is split. */
interface Split {
  readonly list: RowFilter;
  /** The values that equalities give the leading parts of the index. */
  readonly prefix: Key;
  /** The part of the index at which the keys of the list begin. */
  readonly offset: number;
}

/** Whether an `in` compares the first part of the index that equalities leave open. The range may have parameters. */
export function isSplit(range: IndexRange): boolean {
  return splitOf(range) !== undefined;
}

export class SplitRange {
  /** The index keys to look up, in the order of the scan. */
  readonly keys: readonly Key[];
  readonly #index: IndexDefinition;
  readonly #isDownward: boolean;
  /** The other filters may narrow the range of each key. That is planned once, with the key as the parameter. */
  readonly #narrowed = new PlanCache<FilteredRange>();
  readonly #narrow: (parameters: readonly Key[]) => FilteredRange;

  /** Returns undefined unless `isSplit`. */
  static of(range: IndexRange): SplitRange | undefined {
    const split = splitOf(range);
    return split && new SplitRange(range, split);
  }

  private constructor(range: IndexRange, split: Split) {
    const { index, iterator, filters } = range;
    const keys = keysOf(index, split);
    this.#index = index;
    this.#isDownward = isDownward(iterator);
    const others = [...rangeFilters(index, range), ...filters.filter((one) => one !== split.list)];
    const equal = this.#isDownward && index.type !== 'hash' ? 'REQ' : 'EQ';
    this.#narrow = ([key = []]) => narrowRange(index, { iterator: equal, key, filters: others });
    this.keys = this.#isDownward ? keys.toReversed() : keys;
  }

  /** Returns the range of one of `keys`. Ranges share their `filters` unless those contain the key. */
  rangeOf(at: number): FilteredRange {
    const given: readonly Compared[] = [{ operator: '=', values: this.keys[at] as Key }];
    return bindRange(this.#narrowed.get([], given, this.#narrow), given);
  }

  /** Returns the first of `keys` that may have rows after the position. */
  firstAfter(position: Uint8Array | undefined): number {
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

function splitOf(range: IndexRange): Split | undefined {
  const lists = range.filters.filter(isList);
  if (lists.length === 0) return undefined;
  const empty = lists.find(({ values }) => values.length === 0);
  if (empty !== undefined) return { list: empty, prefix: [], offset: 0 };
  const { index } = range;
  const isHash = index.type === 'hash';
  if (isHash && range.key.length > 0) return undefined;
  const prefix = isHash ? [] : fixedPrefix(index, range);
  for (const list of lists) {
    const offset = offsetOf(index, list);
    const continuesPrefix =
      offset >= 0 && offset <= prefix.length && offset + list.parts.length > prefix.length;
    const isPartial = isHash && keysIn(list).some(({ length }) => length < index.parts.length);
    if (continuesPrefix && !isPartial) return { list, prefix, offset };
  }
  return undefined;
}

function offsetOf(index: IndexDefinition, { parts }: RowFilter): number {
  return index.parts.findIndex((_, from) =>
    parts.every((part, at) => {
      const own = index.parts[from + at];
      return isSamePlace(own, part) && own?.type === part.type;
    }),
  );
}

/** Joins the prefix with each key of the list that a row of the range can have. */
function keysOf(index: IndexDefinition, { list, prefix, offset }: Split): readonly Key[] {
  const shared = prefix.slice(offset);
  const isAllowed = (value: Value, at: number): boolean =>
    value !== null || index.parts[at]?.isNullable === true;
  const keys: Key[] = [];
  for (const listed of keysIn(list)) {
    if (compareKeyValues(list.parts, listed, shared) !== 0) continue;
    const key = prefix.slice();
    for (let at = shared.length; at < listed.length; at++) key.push(listed[at] as Value);
    if (key.every(isAllowed)) keys.push(key);
  }
  return keys;
}
