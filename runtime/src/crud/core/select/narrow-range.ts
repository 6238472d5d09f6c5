/**
 * Narrows the index range of a scan by its filters, without changing which rows match or their order.
 *
 * Equalities on the leading parts of the index form a key prefix, and a bound on the next part extends it. With an
 * index on (customer, number), `customer = "a"` and `10 < number < 20` start after ["a", 10] and end at ["a", 20].
 *
 * The result is an ordinary key with ordinary filters, which storages of every release can run. Values may be
 * parameters (see `plan-cache.ts`), so only `about` and `isSameValue` compare them.
 */
import { plainValue } from '../../../net/core/msgpack/decode-exact.ts';
import { compareValues, type Value } from '../../../net/core/values/values.ts';
import type { Operator } from '../../../storage/core/conditions.ts';
import type { IteratorType } from '../../../storage/core/engine.ts';
import type { IndexDefinition, IndexPart } from '../../../storage/core/spaces/space-definition.ts';
import type { RowFilter } from '../filters/row-filters.ts';
import { about, bindFilters, bindKey, type Compared, isSameValue } from './plan-cache.ts';

export interface FilteredRange {
  readonly iterator: IteratorType;
  readonly key: readonly Value[];
  readonly filters: readonly RowFilter[];
}

/** A comparison that holds for every index entry that the scan returns, so that it can start or end the scan. */
interface Bound extends RowFilter {
  readonly operator: Operator;
}

type Direction = 'up' | 'down';

export const iteratorOf: Readonly<Record<Operator, IteratorType>> = {
  '=': 'EQ',
  '>': 'GT',
  '>=': 'GE',
  '<': 'LT',
  '<=': 'LE',
};

const operatorOf: Readonly<Record<IteratorType, Operator>> = {
  EQ: '=',
  REQ: '=',
  GT: '>',
  GE: '>=',
  ALL: '>=',
  LT: '<',
  LE: '<=',
};

export function isDownward(iterator: IteratorType): boolean {
  return iterator === 'LE' || iterator === 'LT' || iterator === 'REQ';
}

export function narrowRange(index: IndexDefinition, range: FilteredRange): FilteredRange {
  const { iterator, filters } = range;
  if (index.type === 'hash' || filters.length === 0) return range;
  const along = isDownward(iterator) ? 'down' : 'up';
  const given = [...rangeFilters(index, range), ...filters.filter(isBound)];
  const prefix = equalPrefix(index, given);
  const all = prefix.length === 0 ? [] : [onIndex(index, '=', prefix, along)];
  for (const filter of given) {
    if (!isImplied(index, prefix, filter)) all.push(withPrefix(index, prefix, filter, along));
  }
  const start = tightestStart(index, all, along);
  if (start === undefined) return range;
  const isReverseEquality = start.operator === '=' && along === 'down';
  return {
    iterator: isReverseEquality ? 'REQ' : iteratorOf[start.operator],
    key: start.values,
    filters: [
      ...all.filter((filter) => filter !== start),
      ...filters.filter((filter) => !isBound(filter)),
    ],
  };
}

/** Replaces the parameters of a planned range with the values of one call. */
export function bindRange(range: FilteredRange, given: readonly Compared[]): FilteredRange {
  const { iterator, key, filters } = range;
  return { iterator, key: bindKey(key, given), filters: bindFilters(filters, given) };
}

/** Returns the iterator and key of a range as a filter, or nothing if the range is the whole index. */
export function rangeFilters(
  index: IndexDefinition,
  { iterator, key }: Pick<FilteredRange, 'iterator' | 'key'>,
): readonly Bound[] {
  const along = isDownward(iterator) ? 'down' : 'up';
  return key.length === 0 ? [] : [onIndex(index, operatorOf[iterator], key, along)];
}

/** Returns the values of the index's leading parts that all matching rows share. */
export function fixedPrefix(index: IndexDefinition, range: FilteredRange): readonly Value[] {
  return equalPrefix(index, [...rangeFilters(index, range), ...range.filters.filter(isBound)]);
}

