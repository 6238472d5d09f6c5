/** Evaluates conditions on rows in their stored MessagePack form. */
import type { Value } from '../../../net/core/values/values.ts';
import type { ConditionOperator } from '../../../storage/core/conditions.ts';
import { MISSING } from '../../../storage/core/memory/tuples/raw-values.ts';
import { isMultikeyPart } from '../../../storage/core/spaces/index-paths.ts';
import type { IndexPart } from '../../../storage/core/spaces/space-definition.ts';
import {
  firstNotBefore,
  itemsOf,
  type RowComparison,
  rowComparison,
} from '../select/compare-rows.ts';
import { judgeWithMissingValues, missingValueIn } from './missing-filters.ts';
import { judgeReadingTexts } from './text-filters.ts';

export interface RowFilter {
  readonly operator: ConditionOperator;
  /** The fields that the filter compares, one for each value of a key. */
  readonly parts: readonly IndexPart[];
  /** One key. For `in`, a list of keys, as `distinctKeys` returns them. */
  readonly values: readonly Value[];
  /**
   * The direction of the scan, if the scan is ordered by this filter's fields, and otherwise null. Knowing it lets the
   * filter end the scan early. For example, in a scan that goes up by age, `age < 30` ends it at the first age of 30.
   */
  readonly along: 'up' | 'down' | null;
  /**
   * Filters with the same group go through an array with `[*]`, and one item must pass them all. With `!=`, every item
   * must. A filter with `[*]` and no group applies to the item at which the scan of a multikey index stands.
   */
  readonly group?: number | undefined;
}

export const judgement = { taken: 0, leftOut: 1, isOver: 2 } as const;
export type Judgement = (typeof judgement)[keyof typeof judgement];

/**
 * Evaluates the row at the offset `at`. `isOver` means that no later row of the scan can match either. In a multikey
 * index, `itemAt` is the offset of the scanned entry's array item.
 */
export type RowJudge = (bytes: Uint8Array, at: number, itemAt?: number) => Judgement;

export function rowJudge(filters: readonly RowFilter[]): RowJudge {
  return filters.some(missingValueIn)
    ? judgeWithMissingValues(filters, storedJudge)
    : storedJudge(filters);
}

function storedJudge(filters: readonly RowFilter[]): RowJudge {
  // The first filter that rejects a row decides what happens next. So filters that can end the scan run first.
  // Otherwise another filter could merely skip a row that is past the end, and the scan would go on needlessly.
  const judges: RowJudge[] = [];
  for (const filter of filters)
    if (filter.along !== null && !isGrouped(filter)) judges.push(judgeOf(filter));
  for (const filter of filters)
    if (filter.along === null && !isGrouped(filter)) judges.push(judgeOf(filter));
  if (judges.length === filters.length) return allOf(judges);
  const groups = Map.groupBy(filters.filter(isGrouped), ({ group }) => group);
  return allOf([...judges, ...Array.from(groups.values(), groupJudge)]);
}

export function keysIn({ operator, values }: Pick<RowFilter, 'operator' | 'values'>): Keys {
  return operator === 'in' ? (values as Keys) : [values];
}

type Keys = readonly (readonly Value[])[];

export function notNil(part: IndexPart): RowFilter {
  return { operator: '>', parts: [part], values: [null], along: null };
}

function isGrouped({ group }: RowFilter): boolean {
  return group !== undefined;
}

function allOf(judges: readonly RowJudge[]): RowJudge {
  if (judges.length === 1) return judges[0] as RowJudge;
  return (bytes, at, itemAt) => {
    for (const judge of judges) {
      const judged = judge(bytes, at, itemAt);
      if (judged !== judgement.taken) return judged;
    }
    return judgement.taken;
  };
}

function groupJudge(filters: readonly RowFilter[]): RowJudge {
  const judge = allOf(filters.map(judgeOf));
  const array = filters.flatMap(({ parts }) => parts).find(isMultikeyPart) as IndexPart;
  const isForAll = filters[0]?.operator === '!=';
  return (bytes, at) => {
    const passes = (itemAt: number): boolean => judge(bytes, at, itemAt) === judgement.taken;
    const items = itemsOf(array, bytes, at);
    return (isForAll ? items.every(passes) : items.some(passes))
      ? judgement.taken
      : judgement.leftOut;
  };
}

type Sides = readonly [boolean, boolean, boolean];

/** For each operator, whether it accepts a row that is less than, equal to or greater than the filter's values. */
const admitted: Readonly<Record<Exclude<ConditionOperator, 'in'>, Sides>> = {
  '=': [false, true, false],
  '!=': [true, false, true],
  '>': [false, false, true],
  '>=': [false, true, true],
  '<': [true, false, false],
  '<=': [true, true, false],
};

function judgeOf(filter: RowFilter): RowJudge {
  return judgeReadingTexts(filter, exactJudge);
}

function exactJudge(filter: RowFilter): RowJudge {
  const { operator, parts, values, along } = filter;
  if (operator === 'in') return listJudge(parts, keysIn(filter));
  const compare = rowComparison(parts, values);
  const sides = admitted[operator];
  const ifLess = judgementOf(sides, -1, along);
  const ifEqual = judgementOf(sides, 0, along);
  const ifGreater = judgementOf(sides, 1, along);
  return (bytes, at, itemAt = MISSING) => {
    const side = compare(bytes, at, itemAt);
    return side === 0 ? ifEqual : side < 0 ? ifLess : ifGreater;
  };
}

/** A binary search visits few of the keys, so each is encoded only when it is first needed. */
function listJudge(parts: readonly IndexPart[], keys: Keys): RowJudge {
  const compares: (RowComparison | undefined)[] = [];
  return (bytes, at, itemAt = MISSING) => {
    const sideOf = (key: number): number => {
      compares[key] ??= rowComparison(parts, keys[key] ?? []);
      return compares[key](bytes, at, itemAt);
    };
    const found = firstNotBefore(keys.length, (key) => sideOf(key) > 0);
    return found < keys.length && sideOf(found) === 0 ? judgement.taken : judgement.leftOut;
  };
}

/** Judges a row on one side of the filter's values. The scan is over if the operator accepts no side further along. */
function judgementOf(sides: Sides, side: number, along: RowFilter['along']): Judgement {
  if (sides[side + 1] === true) return judgement.taken;
  if (along === null) return judgement.leftOut;
  const step = along === 'up' ? 1 : -1;
  for (let later = side + step; Math.abs(later) <= 1; later += step)
    if (sides[later + 1] === true) return judgement.leftOut;
  return judgement.isOver;
}
