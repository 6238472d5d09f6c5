/** Compares the desired definition (shape) of a space with the stored one. Fields, indexes and totals are matched by name. */

import { BUCKET_ID } from '../../../storage/core/buckets/sharding-metadata.ts';
import { admitsFormat, mayBeMissing } from '../../../storage/core/spaces/altered-format.ts';
import type { FieldFormat } from '../../../storage/core/spaces/field-types.ts';
import { valueOfNil } from '../../../storage/core/spaces/missing-values.ts';
import { showValue } from '../../../storage/core/spaces/show-value.ts';
import {
  groupFieldOf,
  keepsGroups,
  showGroups,
} from '../../../storage/core/spaces/total-definition.ts';
import type { IndexShape, SpaceShape, TotalShape } from './space-shape.ts';

/** A migration step that removes something which is derived from the rows. */
export type Drop = readonly [step: 'dropIndex' | 'dropTotal', name: string];

export interface ShapeDifference {
  readonly what: string;
  readonly stored: string;
  readonly wanted: string;
  /** The secondary indexes and totals that a migration can drop to resolve this. If absent, the space must be rebuilt. */
  readonly drops?: readonly Drop[];
  /** True if no migration step can resolve the difference. */
  readonly isFinal?: true;
  /** For a stored field that is not wanted: that field, and all wanted fields that are not stored. */
  readonly removal?: { readonly field: FieldFormat; readonly newFields: readonly FieldFormat[] };
  /** True for a wanted field that is not stored. */
  readonly isNewField?: true;
}

export interface ShapeComparison {
  /** New or wider fields as they will be stored, which can be applied online. */
  readonly fields: readonly FieldFormat[];
  /** New indexes and totals, which can be built online. */
  readonly indexes: readonly IndexShape[];
  readonly totals: readonly TotalShape[];
  /**
   * What the stored space has beyond the desired definition: extra indexes and totals, wider fields, and extra fields that rows
   * may omit. Code that uses the desired definition can still write its rows to such a space.
   */
  readonly surplus: readonly ShapeDifference[];
  readonly conflicts: readonly ShapeDifference[];
  /** Whether the definitions have different fields at a position. Only copies on two replica sets must agree on that. */
  readonly isReordered: boolean;
}

interface Found {
  readonly fields: FieldFormat[];
  readonly indexes: IndexShape[];
  readonly totals: TotalShape[];
  readonly surplus: ShapeDifference[];
  readonly conflicts: ShapeDifference[];
}

const ABSENT = 'absent';

export function compareShapes(stored: SpaceShape, wanted: SpaceShape): ShapeComparison {
  const found: Found = {
    fields: [],
    indexes: [],
    totals: [],
    surplus: [],
    conflicts: optionConflicts(stored, wanted),
  };
  for (const name of namesIn(stored.format, wanted.format))
    compareField(stored, wanted, name, found);
  const [storedSecondary, wantedSecondary] = [stored.indexes.slice(1), wanted.indexes.slice(1)];
  for (const name of namesIn(storedSecondary, wantedSecondary))
    compareIndex(name, named(storedSecondary, name), named(wantedSecondary, name), found);
  for (const name of new Set([...totalsIn(stored), ...totalsIn(wanted)].map((each) => each.name)))
    compareTotal(name, named(totalsIn(stored), name), named(totalsIn(wanted), name), found);
  const isReordered = stored.format.some(
    ({ name }, at) => name !== (wanted.format[at]?.name ?? name),
  );
  return { ...found, isReordered };
}

export function hasAdditions({ fields, indexes, totals }: ShapeComparison): boolean {
  return fields.length + indexes.length + totals.length > 0;
}

export function totalsIn({ totals = [] }: SpaceShape): readonly TotalShape[] {
  return totals;
}

function optionConflicts(stored: SpaceShape, wanted: SpaceShape): ShapeDifference[] {
  const compare = (what: string, show: (shape: SpaceShape) => string): ShapeDifference[] =>
    show(stored) === show(wanted) ? [] : [{ what, stored: show(stored), wanted: show(wanted) }];
  const sharding = compare('the sharding key', ({ shardingKey, isReference }) => {
    if (shardingKey) return `(${shardingKey.join(', ')})`;
    return isReference ? 'everywhere' : 'none';
  });
  const func = compare(
    'the sharding function',
    ({ shardingFunction = 'none' }) => shardingFunction,
  );
  return [
    ...(sharding.length > 0 ? sharding : func).map((each) => ({ ...each, isFinal: true as const })),
    ...compare('the primary key', ({ indexes: [primary] }) =>
      primary ? `${showIndex(primary)} named "${primary.name}"` : ABSENT,
    ),
    ...compare('engine', ({ engine }) => engine),
    ...compare('ack', ({ ack = 'not set' }) => ack),
    ...compare('isSync', ({ isSync }) => String(isSync)),
  ];
}

/**
 * Returns a wanted field as it can be stored without a copy. One that is not nullable keeps the missing value that it is
 * stored with, or gets its constant default as such if it is new. An index would order its rows as nil, so an indexed
 * field cannot have a missing value.
 */
function asStored(
  shape: SpaceShape,
  name: string,
  stored: FieldFormat | undefined,
): FieldFormat | undefined {
  const field = named(shape.format, name);
  if (field === undefined || mayBeMissing(field) || indexesOn(shape, name).length > 0) return field;
  const { defaults = {} } = shape;
  const fresh = Object.hasOwn(defaults, name) ? defaults[name] : undefined;
  const missingValue = stored === undefined ? fresh : stored.missingValue;
  return missingValue === undefined ? field : { ...field, isNullable: true, missingValue };
}

