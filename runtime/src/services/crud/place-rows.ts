/** Rows and keys as callers give them, brought into the form in which they are sent, with their buckets. */
import type { CrudOptions } from '../../core/crud/call-options.ts';
import type { CommonSpace } from '../../core/crud/common-space.ts';
import { bucketFieldOf, type CrudSpace } from '../../core/crud/crud-space.ts';
import { flatten, type RowObject } from '../../core/crud/flatten.ts';
import { placeKey, placeTuple } from '../../core/crud/sharding-key.ts';
import { storable, type Tuple } from '../../core/schema/values.ts';
import type { UpdateOperation } from '../../core/storage/engine.ts';
import { toValues } from './crud-rows.ts';

/** A tuple in the order of the fields, or an object by their names. */
export type GivenRow = readonly unknown[] | RowObject;

export type Operations = readonly UpdateOperation[];

export interface Placed {
  readonly bucketId: number;
  /** A tuple, or a key. */
  readonly values: Tuple;
}

export interface PlaceOptions extends Pick<CrudOptions, 'bucketId' | 'skipsNullability'> {
  readonly bucketCount: number;
}

export function placeGivenRow(space: CommonSpace, row: GivenRow, options: PlaceOptions): Placed {
  const given = isTuple(row) ? toValues(row, 'tuple') : tupleOf(space, row, options);
  const { bucketId, tuple } = placeTuple(space, given, options);
  return { bucketId, values: tuple };
}

function tupleOf(space: CommonSpace, row: RowObject, { skipsNullability }: PlaceOptions): Tuple {
  const { definition, laterFields } = space;
  const bucketField = bucketFieldOf(space);
  const values = flatten(definition, row, { skipsNullability, bucketField, laterFields });
  return definition.format.map(({ name }, at) => storable(values[at], name));
}

export function placeGivenKey(space: CrudSpace, given: unknown, options: PlaceOptions): Placed {
  const parts = toValues(Array.isArray(given) ? given : [given], 'key');
  const { bucketId, key } = placeKey(space, parts, options);
  return { bucketId, values: key };
}

function isTuple(row: GivenRow): row is readonly unknown[] {
  return Array.isArray(row);
}
