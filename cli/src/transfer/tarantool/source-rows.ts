/**
 * Reads the rows of a Tarantool space for `tonearm import --from`, and reorders their fields to match the space that
 * they are copied into.
 */
import { decode, EncodedValue, encode, type Value } from '@tonearm/runtime/internal/wire';
import type { BucketAction } from '../check-row.ts';
import { ERROR_KEY, type Field } from '../fields.ts';
import { jsonLine, OWN_BUCKET_KEY, stringBytes } from '../formats/json-text.ts';
import type { RowSource, SourceRow } from '../load/batches.ts';
import { itemsOf, readPages } from '../pages.ts';
import type { SpaceLayout } from '../space-layout.ts';
import type { CopyPlan } from './plan-copy.ts';
import { bucketFieldOf, mapFields } from './plan-space.ts';
import type { Part } from './source-buckets.ts';

const NIL = 0xc0;

export function rowsOf({ parts, target, buckets }: CopyPlan): RowSource {
  async function* rows(): AsyncGenerator<readonly SourceRow[]> {
    for (const part of parts) yield* rowsOfPart(part, target, buckets);
  }
  return { rows: rows(), rejectedHeader: '', share: () => undefined };
}

async function* rowsOfPart(
  { instance, space }: Part,
  { fields, bucketField: targetBucket }: SpaceLayout,
  action: BucketAction,
): AsyncGenerator<readonly SourceRow[]> {
  const { connection, buckets } = instance;
  const positionOf = mapFields(space, fields);
  const bucketField = bucketFieldOf(space);
  const keyOf = (row: Uint8Array): Value[] => {
    const items = itemsOf(row, 0);
    return (space.indexes[0]?.parts ?? []).map(({ field }) => fieldValue(items[field]));
  };
  // Rows of buckets that this instance has sent to another replica set are skipped. They are stale copies, which vshard
  // deletes only some time after the move.
  const isOwned = (items: readonly Uint8Array[]): boolean => {
    const item = bucketField === undefined ? undefined : items[bucketField];
    const id = item === undefined ? null : decode(item);
    return typeof id !== 'number' || buckets?.left.has(id) !== true;
  };
  const sourceRow = (items: readonly Uint8Array[]): SourceRow => {
    const placed: (Uint8Array | undefined)[] = [];
    for (const [at, item] of items.entries()) placed[positionOf(at)] = item;
    const tuple = (): Value[] => Array.from(placed, (item, at) => fieldValue(item, fields[at]));
    return {
      place: () => connection.address,
      read: () => ({ tuple: tuple() }),
      // A later import of the rejected rows must put each row into the same bucket as this copy would have. So if this
      // copy computes buckets, the row's bucket ID is cleared. If it keeps them, the row is marked to keep its bucket.
      rejected: (error) =>
        jsonLine(
          fields,
          encode(
            tuple().map((value, at) =>
              at === targetBucket && action === 'compute' ? null : value,
            ),
          ),
          [
            ...(action === 'keep' ? [`"${OWN_BUCKET_KEY}":true`] : []),
            `"${ERROR_KEY}":${JSON.stringify(error)}`,
          ],
        ),
    };
  };
  for await (const page of readPages((limit, last) =>
    connection.select(space.id, limit, last && keyOf(last)),
  ))
    yield page
      .map((row) => itemsOf(row, 0))
      .filter(isOwned)
      .map(sourceRow);
}

/**
 * Converts one encoded value for its target field. Lua has one type for text and bytes, so a string is accepted for a
 * varbinary field.
 */
function fieldValue(item: Uint8Array | undefined, field?: Field): Value {
  const first = item?.[0] ?? NIL;
  if (item === undefined || first === NIL) return null;
  const isString = (first >= 0xa0 && first < NIL) || (first >= 0xd9 && first <= 0xdb);
  return isString && field?.type === 'varbinary' ? stringBytes(item) : new EncodedValue(item);
}
