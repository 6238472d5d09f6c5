/**
 * Copies keys and values out of LMDB's reused buffers. Its own binary encoding allocates a buffer for each, which costs
 * more than the lookup. These copies are views of a pool, so whoever keeps one for long should copy it again.
 */
import { copyBytes } from '../../foundation/node/native-bytes.ts';

const POOL_BYTES = 64 * 1024;
/** Up to this size, a loop is faster than a native call. */
const LOOPED_BYTES_MAX = 64;

let pool = new ArrayBuffer(0);
let used = 0;

export const lmdbCodecs = {
  keyEncoder: {
    readKey: copyOut,
    writeKey(key: Uint8Array, target: Uint8Array, start: number): number {
      target.set(key, start);
      return start + key.length;
    },
  },
  encoder: {
    encode: (value: Uint8Array): Uint8Array => value,
    decode: (bytes: Uint8Array): Uint8Array => copyOut(bytes, 0, bytes.length),
  },
};

function copyOut(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const size = end - start;
  const copy = size > POOL_BYTES / 4 ? new Uint8Array(size) : fromPool(size);
  if (size > LOOPED_BYTES_MAX) copyBytes(bytes, start, end, copy, 0);
  else for (let at = 0; at < size; at++) copy[at] = bytes[start + at] as number;
  return copy;
}

function fromPool(size: number): Uint8Array {
  if (used + size > pool.byteLength) [pool, used] = [Buffer.allocUnsafeSlow(POOL_BYTES).buffer, 0];
  used += size;
  return new Uint8Array(pool, used - size, size);
}
