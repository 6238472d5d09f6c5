/**
 * Allocates the payloads of small WAL batches from shared buffers, because a buffer of its own costs such a batch more
 * than its write does. One live payload keeps its whole slab in memory. That wastes little, because batches are dropped
 * oldest first.
 */
import { copyBytes } from '../../foundation/node/native-bytes.ts';

const SLAB_BYTES = 64 * 1024;
const SHARED_BYTES_MAX = SLAB_BYTES / 8;

let slab = new ArrayBuffer(0);
let used = 0;

/** Returns a copy of the bytes from `start` to `end`, with `headroom` free bytes before it in its buffer. */
export function copyPayload(
  from: Uint8Array,
  start: number,
  end: number,
  headroom = 0,
): Uint8Array {
  const payload = allocate(end - start, headroom);
  copyBytes(from, start, end, payload, 0);
  return payload;
}

function allocate(size: number, headroom: number): Uint8Array {
  const whole = headroom + size;
  if (whole > SHARED_BYTES_MAX) return new Uint8Array(new ArrayBuffer(whole), headroom, size);
  if (used + whole > slab.byteLength) {
    slab = new ArrayBuffer(SLAB_BYTES);
    used = 0;
  }
  used += whole;
  return new Uint8Array(slab, used - size, size);
}
