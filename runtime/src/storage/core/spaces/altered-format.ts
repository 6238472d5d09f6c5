/**
 * Decides which changes to a space's format (its list of typed fields) are allowed. The new format must accept every
 * row that the current one accepts.
 *
 * Existing fields keep their positions. A field may become nullable or get a wider type, unless it is indexed. New
 * fields are appended and must accept nil. Code that was written for the old format therefore keeps working.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import type { FieldFormat, FieldType } from './field-types.ts';
import { type FieldOptions, type SpaceDefinition, spaceFormat } from './space-definition.ts';
import { requireKeptTotals } from './total-definition.ts';

const SCALARS: readonly FieldType[] = ['scalar', 'any'];

/**
 * For each field type, the wider types that a field can be changed to without re-encoding its values. `uuid` has none.
 * A `uuid` field converts UUID strings to the MessagePack UUID extension, but a wider field would store them as
 * strings. The same UUID would then be encoded differently in old and new rows.
 */
const widerTypes: Readonly<Record<FieldType, readonly FieldType[]>> = {
  unsigned: ['integer', 'number', ...SCALARS],
  integer: ['number', ...SCALARS],
  double: ['number', ...SCALARS],
  number: SCALARS,
  decimal: ['number', ...SCALARS],
  string: SCALARS,
  boolean: SCALARS,
  varbinary: SCALARS,
  scalar: ['any'],
  datetime: ['any'],
  array: ['any'],
  map: ['any'],
  uuid: [],
  any: [],
};

/** Returns the requested format, or throws if existing rows of the space might not fit it. */
export function alteredFormat(
  space: SpaceDefinition,
  fields: readonly FieldOptions[],
): readonly FieldFormat[] {
  const format = spaceFormat(space.name, fields);
  for (const [index, field] of space.format.entries()) {
    const next = format[index];
    const what = `Field "${field.name}" of "${space.name}"`;
    if (next?.name !== field.name) {
      throw refusal(
        space,
        index,
        `${what} must stay field ${index + 1}: fields cannot be removed, renamed or reordered.`,
      );
    }
    if (!admits(next, field)) {
      throw refusal(space, index, `${what} may only get a wider type, or become nullable.`);
    }
    const isSame = next.type === field.type && next.isNullable === field.isNullable;
    const user = space.indexes.find(({ parts }) => parts.some((part) => part.field === index));
    if (isSame || user === undefined) continue;
    throw refusal(space, index, `${what} is in the index "${user.name}": drop that index first.`);
  }
  requireKeptTotals(space, format);
  const needed = format.findIndex((field, at) => at >= space.format.length && !mayBeMissing(field));
  if (needed === -1) return format;
  throw refusal(
    space,
    needed,
    `Field "${format[needed]?.name ?? ''}" must be nullable: the existing rows of "${space.name}" have no value for it.`,
  );
}

/**
 * Merges `fields` into a format by name. A field with a new name is appended. A field with an existing name replaces
 * the old one, unless the old field already accepts every value that the new one does.
 */
export function withFields(
  format: readonly FieldOptions[],
  fields: readonly FieldOptions[],
): readonly FieldOptions[] {
  const next = [...format];
  for (const field of fields) {
    const index = next.findIndex(({ name }) => name === field.name);
    const [wanted] = spaceFormat(field.name, [field]);
    const found = index === -1 ? [] : spaceFormat(field.name, [next[index] as FieldOptions]);
    if (index === -1) next.push(field);
    else if (wanted !== undefined && !admits(found[0], wanted)) next[index] = field;
  }
  return next;
}

/** Whether `format` accepts every row that fits `other`. */
export function admitsFormat(
  format: readonly FieldFormat[],
  other: readonly FieldFormat[],
): boolean {
  return (
    other.length <= format.length &&
    other.every((field, index) => admits(format[index], field)) &&
    format.slice(other.length).every(mayBeMissing)
  );
}

function admits(wide: FieldFormat | undefined, narrow: FieldFormat): boolean {
  if (wide?.name !== narrow.name || wide.collation !== narrow.collation) return false;
  if (narrow.isNullable && !wide.isNullable) return false;
  // Nil means different things in fields with different missing values.
  if (narrow.isNullable && narrow.missingValue !== wide.missingValue) return false;
  return admitsType(wide.type, narrow.type);
}

export function admitsType(wide: FieldType, narrow: FieldType): boolean {
  return wide === narrow || widerTypes[narrow].includes(wide);
}

export function mayBeMissing({ isNullable, type }: FieldFormat): boolean {
  return isNullable || type === 'any';
}

function refusal(space: SpaceDefinition, index: number, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field: `${space.name}.format[${index}]`, message });
}
