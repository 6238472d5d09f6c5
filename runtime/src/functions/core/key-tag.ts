/**
 * A receipt has a tag of its call's sharding key, by which an erasure tells it from the receipts of the bucket's other keys.
 * Users often choose their keys, so nobody must be able to find a key with the tag of another.
 *
 * Most receipts last for moments, and their tag is the key itself, which takes no time to compute. Those of idempotency
 * keys last for hours, so they have a short digest. Tags are stored, so they must never change.
 */
import { compareValues } from '../../net/core/values/values.ts';
import { type CallKey, isSameKey } from './call-key.ts';
import { encodeValue } from './function-values.ts';
import { shortDigest } from './short-digest.ts';

export type KeyTag = CallKey | Uint8Array;

const DIGEST_BYTES = 8;

/** The key must come from `callKeyOf`, which gives equal values one spelling. */
export function digestTagOf(key: CallKey): Uint8Array {
  return shortDigest(encodeValue(key, 'input'), DIGEST_BYTES);
}

/** Returns a function that says whether a tag is that of one of these keys. */
export function tagMatcherOf(
  keys: readonly CallKey[],
): (tag: KeyTag | null | undefined) => boolean {
  const digests = keys.map(digestTagOf);
  return (tag) =>
    tag instanceof Uint8Array
      ? digests.some((digest) => compareValues(digest, tag) === 0)
      : tag != null && keys.some((key) => isSameKey(tag, key));
}
