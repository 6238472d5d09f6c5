/** Compares the desired definition (shape) of a space with the stored one. Fields and indexes are matched by name. */
import { BUCKET_ID } from '../../../storage/core/buckets/sharding-metadata.ts';
import { admitsFormat } from '../../../storage/core/spaces/altered-format.ts';
import type { FieldFormat } from '../../../storage/core/spaces/field-types.ts';
import type { IndexShape, SpaceShape } from './space-shape.ts';

export interface ShapeDifference {
  readonly what: string;
  readonly stored: string;
  readonly wanted: string;
  /**
   * The secondary indexes that a migration can drop to resolve this difference. If absent, the space must be rebuilt.
   */
  readonly dropIndexes?: readonly string[];
  /** True if no migration step can resolve the difference. */
  readonly isFinal?: true;
}

export interface ShapeComparison {
  /** New or wider fields, which can be applied online. */
  readonly fields: readonly FieldFormat[];
  /** New indexes, which can be built online. */
  readonly indexes: readonly IndexShape[];
  /**
   * What the stored space has beyond the desired definition: extra indexes, wider fields, and extra fields that rows
   * may omit. Code that uses the desired definition can still write its rows to such a space.
   */
  readonly surplus: readonly ShapeDifference[];
  readonly conflicts: readonly ShapeDifference[];
}

interface Found {
  readonly fields: FieldFormat[];
  readonly indexes: IndexShape[];
  readonly surplus: ShapeDifference[];
  readonly conflicts: ShapeDifference[];
}

const ABSENT = 'absent';

export function compareShapes(stored: SpaceShape, wanted: SpaceShape): ShapeComparison {
  const found: Found = {
    fields: [],
    indexes: [],
    surplus: [],
    conflicts: optionConflicts(stored, wanted),
  };
  for (const name of namesIn(stored.format, wanted.format))
    compareField(stored, named(stored.format, name), named(wanted.format, name), found);
  const [storedSecondary, wantedSecondary] = [stored.indexes.slice(1), wanted.indexes.slice(1)];
  for (const name of namesIn(storedSecondary, wantedSecondary))
    compareIndex(name, named(storedSecondary, name), named(wantedSecondary, name), found);
  return found;
}

export function hasAdditions({
  fields,
  indexes,
}: Pick<ShapeComparison, 'fields' | 'indexes'>): boolean {
  return fields.length > 0 || indexes.length > 0;
}

/** Returns whether two definitions of a space have the same field name at every position that both of them define. */
export function haveSameOrder(a: SpaceShape, b: SpaceShape): boolean {
  return a.format.every(({ name }, at) => name === (b.format[at]?.name ?? name));
}

function optionConflicts(stored: SpaceShape, wanted: SpaceShape): ShapeDifference[] {
  const compare = (what: string, show: (shape: SpaceShape) => string): ShapeDifference[] =>
    show(stored) === show(wanted) ? [] : [{ what, stored: show(stored), wanted: show(wanted) }];
  const sharding = compare('the sharding key', ({ shardingKey }) =>
    shardingKey ? `(${shardingKey.join(', ')})` : 'none',
  );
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

function compareField(
  space: SpaceShape,
  stored: FieldFormat | undefined,
  wanted: FieldFormat | undefined,
  found: Found,
): void {
  const name = (stored ?? wanted)?.name;
  const difference = {
    what: `field "${name}"`,
    stored: showField(stored),
    wanted: showField(wanted),
  };
  if (difference.stored === difference.wanted) return;
  const [before, after] = [stored ? [stored] : [], wanted ? [wanted] : []];
  if (admitsFormat(before, after)) found.surplus.push(difference);
  else if (!admitsFormat(after, before)) found.conflicts.push(difference);
  else {
    // An index stores the types of its parts, so an indexed field cannot be widened in place.
    const users = space.indexes.filter(({ parts }) => parts.some(({ field }) => field === name));
    if (users.length === 0) found.fields.push(...after);
    else if (users[0] === space.indexes[0]) found.conflicts.push(difference);
    else found.conflicts.push({ ...difference, dropIndexes: users.map((index) => index.name) });
  }
}

function compareIndex(
  name: string,
  stored: IndexShape | undefined,
  wanted: IndexShape | undefined,
  found: Found,
): void {
  const shown = { stored: showIndex(stored), wanted: showIndex(wanted) };
  if (shown.stored === shown.wanted) return;
  const difference = { what: `index "${name}"`, ...shown, dropIndexes: [name] };
  if (wanted === undefined) found.surplus.push(difference);
  else if (stored === undefined) found.indexes.push(wanted);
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
  return words(field.isNullable && 'nullable', field.type, field.collation);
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

function words(...all: readonly (string | false | undefined)[]): string {
  return all.filter((word) => typeof word === 'string').join(' ');
}
