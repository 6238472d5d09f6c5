/** Rows as storages return them, together with their format. */

import { MsgpackReader } from '../../net/core/msgpack/decode.ts';
import { readItem } from '../../net/core/msgpack/decode-remembering.ts';
import { skipMany } from '../../net/core/msgpack/skip.ts';
import { setKey, storable, type Tuple, type Value } from '../../net/core/values/values.ts';
import type { FieldFormat } from '../../storage/core/spaces/field-types.ts';
import { valueOfNil } from '../../storage/core/spaces/missing-values.ts';
import type { CrudOptions } from '../core/call-options.ts';
import type { CrudSpace } from '../core/crud-space.ts';
import { fieldNumbers, formatOf } from '../core/fields.ts';

export interface CrudRows {
  readonly space: string;
  readonly format: readonly FieldFormat[];
  /** Concatenated MessagePack tuples. */
  readonly rows: Uint8Array;
  /** The index that the select used. It is set only if the call had the `index` option. */
  readonly index?: string;
  /** The fields by which those rows are sorted. */
  readonly sortFields?: readonly string[];
}

export function rowsOf(
  space: CrudSpace,
  rows: Uint8Array,
  fields: readonly number[] | undefined,
): CrudRows {
  return { space: space.definition.name, format: formatOf(space.definition, fields), rows };
}

/** Decodes rows to objects like `unflatten`, but without creating the tuples first. */
export function objectsOf({ format, rows }: CrudRows): readonly Readonly<Record<string, Value>>[] {
  const reader = new MsgpackReader(rows);
  const objects: Record<string, Value>[] = [];
  while (reader.position < rows.length) {
    const object: Record<string, Value> = {};
    let left = reader.arrayHeader();
    for (const { name, type, missingValue } of format) {
      if (left-- <= 0) setKey(object, name, null);
      // `readItem` remembers a value's original encoding, so that writing the object back does not change it. A UUID
      // field does not need that, because its type determines the encoding.
      else setKey(object, name, type === 'uuid' ? reader.value() : readItem(reader, object, name));
      if (missingValue !== undefined) object[name] ??= valueOfNil(missingValue);
    }
    reader.position = skipMany(rows, reader.position, left);
    objects.push(object);
  }
  return objects;
}

/** Returns the numbers of the fields that a write should return: null for all fields, or `none` for no row. */
export function returnedFields(
  { definition }: CrudSpace,
  { fields, noReturn = false }: CrudOptions,
): readonly number[] | null | 'none' {
  const numbers = fieldNumbers(definition, fields);
  return noReturn ? 'none' : (numbers ?? null);
}

/** Converts a caller's values to ones that MessagePack can encode. Only the storage checks them against the space. */
export function toValues(given: readonly unknown[], name: string): Tuple {
  return storable(given, name) as Tuple;
}
