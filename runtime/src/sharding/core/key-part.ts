/**
 * Normalizes the parts of a sharding key for crud, functions and jobs alike. The buckets of stored rows depend on these
 * rules, so they must never change.
 */
import { ClusterError } from '../../foundation/errors.ts';
import { DateTime } from '../../net/core/values/datetime.ts';
import { Decimal } from '../../net/core/values/decimal.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { ShardKeyPart } from './bucket-id.ts';

/** Tarantool's string form of a nil key part. Hashing the same string gives the same bucket as Tarantool does. */
const MISSING_PART = 'cdata<void *>: NULL';

/** Normalizes a key part, so that equal values have equal hashes. */
export function shardKeyPart(value: Value, field: string): ShardKeyPart {
  if (value === null) return MISSING_PART;
  if (value instanceof Decimal) return decimalPart(value, field);
  if (typeof value === 'number') {
    return Number.isInteger(value) && !Number.isSafeInteger(value) ? BigInt(value) : value;
  }
  // The time zone is dropped, so that equal instants hash to the same bucket.
  if (value instanceof DateTime) return String(DateTime.of(value.seconds, value.nanoseconds));
  if (value instanceof Uint8Array || typeof value !== 'object') return value;
  throw new ClusterError('REQUEST_INVALID', {
    field,
    message: `Field "${field}" is part of the sharding key: it cannot be an array or a map.`,
  });
}

function decimalPart(value: Decimal, field: string): ShardKeyPart {
  const nearest = value.toNumber();
  if (value.compare(nearest) === 0) return shardKeyPart(nearest, field);
  const [whole = '', fraction = ''] = value.toString().split('.');
  const digits = fraction.replace(/0+$/, '');
  return digits === '' ? BigInt(whole) : `${whole}.${digits}`;
}
