/**
 * Copies and compares short runs of bytes four at a time, through `DataView`s.
 *
 * A run must have at least `WORD_BYTES`. If its size is not a multiple of that, the last step overlaps the one before
 * it, so no byte outside the run is read or written. For example, 6 bytes are bytes 0 to 3 and then bytes 2 to 5.
 */

export const WORD_BYTES = 4;

/**
 * A view should have this many bytes after a run. V8's mid-tier compiler checks the bounds of a four-byte access as if
 * it took eight. After one such false overrun, V8 never inlines that access again, and range reads stay a quarter
 * slower for the life of the process.
 */
export const VIEW_SLACK = 4;

/** Above this size, a native call is faster than `copyWords`. */
const COPIED_BYTES_MAX = 256;

/** Whether `copyWords` is the fastest way to copy the bytes from `start` to `end` of this view. */
export function suitsWords(from: DataView, start: number, end: number): boolean {
  const size = end - start;
  return size >= WORD_BYTES && size <= COPIED_BYTES_MAX && end + VIEW_SLACK <= from.byteLength;
}

/** The source and the target must not overlap. */
// eslint-disable-next-line max-params -- An object for the arguments would be allocated for every row.
export function copyWords(
  from: DataView,
  start: number,
  end: number,
  to: DataView,
  at: number,
): void {
  const last = end - start - WORD_BYTES;
  for (let i = 0; i < last; i += WORD_BYTES)
    to.setInt32(at + i, from.getInt32(start + i, true), true);
  to.setInt32(at + last, from.getInt32(start + last, true), true);
}

/** Returns -1, 0 or 1 if the `size` bytes at `a` sort before, like or after those at `b`. */
// eslint-disable-next-line max-params -- An object for the arguments would be allocated for every comparison.
export function compareWords(
  viewA: DataView,
  a: number,
  viewB: DataView,
  b: number,
  size: number,
): number {
  const last = size - WORD_BYTES;
  for (let i = 0; ; i = Math.min(i + WORD_BYTES, last)) {
    const left = viewA.getInt32(a + i);
    const right = viewB.getInt32(b + i);
    if (left !== right) return left >>> 0 < right >>> 0 ? -1 : 1;
    if (i >= last) return 0;
  }
}
