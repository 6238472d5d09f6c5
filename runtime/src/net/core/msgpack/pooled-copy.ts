/**
 * Makes cheap, short-lived copies of bytes.
 *
 * An array of up to 64 bytes is already cheap, because V8 keeps it on its heap. A larger array needs a system
 * allocation, which costs as much as creating twenty views of existing memory. So a copy of 65 to `POOLED_BYTES_MAX`
 * bytes is a view of a shared pool, as Node's buffers are. The drawback is that one live copy prevents its whole pool
 * from being freed.
 */
import { copyBytes } from '../../../foundation/node/native-bytes.ts';

export const IN_HEAP_BYTES = 64;
/**
 * A pool is small, because a single copy that is still in use keeps the whole pool in memory. Some copies are in use
 * for a long time, for example by a call that waits for a leader.
 */
const POOL_BYTES = 8192;
const POOLED_BYTES_MAX = POOL_BYTES / 4;

let pool = new ArrayBuffer(0);
let used = 0;

export function pooledCopy(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const size = end - start;
  if (size <= IN_HEAP_BYTES) {
    // The `slice` of a Buffer is a view.
    if (bytes.constructor === Uint8Array) return bytes.slice(start, end);
    const copy = new Uint8Array(size);
    for (let at = 0; at < size; at++) copy[at] = bytes[start + at] as number;
    return copy;
  }
  const copy = size > POOLED_BYTES_MAX ? new Uint8Array(size) : fromPool(size);
  copyBytes(bytes, start, end, copy, 0);
  return copy;
}

function fromPool(size: number): Uint8Array {
  if (used + size > pool.byteLength) {
    pool = new ArrayBuffer(POOL_BYTES);
    used = 0;
  }
  used += size;
  return new Uint8Array(pool, used - size, size);
}
