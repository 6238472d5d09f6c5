/** Describes the rows of a range by filters alone, so that they can be looked for in another index. */
import type { IndexDefinition, IndexPart } from '../../../storage/core/spaces/space-definition.ts';
import { keysIn, notNil, type RowFilter } from '../filters/row-filters.ts';
import { fixedPrefix, isSamePlace, rangeFilters } from './narrow-range.ts';
import { isSameValue } from './plan-cache.ts';
import type { IndexRange } from './split-range.ts';

/** Returns filters that match exactly the rows of the range, in a scan of any index. The range must not be multikey. */
export function filtersOfRange(range: IndexRange): readonly RowFilter[] {
  const { index } = range;
  const prefix = fixedPrefix(index, range);
  const indexed = index.parts.filter(({ excludeNull }) => excludeNull).map(notNil);
  return [...rangeFilters(index, range), ...range.filters, ...indexed].map((filter) => {
    const { operator, parts, values } = filter;
    // A bound repeats the prefix of its index, which another index need not share.
    const isRepeated = (at: number): boolean =>
      at < prefix.length &&
      isSamePlace(index.parts[at], parts[at] as IndexPart) &&
      isSameValue(values[at] ?? null, prefix[at] ?? null);
    let from = 0;
    if (/^[<>]/.test(operator)) while (from < values.length - 1 && isRepeated(from)) from++;
    return { ...filter, parts: parts.slice(from), values: values.slice(from), along: null };
  });
}

/** Whether the filters reject every row that the index leaves out because of `excludeNull`. */
export function hasAllRows({ parts }: IndexDefinition, filters: readonly RowFilter[]): boolean {
  return parts.every((part) => part.excludeNull !== true || rejectsNil(part, filters));
}

function rejectsNil(part: IndexPart, filters: readonly RowFilter[]): boolean {
  return filters.filter(isOnEntry).some((filter) => {
    const { operator, parts, values } = filter;
    const at = parts.findIndex((own) => isSamePlace(own, part));
    if (operator === '=' || operator === 'in')
      return at >= 0 && keysIn(filter).every((key) => (key[at] ?? null) !== null);
    // Nil sorts before every other value.
    if (at !== 0 || !operator.startsWith('>')) return false;
    return values[0] !== null || (operator === '>' && values.length === 1);
  });
}

export function isOnEntry({ group }: RowFilter): boolean {
  return group === undefined;
}
