/** Converts rows between objects and tuples. */

import { ClusterError } from '../../foundation/errors.ts';
import { exactItem, rememberFields } from '../../net/core/values/remembered.ts';
import { setKey, type Value } from '../../net/core/values/values.ts';
import type { FieldFormat } from '../../storage/core/spaces/field-types.ts';
import { valueOfNil } from '../../storage/core/spaces/missing-values.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';

export type RowObject = Readonly<Record<string, unknown>>;

export interface FlattenOptions {
  /** The position of the `bucket_id` field. The object may omit that field, because the router fills it in later. */
  readonly bucketField: number;
  /** Allows non-nullable fields to be omitted, so that a sequence can fill them. Default: false. */
  readonly skipsNullability?: boolean | undefined;
  /** Fields that this schema version does not have yet, which the object may set to nil. Default: none. */
  readonly laterFields?: readonly string[] | undefined;
}

/** Returns a tuple with all fields of the space. Omitted fields become nil. */
export function flatten(
  { name: space, format }: SpaceDefinition,
  object: RowObject,
  { bucketField, skipsNullability = false, laterFields }: FlattenOptions,
): readonly unknown[] {
  for (const name of Object.keys(object)) {
    if (format.some((field) => field.name === name)) continue;
    if (object[name] == null && laterFields?.includes(name) === true) continue;
    const known = format.map((field) => field.name).join(', ');
    throw refusal(name, `Space "${space}" has no field "${name}"; its fields are ${known}.`);
  }
  return format.map(({ name, isNullable, type }, field) => {
    const value = (Object.hasOwn(object, name) ? object[name] : undefined) ?? null;
    const isFree = isNullable || type === 'any' || field === bucketField || skipsNullability;
    if (value !== null || isFree) return exactItem(object, name, value);
    throw refusal(
      name,
      `Field "${name}" of "${space}" must not be nil. If a sequence fills it, set ` +
        'skip_nullability_check_on_flatten.',
    );
  });
}

export function unflatten(
  format: readonly Pick<FieldFormat, 'name' | 'missingValue'>[],
  tuple: readonly Value[],
): { readonly [key: string]: Value } {
  const object: Record<string, Value> = {};
  let field = 0;
  for (const { name, missingValue } of format)
    setKey(object, name, tuple[field++] ?? valueOfNil(missingValue));
  rememberFields(tuple, object, format);
  return object;
}

function refusal(field: string, message: string): ClusterError {
  return new ClusterError('TUPLE_INVALID', { field, message });
}
