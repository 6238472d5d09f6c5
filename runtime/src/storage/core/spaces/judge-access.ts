/**
 * Decides whether code with a given declaration can use a stored space. Code sees a row exactly as it declares it, or
 * it does not run. All names here are stored names.
 */
import { BUCKET_ID } from '../buckets/sharding-metadata.ts';
import { admitsType, mayBeMissing } from './altered-format.ts';
import type { FieldFormat, FieldType } from './field-types.ts';
import type { SpaceDefinition } from './space-definition.ts';

/** The part of a space's shape that decides access. */
export interface AccessShape {
  readonly format: readonly FieldFormat[];
  readonly indexes: readonly {
    readonly name: string;
    readonly parts: readonly { readonly field: string }[];
  }[];
  readonly totalOf?: SpaceDefinition['totalOf'];
}

export interface Access {
  /**
   * - `always`: every call works.
   * - `some`: a call fails with SCHEMA_STALE if it meets a value or needs an index that `reasons` describes.
   * - `never`: every call that uses the space fails with SCHEMA_STALE.
   */
  readonly kind: 'always' | 'some' | 'never';
  /** Clauses such as `field "a" is not stored`. For `never`, only those that rule out every call are listed. */
  readonly reasons: readonly string[];
  /** The fields whose stored values may not fit the declaration. */
  readonly checkedFields: readonly string[];
  /** The declared indexes that are not stored as they are declared. */
  readonly staleIndexes: readonly string[];
}

/** `retired` lists the declared fields that the code never reads. */
export function judgeAccess(
  stored: AccessShape,
  declared: AccessShape,
  retired: readonly string[] = [],
): Access {
  const [held, wanted] = [fieldsOf(stored), fieldsOf(declared)];
  const pairs = wanted.flatMap((field) => {
    const own = held.find(({ name }) => name === field.name);
    return own === undefined || retired.includes(field.name) ? [] : [{ field, own }];
  });
  const absent = wanted.filter((field) => !held.some(({ name }) => name === field.name));
  const others = held.filter((field) => !wanted.some(({ name }) => name === field.name));
  const wider = pairs.filter(({ field, own }) => !holdsAll(field, own));
  const differing = pairs.filter(
    ({ field, own }) => !holdsAll(field, own) || !holdsAll(own, field),
  );
  // An absent nullable field reads as null only if it is a plain addition. If the space differs in other ways too, a
  // migration is due or has run, and the field's values may be stored under another name.
  const isExtension = others.length === 0 && wider.length === 0;
  const fatal = [
    ...absent.filter((field) => !isExtension || !mayBeMissing(field)).map(showAbsent),
    ...differing.filter(({ field, own }) => isUnusable(field, own)).map(showPair),
    ...keyReasons(stored, declared),
  ];
  const staleIndexes = declared.indexes
    .slice(1)
    .filter((index) => index.name !== BUCKET_ID && !hasIndex(stored, index))
    .map(({ name }) => name);
  const partial = [
    ...absent.map(showAbsent),
    ...differing.map(showPair),
    ...others
      .filter((field) => !mayBeMissing(field))
      .map(({ name }) => `new rows need the field "${name}", which is not declared`),
    ...staleIndexes.map((name) => `index "${name}" is not stored as it is declared`),
  ];
  const found = { checkedFields: wider.map(({ field }) => field.name), staleIndexes };
  if (fatal.length > 0) return { kind: 'never', reasons: fatal, ...found };
  return { kind: partial.length > 0 ? 'some' : 'always', reasons: partial, ...found };
}

export function accessShapeOf({ format, indexes, totalOf }: SpaceDefinition): AccessShape {
  return {
    format,
    totalOf,
    indexes: indexes.map(({ name, parts }) => ({
      name,
      parts: parts.map(({ field, type: _type, isNullable: _isNullable, ...options }) => ({
        field: format[field]?.name ?? '',
        ...options,
      })),
    })),
  };
}

function fieldsOf({ format }: AccessShape): readonly FieldFormat[] {
  return format.filter(({ name }) => name !== BUCKET_ID);
}

/** A field with a missing value accepts nil, but never reads as null. */
function holdsNull(field: FieldFormat): boolean {
  return field.missingValue === undefined && mayBeMissing(field);
}

function holdsAll(wide: FieldFormat, narrow: FieldFormat): boolean {
  return admitsType(wide.type, narrow.type) && (holdsNull(wide) || !holdsNull(narrow));
}

const families: readonly (readonly FieldType[])[] = [
  ['unsigned', 'integer', 'number', 'double', 'decimal'],
  ['string', 'uuid', 'scalar', 'any'],
];

/** Whether the types share no value, or a null that the code writes would read back as the missing value. */
function isUnusable(field: FieldFormat, own: FieldFormat): boolean {
  if (own.missingValue !== undefined && holdsNull(field)) return true;
  if (admitsType(field.type, own.type) || admitsType(own.type, field.type)) return false;
  return !families.some((types) => types.includes(field.type) && types.includes(own.type));
}

function keyReasons(stored: AccessShape, declared: AccessShape): readonly string[] {
  const [groups, wantedGroups] = [stored, declared].map(
    ({ totalOf }) => totalOf?.groups ?? 'nothing',
  );
  if (declared.totalOf !== undefined && groups !== wantedGroups)
    return [`it groups by ${groups} in the database and by ${wantedGroups} in the code`];
  const [held, wanted] = [stored, declared].map(({ indexes: [primary] }) =>
    primary?.parts.flatMap(({ field }) => (field === BUCKET_ID ? [] : field)).join(', '),
  );
  if (held === undefined || wanted === undefined || held === wanted) return [];
  return [`the primary key is (${held}) in the database and (${wanted}) in the code`];
}

function hasIndex(stored: AccessShape, { name, parts }: AccessShape['indexes'][number]): boolean {
  const own = stored.indexes.find((index) => index.name === name);
  return JSON.stringify(own?.parts) === JSON.stringify(parts);
}

function showAbsent({ name }: FieldFormat): string {
  return `field "${name}" is not stored`;
}

function showPair({ field, own }: { field: FieldFormat; own: FieldFormat }): string {
  const show = (each: FieldFormat): string =>
    each.type !== 'any' && holdsNull(each) ? `nullable ${each.type}` : each.type;
  return `field "${field.name}" is ${show(own)} in the database and ${show(field)} in the code`;
}
