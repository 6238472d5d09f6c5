/**
 * Copies of bytes that are wanted for one request. V8 keeps up to 64 bytes among its objects; for more it asks the
 * system, which costs as much as twenty views of bytes that are there already. So small copies share a pool, as Node's
 * buffers do, and whoever keeps one keeps all of its pool.
 */
export const IN_HEAP_BYTES = 64;
/** Each call that waits for a leader may keep one: about as much as it takes besides. */
const POOL_BYTES = 4096;
const POOLED_BYTES_MAX = POOL_BYTES / 4;

let pool = new ArrayBuffer(0);
let used = 0;

export function pooledCopy(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const size = end - start;
  if (size <= IN_HEAP_BYTES) {
    const copy = new Uint8Array(size);
    for (let at = 0; at < size; at++) copy[at] = bytes[start + at] as number;
    return copy;
  }
  const copy = size > POOLED_BYTES_MAX ? new Uint8Array(size) : fromPool(size);
  copy.set(bytes.subarray(start, end));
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