/** Whether two parts read the same value of a row, and order it alike. */
export function isSamePlace(a: IndexPart | undefined, b: IndexPart): boolean {
  return a?.field === b.field && a.path === b.path && a.collation === b.collation;
}

function isBound(filter: RowFilter): filter is Bound {
  return filter.operator !== 'in' && filter.operator !== '!=' && filter.group === undefined;
}

function onIndex(
  index: IndexDefinition,
  operator: Operator,
  values: readonly Value[],
  along: Direction,
): Bound {
  return { operator, parts: index.parts.slice(0, values.length), values, along };
}

/** Whether `value` is a valid key of `part`, and a filter compares it exactly as the index does. */
function fits(
  part: IndexPart | undefined,
  compared: IndexPart | undefined,
  value: Value | undefined,
): boolean {
  if (part === undefined || compared === undefined) return false;
  return (
    isSamePlace(part, compared) &&
    part.type === compared.type &&
    (part.isNullable || value !== null)
  );
}

/** Whether the filter compares consecutive parts of the index, from the part at `offset`. */
function isOnParts(index: IndexDefinition, offset: number, { parts, values }: RowFilter): boolean {
  return values.every((value, at) => fits(index.parts[offset + at], parts[at], value));
}

function equalPrefix(index: IndexDefinition, filters: readonly RowFilter[]): readonly Value[] {
  const prefix: Value[] = [];
  for (const part of index.parts) {
    const value = equalValue(part, filters);
    if (value === undefined) break;
    prefix.push(value);
  }
  return prefix;
}

/** Returns the value that an equality among the filters gives the part. */
export function equalValue(part: IndexPart, filters: readonly RowFilter[]): Value | undefined {
  for (const { operator, parts, values } of filters) {
    if (operator !== '=') continue;
    const found = values.find((value, at) => fits(part, parts[at], value));
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Whether every row with the prefix passes the filter. */
function isImplied(index: IndexDefinition, prefix: readonly Value[], filter: RowFilter): boolean {
  const { operator, parts, values } = filter;
  if (operator === '<' || operator === '>') return false;
  return values.every((value, at) =>
    prefix.some(
      (own, part) => fits(index.parts[part], parts[at], value) && isSameValue(own, value),
    ),
  );
}

/** Rewrites a bound on later parts of the index as a bound on its leading parts, which can start or end a scan. */
function withPrefix(
  index: IndexDefinition,
  prefix: readonly Value[],
  filter: Bound,
  along: Direction,
): Bound {
  if (filter.operator === '=') return filter;
  for (let offset = 1; offset <= prefix.length; offset++) {
    if (isOnParts(index, offset, filter))
      return onIndex(index, filter.operator, [...prefix.slice(0, offset), ...filter.values], along);
  }
  return filter;
}

/** Returns the filter that lets the scan start furthest along. The others remain filters, so any choice is correct. */
function tightestStart(
  index: IndexDefinition,
  filters: readonly Bound[],
  along: Direction,
): Bound | undefined {
  const ending = along === 'up' ? '<' : '>';
  let best: Bound | undefined;
  for (const filter of filters) {
    if (filter.operator.startsWith(ending) || !isOnParts(index, 0, filter)) continue;
    if (best === undefined || startsLater(filter, best, along)) best = filter;
  }
  return best;
}

function startsLater(a: RowFilter, b: RowFilter, along: Direction): boolean {
  const shared = Math.min(a.values.length, b.values.length);
  for (let at = 0; at < shared; at++) {
    const side = sideOf(a.values[at] ?? null, b.values[at] ?? null, a.parts[at]?.collation);
    if (side !== 0) return side > 0 === (along === 'up');
  }
  // A strict bound skips every key that begins with its values, and an inclusive bound skips none of them.
  if (a.values.length < b.values.length) return isStrict(a);
  return !isStrict(b) && (a.values.length > b.values.length || isStrict(a));
}

function sideOf(a: Value, b: Value, collation: IndexPart['collation']): number {
  if (a === b) return 0;
  return about(a, b, (left, right) =>
    Math.sign(compareValues(plainValue(left), plainValue(right), collation)),
  );
}

function isStrict({ operator }: RowFilter): boolean {
  return operator === '<' || operator === '>';
}
