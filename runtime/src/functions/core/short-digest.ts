/** The digests that receipts store. Creating a hasher costs twice as much as hashing a short value, so one is reused. */
import { sha256 } from '@noble/hashes/sha2.js';

const initial = sha256.create();
const hasher = sha256.create();
const whole = new Uint8Array(sha256.outputLen);

/** Returns the first `length` bytes of the SHA-256 digest. */
export function shortDigest(bytes: Uint8Array, length: number): Uint8Array {
  initial._cloneInto(hasher).update(bytes).digestInto(whole);
  return whole.slice(0, length);
}
