/** Builds and compares the sharding key of a mutation or query call, which selects the storage that runs the call. */
import { z } from 'zod';
import { ClusterError } from '../../foundation/errors.ts';
import { DateTime } from '../../net/core/values/datetime.ts';
import { Decimal } from '../../net/core/values/decimal.ts';
import { compareValues, type Value } from '../../net/core/values/values.ts';
import { bucketIdStrCrc32, type ShardKeyPart } from '../../sharding/core/bucket-id.ts';
import { shardKeyPart } from '../../sharding/core/key-part.ts';
import { REFERENCE_KEY } from '../../storage/core/spaces/reference-spaces.ts';
import { showValue } from '../../storage/core/spaces/show-value.ts';

type TypedPart = Decimal | DateTime | Uint8Array;

export type CallKey = readonly (string | number | bigint | boolean | TypedPart)[];

export const callKeySchema = z.array(
  z.union([z.string(), z.number(), z.bigint(), z.boolean(), z.custom<TypedPart>(isTypedPart)]),
);

function isTypedPart(part: unknown): part is TypedPart {
  return part instanceof Decimal || part instanceof DateTime || part instanceof Uint8Array;
}

/**
 * Converts the result of a `by` callback to a sharding key. Equal values get the same encoding, because idempotency
 * keys and ordered jobs are told apart by the bytes of their sharding key.
 */
export function callKeyOf(given: unknown, fn: string): CallKey {
  if (typeof given === 'string') return [given];
  const parts: readonly unknown[] = Array.isArray(given) ? given : [given];
  if (parts.length === 0) throw notAKey(given, fn);
  return parts.map((part) => {
    if (typeof part === 'string' || typeof part === 'boolean') return part;
    if (typeof part === 'bigint') return Number.isSafeInteger(Number(part)) ? Number(part) : part;
    if (typeof part !== 'number') return typedPartOf(part, fn);
    if (!Number.isFinite(part)) throw notAKey(part, fn);
    const isBig = !Number.isSafeInteger(part) && part >= -(2 ** 63) && part < 2 ** 64;
    return isBig && Number.isInteger(part) ? BigInt(part) : part;
  });
}

function typedPartOf(part: unknown, fn: string): TypedPart {
  if (part instanceof Decimal) return part.trimmed();
  if (part instanceof DateTime) return DateTime.of(part.seconds, part.nanoseconds) as DateTime;
  if (part instanceof Uint8Array) return part;
  throw notAKey(part, fn);
}

function notAKey(given: unknown, fn: string): ClusterError {
  return new ClusterError('ROLE_FAILED', {
    message: `"by" of ${fn} must return a string, a number, a boolean, a Decimal, a DateTime, a Uint8Array or a list of them, but returned ${showValue(given)}.`,
  });
}

/** Whether this is the key of the functions that may write to reference spaces. */
export function isReferenceKey(key: readonly unknown[]): boolean {
  return key[0] === REFERENCE_KEY && key.length === 1;
}

/** Returns the bucket in which crud stores the rows that have this sharding key. */
export function bucketOfCallKey(key: CallKey, bucketCount: number): number {
  const parts = key.every(isHashedAsItIs)
    ? (key as readonly ShardKeyPart[])
    : key.map((part) => shardKeyPart(part, 'by'));
  return bucketIdStrCrc32(parts, bucketCount);
}

function isHashedAsItIs(part: CallKey[number]): boolean {
  return typeof part === 'string' || Number.isSafeInteger(part);
}

export function isSamePart(a: unknown, b: CallKey[number] | undefined): boolean {
  return a === b || (a != null && b !== undefined && compareValues(a as Value, b) === 0);
}

export function isSameKey(a: readonly unknown[], b: CallKey): boolean {
  return a.length === b.length && a.every((part, at) => isSamePart(part, b[at]));
}

export function showKey(key: readonly unknown[]): string {
  return key.length === 1 ? showValue(key[0]) : `[${key.map(showValue).join(', ')}]`;
}

/** Stands for the bucket of a `queryAll`. Real buckets count from 1. */
export const ALL_BUCKETS = 0;
