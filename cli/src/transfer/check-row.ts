/**
 * Checks each imported row before it is sent. It looks for faults that would make the cluster reject the row's whole
 * batch, or store the row in a bucket where no query would find it.
 */
import {
  checkedEnd,
  EncodedValue,
  encode,
  hasOnlyUtf8,
  isNestedBeyond,
  plainValue,
  type Tuple,
} from '@tonearm/runtime/internal/wire';
import { RowFault } from './fields.ts';
import type { SpaceLayout } from './space-layout.ts';

export const ROW_BYTES_MAX = 16 * 1024 * 1024;
/** The deepest nesting that a row may have. A request may be nested 128 levels deep, and holds rows two levels down. */
export const ROW_LEVELS_MAX = 126;

/**
 * What to do with a `bucket_id` in the input. `check` requires it to match the bucket computed from the row's sharding
 * key, `keep` stores it as it is, and `compute` replaces it with the computed one.
 */
export type BucketAction = 'check' | 'keep' | 'compute';

/** A row that is ready to be sent to the cluster: its field values, and their MessagePack encoding. */
export interface EncodedRow {
  readonly tuple: Tuple;
  readonly bytes: Uint8Array;
}

/** Validates a row and encodes it as MessagePack. Throws `RowFault` if the row cannot be imported. */
export function encodeRow(space: SpaceLayout, given: Tuple, buckets: BucketAction): EncodedRow {
  for (const at of space.required)
    if ((given[at] ?? null) === null)
      throw new RowFault(`"${space.fields[at]?.name}" has no value`);
  requireUtf8(space, space.primary, given);
  requireUtf8(space, space.shardingKey, given);
  const tuple = withBucket(space, given, buckets);
  const bytes = encode(tuple);
  if (bytes.length > ROW_BYTES_MAX) throw new RowFault('the row is larger than 16 MiB');
  if (bytes.length > ROW_LEVELS_MAX && isNestedBeyond(bytes, 0, bytes.length, ROW_LEVELS_MAX))
    throw new RowFault(`the row is nested more than ${ROW_LEVELS_MAX} levels deep`);
  // Only values that were copied as raw MessagePack, as from a Tarantool server, need a range check. Values parsed from
  // text were checked during parsing.
  const isCopied = tuple.some((value) => value instanceof EncodedValue && !isUuid(value));
  if (isCopied && checkedEnd(bytes, 0, bytes.length) !== bytes.length)
    throw new RowFault('the row has a decimal or a datetime that is out of range');
  return { tuple, bytes };
}

function isUuid({ bytes }: EncodedValue): boolean {
  return bytes[0] === 0xd8 && bytes[1] === 2;
}

function requireUtf8({ fields }: SpaceLayout, key: readonly number[], tuple: Tuple): void {
  for (const at of key) {
    const value = tuple[at];
    if (value instanceof EncodedValue && !hasOnlyUtf8(value.bytes, 0, value.bytes.length))
      throw new RowFault(`the key field "${fields[at]?.name}" is not UTF-8: make it varbinary`);
  }
}

function withBucket(space: SpaceLayout, tuple: Tuple, buckets: BucketAction): Tuple {
  const given = plainValue(tuple[space.bucketField] ?? null);
  if (given === null || buckets === 'keep') return tuple;
  if (buckets === 'compute') return tuple.with(space.bucketField, null);
  const computed = space.bucketOf(tuple);
  if (computed === undefined || computed === given) return tuple;
  throw new RowFault(
    `"bucket_id" is not ${computed}, the bucket of the row's sharding key in this cluster: use --buckets compute, or --buckets keep if the application chooses its buckets`,
  );
}