function indexesOn({ indexes }: SpaceShape, name: string): readonly IndexShape[] {
  return indexes.filter(({ parts }) => parts.some(({ field }) => field === name));
}

function totalsOn(shape: SpaceShape, name: string): readonly TotalShape[] {
  return totalsIn(shape).filter(
    ({ by, sum }) => sum.includes(name) || by.map(groupFieldOf).includes(name),
  );
}

function fieldDifference(space: SpaceShape, shape: SpaceShape, name: string): ShapeDifference {
  const stored = named(space.format, name);
  const wanted = asStored(shape, name, stored);
  const shown = { what: `field "${name}"`, stored: showField(stored), wanted: showField(wanted) };
  if (stored === undefined) return { ...shown, isNewField: true };
  if (wanted === undefined) {
    const newFields = shape.format.filter((field) => !named(space.format, field.name));
    return { ...shown, removal: { field: stored, newFields } };
  }
  const isNewlyIndexed = stored.missingValue !== undefined && indexesOn(shape, name).length > 0;
  return isNewlyIndexed ? { ...shown, wanted: `indexed ${shown.wanted}` } : shown;
}

function compareField(space: SpaceShape, shape: SpaceShape, name: string, found: Found): void {
  const stored = named(space.format, name);
  const wanted = asStored(shape, name, stored);
  const [before, after] = [stored ? [stored] : [], wanted ? [wanted] : []];
  if (admitsFormat(before, after) && admitsFormat(after, before)) return;
  const difference = fieldDifference(space, shape, name);
  if (losesMissingValue(stored, wanted)) found.conflicts.push(difference);
  else if (admitsFormat(before, after)) found.surplus.push(difference);
  else if (!admitsFormat(after, before)) found.conflicts.push(difference);
  else {
    // An index stores the types of its parts, so an indexed field cannot be widened in place. Nor can most in a total.
    const totals = keepsGroups(stored, wanted) ? [] : totalsOn(space, name);
    const indexes = indexesOn(space, name);
    const drops = [
      ...indexes.map((index): Drop => ['dropIndex', index.name]),
      ...totals.map((total): Drop => ['dropTotal', total.name]),
    ];
    if (drops.length === 0) found.fields.push(...after);
    else if (indexes[0] === space.indexes[0]) found.conflicts.push(difference);
    else found.conflicts.push({ ...difference, drops });
  }
}

function losesMissingValue(
  stored: FieldFormat | undefined,
  wanted: FieldFormat | undefined,
): boolean {
  return (
    stored?.missingValue !== undefined && wanted !== undefined && wanted.missingValue === undefined
  );
}

function compareIndex(
  name: string,
  stored: IndexShape | undefined,
  wanted: IndexShape | undefined,
  found: Found,
): void {
  const shown = { stored: showIndex(stored), wanted: showIndex(wanted) };
  if (shown.stored === shown.wanted) return;
  const difference = { what: `index "${name}"`, ...shown, drops: [['dropIndex', name]] } as const;
  if (wanted === undefined) found.surplus.push(difference);
  else if (stored === undefined) found.indexes.push(wanted);
  else found.conflicts.push(difference);
}

function compareTotal(
  name: string,
  stored: TotalShape | undefined,
  wanted: TotalShape | undefined,
  found: Found,
): void {
  const shown = { stored: showTotal(stored), wanted: showTotal(wanted) };
  if (shown.stored === shown.wanted) return;
  const difference = { what: `total "${name}"`, ...shown, drops: [['dropTotal', name]] } as const;
  if (wanted === undefined) found.surplus.push(difference);
  else if (stored === undefined) found.totals.push(wanted);
  else found.conflicts.push(difference);
}

/**
 * Returns the distinct names in the lists. `bucket_id` is omitted, because comparing the sharding keys already covers
 * it.
 */
function namesIn(...lists: readonly (readonly { readonly name: string }[])[]): readonly string[] {
  return [...new Set(lists.flat().map(({ name }) => name))].filter((name) => name !== BUCKET_ID);
}

export function named<T extends { readonly name: string }>(
  list: readonly T[],
  name: string,
): T | undefined {
  return list.find((each) => each.name === name);
}

function showField(field: FieldFormat | undefined): string {
  if (field === undefined) return ABSENT;
  const { isNullable, type, collation, missingValue } = field;
  if (missingValue === undefined) return words(isNullable && 'nullable', type, collation);
  return words(type, collation, `(${showValue(valueOfNil(missingValue))} in older rows)`);
}

function showIndex(index: IndexShape | undefined): string {
  if (index === undefined) return ABSENT;
  const parts = index.parts.map(({ field, path = '', type, isNullable, collation, excludeNull }) =>
    words(
      field + path,
      isNullable === true && 'nullable',
      type,
      collation,
      excludeNull === true && 'excludeNull',
    ),
  );
  const sequence = index.sequence !== undefined && `with the sequence "${index.sequence}"`;
  return words(index.unique && 'unique', index.type, `(${parts.join(', ')})`, sequence);
}

function showTotal(total: TotalShape | undefined): string {
  if (total === undefined) return ABSENT;
  const indexes = total.indexes.map((index) => `"${index.name}" ${showIndex(index)}`).toSorted();
  return words(
    `by ${showGroups(total.by)}`,
    total.sum.length > 0 && `with the sums (${total.sum.join(', ')})`,
    indexes.length > 0 && `and the indexes ${indexes.join(', ')}`,
  );
}

function words(...all: readonly (string | false | undefined)[]): string {
  return all.filter((word) => typeof word === 'string').join(' ');
}
