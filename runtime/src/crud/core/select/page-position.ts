/** Converts between the row after which a page starts and its position in the scanned index. */
import { ClusterError } from '../../../foundation/errors.ts';
import { decodeAs, exactKeys } from '../../../net/core/msgpack/decode-exact.ts';
import { encodeWith } from '../../../net/core/msgpack/encode.ts';
import { exactPart } from '../../../net/core/values/remembered.ts';
import type { Tuple, Value } from '../../../net/core/values/values.ts';
import type { PathStep } from '../../../storage/core/field-path.ts';
import { type FieldFormat, fieldValue } from '../../../storage/core/spaces/field-types.ts';
import { hasPaths, partName, partValue, pathOf } from '../../../storage/core/spaces/index-paths.ts';
import type { IndexPart, SpaceDefinition } from '../../../storage/core/spaces/space-definition.ts';
import { encodeTuple } from '../../../storage/core/spaces/tuple-bytes.ts';
import type { RowObject } from '../flatten.ts';
import { type EntryRange, FirstEntry } from './first-entry.ts';
import { placeOfEntry } from './scan-rows.ts';

export type PageRow = readonly unknown[] | RowObject;

export interface PagedRange extends EntryRange {
  readonly order: readonly IndexPart[];
  readonly fields: readonly number[] | undefined;
}

/**
 * Converts the `after` row to a tuple of the space in which only the sort fields are set. `bucket` gives the bucket id
 * if the scan needs it and the row may lack it.
 */
export function positionAfter(
  definition: SpaceDefinition,
  range: PagedRange,
  after: PageRow,
  bucket?: { readonly field: number; readonly id: Value },
): Uint8Array {
  const { order, fields } = range;
  const tuple: Value[] = [];
  for (const { field } of order) {
    while (tuple.length <= field) tuple.push(null);
    if (field !== bucket?.field) tuple[field] = fieldOfRow(definition, { after, fields }, field);
  }
  if (bucket !== undefined) tuple[bucket.field] = bucket.id;
  const bytes = encodeWith((writer) => encodeTuple(definition, tuple, writer));
  return hasPaths(range.index) ? nestedPosition(definition, range, bytes) : bytes;
}

/** Returns a field of the `after` row, checked against the format. */
export function fieldOfRow(
  definition: SpaceDefinition,
  { after, fields }: { readonly after: PageRow; readonly fields: PagedRange['fields'] },
  field: number,
): Value {
  const format = definition.format[field];
  if (format === undefined) return null;
  const place = fields === undefined ? field : fields.indexOf(field);
  const value = isTuple(after)
    ? exactPart(after, place, after[place])
    : exactPart(after, format.name, after[format.name]);
  return pageField(value, format);
}

/** Leaves only the row's first entry in a multikey position, and checks the types of the nested values. */
function nestedPosition(
  { format }: SpaceDefinition,
  range: PagedRange,
  bytes: Uint8Array,
): Uint8Array {
  const entry = FirstEntry.of(range);
  const count = entry?.items(bytes, 0).length ?? 1;
  const nested = range.order.filter(({ path }) => path !== undefined);
  const tuple = decodeAs(exactKeys, bytes) as Tuple;
  for (let item = 0; item < count; item++) {
    for (const part of nested)
      pageField(partValue(tuple, part, item), { ...part, name: partName(format, part) });
  }
  // A cursor has only its entry, which is a position even if the bounds of the query have moved past it.
  const item = count === 1 ? 0 : (entry?.itemOf(bytes, 0) ?? 0);
  if (item < 0) throw badRow('no item of its array matches the conditions.');
  return placeOfEntry(range.order, { bytes, start: 0, item });
}

/** Returns a position as a row that has only the values by which rows are sorted, also inside maps and arrays. */
export function positionRow(
  { format }: SpaceDefinition,
  order: readonly IndexPart[],
  position: Uint8Array,
): Readonly<Record<string, Value>> {
  const tuple = decodeAs(exactKeys, position) as Tuple;
  let row: Value = {};
  for (const part of order) {
    const { steps, inItem } = pathOf(part);
    const value = partValue(tuple, part);
    const name = format[part.field]?.name ?? '';
    const toItem = inItem === undefined ? [] : [...steps, 0];
    const path = value === null ? toItem : [...(inItem ? toItem : steps), ...(inItem ?? [])];
    const isEmptied = path.length === 0 && part.path !== undefined && tuple[part.field] !== null;
    const empty = typeof steps[0] === 'number' ? [] : {};
    row = withValue(row, [name, ...path], isEmptied ? empty : value);
  }
  return row as Readonly<Record<string, Value>>;
}

/** Returns the position at which the sort parts have these values. */
export function positionOfValues(
  definition: SpaceDefinition,
  order: readonly IndexPart[],
  values: readonly Value[],
): Uint8Array {
  let tuple: Value = [];
  for (const [at, part] of order.entries()) {
    const { steps, inItem } = pathOf(part);
    const path = [part.field, ...steps, ...(inItem === undefined ? [] : [0, ...inItem])];
    tuple = withValue(tuple, path, values[at] ?? null);
  }
  return encodeWith((writer) => encodeTuple(definition, tuple as Tuple, writer));
}

/** Returns a copy of `into` with the value at the path, unless it already has one there. */
function withValue(into: Value | undefined, path: readonly PathStep[], value: Value): Value {
  const [step, ...rest] = path;
  if (step === undefined) return into ?? value;
  if (typeof step === 'number') {
    const items = ((into ?? []) as readonly Value[]).slice();
    while (items.length <= step) items.push(null);
    items[step] = withValue(items[step], rest, value);
    return items;
  }
  const map = (into ?? {}) as Readonly<Record<string, Value>>;
  return { ...map, [step]: withValue(Object.hasOwn(map, step) ? map[step] : null, rest, value) };
}

function isTuple(row: PageRow): row is readonly unknown[] {
  return Array.isArray(row);
}

function pageField(value: unknown, format: FieldFormat): Value {
  try {
    return fieldValue(value, format);
  } catch (error) {
    throw error instanceof ClusterError ? badRow(error.message) : error;
  }
}

function badRow(why: string): ClusterError {
  const message = `"after" must be a row of the previous page, with the same fields: ${why}`;
  return new ClusterError('REQUEST_INVALID', { field: 'after', message });
}
