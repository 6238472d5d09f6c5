/** Turns comparisons into the key ranges of an index that leave no filter over. Values may be parameters. */
import { plainValue } from '../../../net/core/msgpack/decode-exact.ts';
import { compareValues, type Value } from '../../../net/core/values/values.ts';
import type { Operator } from '../../../storage/core/conditions.ts';
import type { KeyRange } from '../../../storage/core/engine.ts';
import { kindOf } from '../../../storage/core/memory/tuples/kind-of.ts';
import { kinds } from '../../../storage/core/memory/tuples/raw-values.ts';
import type { IndexPart } from '../../../storage/core/spaces/space-definition.ts';
import type { RowFilter } from '../filters/row-filters.ts';
import { isSamePlace, iteratorOf } from './narrow-range.ts';
import { about, isSameValue } from './plan-cache.ts';

/** An equality on one part, or a bound on one or more. */
export interface Comparison extends RowFilter {
  readonly operator: Operator;
}

/** A comparison, unless it accepts every entry of the index, or no entry. */
type Restated = Comparison | 'all' | 'none';

/** No entry comes before nil. */
const NO_ENTRIES: readonly KeyRange[] = [{ iterator: 'LT', key: [null] }];

/**
 * Returns ranges whose common entries are those that pass the filters, in an index with this order. Returns undefined
 * if those entries need not be consecutive.
 */
export function rangesIn(
  order: readonly IndexPart[],
  given: readonly Comparison[],
): readonly KeyRange[] | undefined {
  const restated = given.map((filter) => restate(order, filter));
  if (restated.includes('none')) return NO_ENTRIES;
  const filters = restated.filter((filter) => typeof filter !== 'string');
  const prefix = equalPrefix(order, filters);
  const ranges: KeyRange[] = [];
  const bounds: Operator[] = [];
  for (const { operator, parts, values } of filters) {
    const at = order.findIndex((_, from) =>
      values.every((_value, n) => isAlike(order[from + n], parts[n])),
    );
    if (at < 0 || at > prefix.length) return undefined;
    if (operator === '=' && isSameValue(prefix[at] as Value, values[0] as Value)) continue;
    if (at === prefix.length) bounds.push(operator);
    ranges.push({ iterator: iteratorOf[operator], key: [...prefix.slice(0, at), ...values] });
  }
  return [...ranges, ...rangeOfPrefix(prefix, bounds)];
}

function equalPrefix(
  order: readonly IndexPart[],
  filters: readonly Comparison[],
): readonly Value[] {
  const prefix: Value[] = [];
  for (const part of order) {
    const equal = filters.find((one) => one.operator === '=' && isAlike(part, one.parts[0]));
    if (equal === undefined) break;
    prefix.push(equal.values[0] as Value);
  }
  return prefix;
}

/** A bound on the part after the prefix makes the search for that end of the prefix needless. */
function rangeOfPrefix(key: readonly Value[], bounds: readonly Operator[]): readonly KeyRange[] {
  const hasLower = bounds.some((operator) => operator.startsWith('>'));
  const hasUpper = bounds.some((operator) => operator.startsWith('<'));
  if (key.length === 0 || (hasLower && hasUpper)) return [];
  return [{ iterator: hasLower ? 'LE' : hasUpper ? 'GE' : 'EQ', key }];
}

/** Whether a filter's part reads the same value as an index part, and compares it in the same way. */
function isAlike(part: IndexPart | undefined, compared: IndexPart | undefined): boolean {
  if (part === undefined || compared === undefined || !isSamePlace(part, compared)) return false;
  if (part.type === compared.type) return true;
  return part.path === undefined && compared.type !== 'any' && kindOf(part) === kindOf(compared);
}

/** Restates a filter whose value is no key of the index, such as `> -1` for an unsigned part. */
function restate(order: readonly IndexPart[], filter: Comparison): Restated {
  const { operator, parts, values } = filter;
  if (values.length !== 1) return filter;
  const compared = parts[0] as IndexPart;
  const part = order.find((each) => isSamePlace(each, compared));
  if (part === undefined) return filter;
  if (values[0] === null) return operator === '>' && part.excludeNull === true ? 'all' : filter;
  const isWider = compared.type === 'number' && kindOf(part) === kinds.integer;
  return isWider ? onIntegers(part, filter) : filter;
}

function onIntegers(part: IndexPart, filter: Comparison): Restated {
  const { operator, values } = filter;
  const least = part.type === 'unsigned' ? 0n : -(2n ** 63n);
  const place = about(values[0] as Value, least, placeAmong);
  const isUpper = operator.startsWith('<');
  if (operator === '=') return place === 'whole' ? filter : 'none';
  if (place === 'above') return isUpper ? 'all' : 'none';
  if (place !== 'below') return filter;
  // Only nil comes before the least integer.
  return { ...filter, operator: isUpper ? '<=' : '>', parts: [part], values: [null] };
}

/** Places a number among the integers from `least` up to the greatest that can be stored. */
function placeAmong(given: Value, least: Value): 'below' | 'above' | 'fraction' | 'whole' {
  const value = plainValue(given);
  if (compareValues(value, least) < 0) return 'below';
  if (compareValues(value, 2n ** 64n - 1n) > 0) return 'above';
  return typeof value === 'number' && !Number.isInteger(value) ? 'fraction' : 'whole';
}
