/** Looks up many primary keys in one request from a router. The wire format is in `net/core/iproto/each-key.ts`. */

import { ClusterError } from '../../foundation/errors.ts';
import { KEYS_MAX, NO_ROW, REFUSED_ROW } from '../../net/core/iproto/each-key.ts';
import { readUint } from '../../net/core/iproto/request.ts';
import { RUN_MAX } from '../../net/core/iproto/request-run.ts';
import { isArrayAt, skip } from '../../net/core/msgpack/skip.ts';
import type { MemoryIndex } from '../../storage/core/memory/indexes/memory-index.ts';
import type { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { MemorySpace } from '../../storage/core/memory/memory-space.ts';
import { findKeys, holdsRows } from '../../storage/core/memory/runs/find-keys.ts';
import { fieldCount, firstField } from '../../storage/core/memory/tuples/raw-values.ts';
import type { DataRequest, TupleSink } from '../../storage/iproto-storage.ts';
import { findVisible, give } from '../../storage/stored-row.ts';
import { convertedKey } from './crud-conversions.ts';

const REFUSED = -1;
const NO_ROW_BYTES = Uint8Array.of(NO_ROW);
const REFUSED_ROW_BYTES = Uint8Array.of(REFUSED_ROW);

/** The consecutive valid keys that wait to be looked up together, as a run. */
const waiting = {
  bytes: new Uint8Array() as Uint8Array,
  starts: new Int32Array(RUN_MAX),
  count: 0,
};
const handles = new Uint32Array(RUN_MAX);

export function selectEach(
  engine: MemoryEngine,
  space: MemorySpace,
  { bytes, keyAt: listAt }: Pick<DataRequest, 'bytes' | 'keyAt'>,
  sink: TupleSink,
): void {
  const { buckets } = engine;
  const index = space.indexById(0);
  const count = fieldCount(bytes, listAt);
  if (count > 2 * KEYS_MAX) {
    const message = `One request may ask for at most ${KEYS_MAX} keys.`;
    throw new ClusterError('REQUEST_INVALID', { field: 'key', message });
  }
  engine.operations.select += count >> 1;
  const formsRuns = count > 2 && index.isExact && holdsRows(space, index);
  waiting.bytes = bytes;
  waiting.count = 0;
  let at = firstField(bytes, listAt);
  for (let left = count; left > 1; left -= 2) {
    const isHere = buckets.isThere && buckets.isReadable(readUint(bytes, at));
    const keyAt = skip(bytes, at);
    at = skip(bytes, keyAt);
    if (formsRuns && isHere && index.keys.admit(bytes, keyAt, at) === index.order.ownParts) {
      waiting.starts[waiting.count++] = keyAt;
      if (waiting.count === RUN_MAX) giveWaiting(engine, space, sink);
      continue;
    }
    giveWaiting(engine, space, sink);
    giveResult(engine, isHere ? find(space, index, bytes, keyAt) : REFUSED, sink);
  }
  giveWaiting(engine, space, sink);
}

function giveWaiting(engine: MemoryEngine, space: MemorySpace, sink: TupleSink): void {
  const { count } = waiting;
  if (count === 0) return;
  findKeys(engine.memory.arena, space.primary(), waiting, handles);
  waiting.count = 0;
  engine.operationsInRuns += count;
  for (let i = 0; i < count; i++) {
    const handle = handles[i] as number;
    giveResult(
      engine,
      handle !== 0 && space.sharding?.isHidden(handle) === true ? 0 : handle,
      sink,
    );
  }
}

function giveResult(engine: MemoryEngine, handle: number, sink: TupleSink): void {
  if (handle === REFUSED) sink.tuple(REFUSED_ROW_BYTES, 0, 1);
  else if (handle === 0) sink.tuple(NO_ROW_BYTES, 0, 1);
  else give(engine, handle, sink);
}

/**
 * Returns the handle of the key's row, 0 if there is none, or `REFUSED` unless the key is a valid, full key of `index`.
 * A router combines the lookups of several callers in one request, so an error would fail all of them.
 */
function find(space: MemorySpace, index: MemoryIndex, bytes: Uint8Array, keyAt: number): number {
  if (!index.isExact || !isArrayAt(bytes, keyAt)) return REFUSED;
  if (fieldCount(bytes, keyAt) !== index.order.ownParts) return REFUSED;
  if (fits(index, bytes, keyAt)) return findVisible(space, index, bytes, keyAt);
  let key: Uint8Array;
  try {
    key = convertedKey(space, index, bytes, keyAt);
  } catch (error) {
    if (error instanceof ClusterError) return REFUSED;
    throw error;
  }
  return fits(index, key, 0) ? findVisible(space, index, key, 0) : REFUSED;
}

function fits(index: MemoryIndex, bytes: Uint8Array, keyAt: number): boolean {
  try {
    index.keys.check(bytes, keyAt);
    return true;
  } catch (error) {
    if (error instanceof ClusterError) return false;
    throw error;
  }
}
