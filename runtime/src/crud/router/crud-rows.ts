/** Rows as storages give them, with the format that tells what they are. */

import { MsgpackReader } from '../../net/core/msgpack/decode.ts';
import { readItem } from '../../net/core/msgpack/decode-remembering.ts';
import { skipMany } from '../../net/core/msgpack/skip.ts';
import { setKey, storable, type Tuple, type Value } from '../../net/core/values/values.ts';
import type { FieldFormat } from '../../storage/core/spaces/field-types.ts';
import type { CrudOptions } from '../core/call-options.ts';
import type { CrudSpace } from '../core/crud-space.ts';
import { fieldNumbers, formatOf } from '../core/fields.ts';

export interface CrudRows {
  readonly space: string;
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
  return { space: space.definition.name, format: formatOf(space.definition, fields), rows };
}

/** As `unflatten` makes them, without a tuple between. */
export function objectsOf({ format, rows }: CrudRows): readonly Readonly<Record<string, Value>>[] {
  const reader = new MsgpackReader(rows);
  const objects: Record<string, Value>[] = [];
  while (reader.position < rows.length) {
    const object: Record<string, Value> = {};
    let left = reader.arrayHeader();
    for (const { name, type } of format) {
      if (left-- <= 0) setKey(object, name, null);
      // The field's type restores a UUID: there is nothing to remember.
      else setKey(object, name, type === 'uuid' ? reader.value() : readItem(reader, object, name));
    }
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
  return storable(given, name) as Tuple;
}
