/**
 * A pool of large input and output buffers, which all connections of a process share.
 *
 * Allocating megabytes for every burst of replies keeps the garbage collector busy, whereas keeping them in every
 * connection would let memory grow with the number of connections.
 */
const MIB = 2 ** 20;

/** A connection keeps a buffer of up to this size for itself, and borrows larger ones. */
export const OWN_BYTES_MAX = MIB;
const SPARE_BYTES_MAX = 8 * MIB;
export const POOL_BYTES_MAX = 32 * MIB;

/** The reference is weak, so that a full garbage collection empties the pool. */
let pool = new WeakRef<Uint8Array[]>([]);

/** Returns a buffer of at least `size` bytes, with arbitrary contents. */
export function borrowBuffer(size: number): Uint8Array {
  const rounded = 2 ** Math.ceil(Math.log2(size));
  const spares = pool.deref() ?? [];
  const at = spares.findLastIndex(({ length }) => length === rounded);
  return at === -1 ? new Uint8Array(rounded) : (spares.splice(at, 1)[0] as Uint8Array);
}

/** Takes back a buffer that nothing refers to any more. If the pool is full, its oldest buffers make room. */
export function returnBuffer(buffer: Uint8Array): void {
  if (buffer.length > SPARE_BYTES_MAX) return;
  const spares = pool.deref() ?? [];
  if (spares.length === 0) pool = new WeakRef(spares);
  spares.push(buffer);
  let bytes = spares.reduce((sum, { length }) => sum + length, 0);
  while (bytes > POOL_BYTES_MAX) bytes -= (spares.shift() as Uint8Array).length;
}
