/**
 * Reads the rows of a disk space in chunks, for a snapshot. Each chunk continues after the primary key at which the
 * previous one ended. A chunk has its on-disk rows first and then its in-memory rows, so it is not sorted as a whole.
 * If the in-memory rows reach the size limit at a lower key than the on-disk rows did, the chunk ends at that lower
 * key, and the next chunk repeats the on-disk rows after it.
 */
import { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import type { MemorySpace } from '../memory/memory-space.ts';
import { fieldCount, locateField } from '../memory/tuples/raw-values.ts';
import type { RowWriter } from '../row-writer.ts';
import { behindAll, compareKeys, IndexKeys, joinKeys } from './index-keys.ts';
import type { SpaceOverlay } from './space-overlay.ts';

export interface DiskScan {
  /** The primary key at which the previous chunk ended, as a MessagePack array, or undefined for the first chunk. */
  readonly after: Uint8Array | undefined;
  readonly rows: RowWriter;
  readonly maxBytes: number;
}

/**
 * Appends the next chunk of a disk space's rows to `rows`. Returns the primary key to pass as `after` in the next call,
 * or undefined at the end of the space.
 */
export function scanDisk(
  space: MemorySpace,
  overlay: SpaceOverlay,
  { after, rows, maxBytes }: DiskScan,
): Uint8Array | undefined {
  const keys = new IndexKeys(space.primary().definition);
  const from = after === undefined ? undefined : keys.ofKey(after, 0, fieldCount(after, 0));
  const fromStore = scanStore(space, overlay, { from, rows, maxBytes });
  const fromMemory = scanMemory(space, overlay, {
    after,
    rows,
    maxBytes: rows.byteLength + maxBytes,
    upTo: fromStore === undefined ? undefined : keys.ofTuple(fromStore, 0),
  });
  const last = fromMemory ?? fromStore;
  return last === undefined ? undefined : keyOf(space, last);
}

/** Appends on-disk rows to `scan.rows`. Returns the last tuple read if `maxBytes` was reached, or else undefined. */
function scanStore(
  space: MemorySpace,
  overlay: SpaceOverlay,
  scan: {
    readonly from: Uint8Array | undefined;
    readonly rows: RowWriter;
    readonly maxBytes: number;
  },
): Uint8Array | undefined {
  const { from, rows, maxBytes } = scan;
  const { store } = overlay.context.stored;
  const primary = overlay.stored?.indexes.find(({ definition }) => definition.id === 0);
  if (primary === undefined) return undefined;
  const { prefix } = primary;
  const start = from === undefined ? prefix : behindAll(joinKeys(prefix, from));
  let last: Uint8Array | undefined;
  store.walk({ from: start, to: behindAll(prefix) }, (key, tuple) => {
    if (overlay.isOfStore(key.subarray(prefix.length))) {
      rows.replace(space, tuple, 0, tuple.length);
    }
    if (rows.byteLength < maxBytes) return true;
    last = tuple;
    return false;
  });
  return last;
}

/**
 * Appends the space's in-memory rows to `scan.rows`, up to the key `upTo` at which the scan of the on-disk rows
 * stopped. Returns the last tuple if `maxBytes` was reached, or else undefined.
 */
function scanMemory(
  space: MemorySpace,
  overlay: SpaceOverlay,
  scan: {
    readonly after: Uint8Array | undefined;
    readonly rows: RowWriter;
    readonly maxBytes: number;
    readonly upTo: Uint8Array | undefined;
  },
): Uint8Array | undefined {
  const { after, rows, maxBytes, upTo } = scan;
  const { arena } = overlay.context;
  const primary = space.primary();
  const { tree } = primary;
  const place = { leaf: 0, slot: 0 };
  primary.toBehind(after, place);
  for (let handle = tree.handleAt(place); handle !== 0; handle = tree.handleAt(place)) {
    if (upTo !== undefined && compareKeys(overlay.primaryKeyAt(handle), upTo) > 0) return undefined;
    const start = arena.startOf(handle);
    const end = start + arena.sizeOf(handle);
    rows.replace(space, arena.chunkOf(handle), start, end);
    if (rows.byteLength >= maxBytes) return arena.chunkOf(handle).slice(start, end);
    tree.forward(place);
  }
  return undefined;
}

function keyOf(space: MemorySpace, tuple: Uint8Array): Uint8Array {
  const { parts } = space.primary().definition;
  const writer = new MsgpackWriter();
  writer.arrayHeader(parts.length);
  for (const { field } of parts) {
    const at = locateField(tuple, 0, field);
    writer.raw(tuple, at, skip(tuple, at));
  }
  return writer.take();
}
