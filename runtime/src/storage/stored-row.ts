/** Looks up rows for binary protocol requests, and copies their stored bytes into the reply without decoding them. */

import type { MemoryIndex } from './core/memory/indexes/memory-index.ts';
import type { MemoryEngine } from './core/memory/memory-engine.ts';
import type { MemorySpace } from './core/memory/memory-space.ts';
import type { TupleSink } from './iproto-storage.ts';

/**
 * Returns the handle of the row with this full key. Returns 0 if there is no such row, or if the row is hidden from
 * reads because its bucket is arriving or has been sent away.
 */
export function findVisible(
  space: MemorySpace,
  index: MemoryIndex,
  bytes: Uint8Array,
  keyAt: number,
): number {
  space.overlay?.warmKey(index, bytes, keyAt);
  const handle = index.findKey(bytes, keyAt);
  return handle === 0 || space.sharding?.isHidden(handle) === true ? 0 : handle;
}

export function give({ memory: { arena } }: MemoryEngine, handle: number, sink: TupleSink): void {
  const start = arena.startOf(handle);
  sink.tuple(arena.chunkOf(handle), start, start + arena.sizeOf(handle), arena.viewOf(handle));
}
