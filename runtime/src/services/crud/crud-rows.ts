/** Rows as storages give them, with the format that tells what they are. */

import type { CrudOptions } from '../../core/crud/call-options.ts';
import type { CrudSpace } from '../../core/crud/crud-space.ts';
import { fieldNumbers, formatOf } from '../../core/crud/fields.ts';
import { MsgpackReader } from '../../core/msgpack/decode.ts';
import { skipMany } from '../../core/msgpack/skip.ts';
import type { FieldFormat } from '../../core/schema/field-types.ts';
import { setKey, storable, type Tuple, type Value } from '../../core/schema/values.ts';

export interface CrudRows {
  readonly format: readonly FieldFormat[];
  /** Tuples one behind the other. */
  readonly rows: Uint8Array;
  /** That they came along; only of a select with the option `index`. */
  readonly index?: string;
}

export function rowsOf(
  space: CrudSpace,
  rows: Uint8Array,
  fields: readonly number[] | undefined,
): CrudRows {
  return { format: formatOf(space.definition, fields), rows };
}

/** As `unflatten` makes them, without a tuple between. */
export function objectsOf({ format, rows }: CrudRows): readonly Readonly<Record<string, Value>>[] {
  const reader = new MsgpackReader(rows);
  const objects: Record<string, Value>[] = [];
  while (reader.position < rows.length) {
    const object: Record<string, Value> = {};
    let left = reader.arrayHeader();
    for (const { name } of format) setKey(object, name, left-- > 0 ? reader.value() : null);
    reader.position = skipMany(rows, reader.position, left);
    objects.push(object);
  }
  return objects;
}

/** Which fields of a written row are asked for. */
export function returnedFields(
  { definition }: CrudSpace,
  { fields, noReturn = false }: CrudOptions,
): readonly number[] | null | 'none' {
  const numbers = fieldNumbers(definition, fields);
  return noReturn ? 'none' : (numbers ?? null);
}

/** As it can be sent; whether it fits the space is for the storage to say. */
export function toValues(given: readonly unknown[], name: string): Tuple {
  return given.map((value, at) => storable(value, `${name}[${at}]`));
}
