/**
 * Decides which fields of a row the caller of a crud function receives.
 *
 * A caller gets the next page of a select by passing back the last row of the previous page. So a selected row must
 * include the fields by which the rows are sorted, even if the caller did not ask for them. These *helper* fields
 * follow the requested ones, and `cutRows` and `cutObjects` remove them.
 */
import { ClusterError } from '../../foundation/errors.ts';
import type { Value } from '../../net/core/values/values.ts';
import { BUCKET_ID } from '../../storage/core/buckets/sharding-metadata.ts';
import type { FieldFormat } from '../../storage/core/spaces/field-types.ts';
import type { IndexPart, SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { fieldNumberOf } from './crud-space.ts';

/**
 * Returns the zero-based positions of the named fields, in the order of `names`. Returns undefined, which means all
 * fields, if `names` is undefined.
 */
export function fieldNumbers(
  space: SpaceDefinition,
  names: readonly string[] | undefined,
): readonly number[] | undefined {
  return names?.map((name, position) => {
    const field = fieldNumberOf(space, name);
    if (field !== undefined) return field;
    throw new ClusterError('REQUEST_INVALID', {
      field: `fields[${position}]`,
      message: `Space "${space.name}" has no field "${name}".`,
      details: { class: 'FilterFieldsError' },
    });
  });
}

/**
 * Returns the numbers of the fields that a `replace` must not erase, because its caller runs older code and does not
 * know them. Returns undefined if there are none.
 */
export function preservedFields(
  { format }: SpaceDefinition,
  change: string,
  known: readonly string[] | undefined,
): readonly number[] | undefined {
  if (change !== 'replace' || known === undefined) return undefined;
  const others = format.flatMap(({ name }, at) =>
    name === BUCKET_ID || known.includes(name) ? [] : [at],
  );
  return others.length === 0 ? undefined : others;
}

/** Returns the numbers of the fields that a `replace` takes from an existing row, whatever the new row has there. */
export function retiredFields(
  space: SpaceDefinition,
  change: string,
  names: readonly string[] | undefined,
): readonly number[] | undefined {
  return change === 'replace' ? fieldNumbers(space, names) : undefined;
}

export function withHelpers(
  fields: readonly number[] | undefined,
  helpers: readonly Pick<IndexPart, 'field'>[],
): readonly number[] | undefined {
  if (fields === undefined) return undefined;
  const all: number[] = [];
  for (const field of fields) if (!all.includes(field)) all.push(field);
  for (const { field } of helpers) if (!all.includes(field)) all.push(field);
  return all;
}

/** Returns the format of rows that have only these fields. */
export function formatOf(
  { format }: SpaceDefinition,
  fields: readonly number[] | undefined,
): readonly FieldFormat[] {
  return fields === undefined
    ? format
    : fields.map((field) => format[field]).filter((field) => field !== undefined);
}

/**
 * For each space, the fields that the cluster's schema explicitly declares with `is_nullable: false`. A space's format
 * does not distinguish them from fields that omit `is_nullable`, but `describeFormat` must.
 */
export type NotNullFields = ReadonlyMap<string, ReadonlySet<string>>;

export const noNotNullFields: NotNullFields = new Map();

/** Describes a format for clients. As in Tarantool, `is_nullable: false` appears only where the schema states it. */
export function describeFormat(
  format: readonly FieldFormat[],
  notNull: ReadonlySet<string> | undefined,
): readonly { readonly [key: string]: Value }[] {
  return format.map(({ name, type, isNullable, missingValue }) => {
    if (missingValue !== undefined)
      return { name, type, is_nullable: true, missing_value: missingValue };
    return isNullable || notNull?.has(name) === true
      ? { name, type, is_nullable: isNullable }
      : { name, type };
  });
}

/** Reads the names and missing values back from the result of `describeFormat`. */
export function readMetadata(
  metadata: readonly { readonly name: string; readonly missing_value?: unknown }[],
): readonly Pick<FieldFormat, 'name' | 'missingValue'>[] {
  if (!metadata.some(hasMissingValue)) return metadata;
  return metadata.map((field) =>
    hasMissingValue(field) ? { name: field.name, missingValue: field.missing_value } : field,
  );
}

function hasMissingValue<Field extends { readonly missing_value?: unknown }>(
  field: Field,
): field is Field & { readonly missing_value: string } {
  return typeof field.missing_value === 'string';
}

export interface CutRows {
  readonly metadata: readonly Value[] | null;
  readonly rows: readonly (readonly Value[])[];
}

/** Removes the columns after the named fields. If `metadata` is given, it must start with those fields. */
export function cutRows(
  rows: readonly (readonly Value[])[],
  metadata: readonly Value[] | null,
  names: readonly string[],
): CutRows {
  const isFitting = names.every((name, at) => metadata === null || nameOf(metadata[at]) === name);
  if (!isFitting) {
    throw new ClusterError('REQUEST_INVALID', {
      field: 'fields',
      message: 'The metadata does not begin with these fields.',
      details: { class: 'FilterFieldsError' },
    });
  }
  return {
    metadata: metadata === null ? null : metadata.slice(0, names.length),
    rows: rows.map((row) => row.slice(0, names.length)),
  };
}

export function cutObjects(
  objects: readonly { readonly [key: string]: Value }[],
  names: readonly string[],
): readonly { readonly [key: string]: Value }[] {
  return objects.map((object) =>
    Object.fromEntries(
      names.flatMap((name) => (Object.hasOwn(object, name) ? [[name, object[name] as Value]] : [])),
    ),
  );
}

function nameOf(field: Value | undefined): unknown {
  return typeof field === 'object' && field !== null && 'name' in field ? field['name'] : undefined;
}
