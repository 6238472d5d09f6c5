/** One row for a reply of the binary protocol, as the bytes that the engine holds. */
import type { MemoryEngine } from './core/memory/memory-engine.ts';
import type { MemoryIndex } from './core/memory/memory-index.ts';
import type { MemorySpace } from './core/memory/memory-space.ts';
import type { TupleSink } from './iproto-storage.ts';

/** The handle of the row with this whole key; 0 when there is none, or its bucket is not to be seen here. */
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
  sink.tuple(arena.chunkOf(handle), start, start + arena.sizeOf(handle));
}

/** For the rows of a range, where copying is a large part of the work. */
export function giveOfMany(
  { memory: { arena } }: MemoryEngine,
  handle: number,
  sink: TupleSink,
): void {
  const start = arena.startOf(handle);
  sink.tuple(arena.chunkOf(handle), start, start + arena.sizeOf(handle), arena.viewOf(handle));
}
