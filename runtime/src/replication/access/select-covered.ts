/**
 * Serves a router's request for a range of rows from all buckets on this instance. The wire format is defined in
 * `net/core/iproto/covered-range.ts`.
 *
 * A reply consists of rows and a "cover", which tells the router which buckets were read. The rows and the cover are
 * read in one synchronous step, and rows of buckets that are not readable here are skipped. The reply therefore has
 * rows from exactly the buckets that the cover describes.
 */

import { ClusterError } from '../../foundation/errors.ts';
import { RANGE_BYTES_MAX, RANGE_ROWS_MAX } from '../../net/core/iproto/covered-range.ts';
import { MsgpackReader } from '../../net/core/msgpack/decode.ts';
import { decodeAs, exactKeys } from '../../net/core/msgpack/decode-exact.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { isArrayAt, skip } from '../../net/core/msgpack/skip.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import {
  type MergedRange,
  type MergedVisitor,
  mergeDisk,
} from '../../storage/core/disk/disk-merge.ts';
import type { MemoryIndex } from '../../storage/core/memory/indexes/memory-index.ts';
import type { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { MemorySpace } from '../../storage/core/memory/memory-space.ts';
import { iterators, type Range, Selection } from '../../storage/core/memory/selection.ts';
import { copyFields, copySortFields } from '../../storage/core/memory/tuples/copy-fields.ts';
import { encodeKey } from '../../storage/core/spaces/tuple-bytes.ts';
import type { EncodedTuple } from '../../storage/core/tuple-update.ts';
import type { DataRequest, TupleSink } from '../../storage/iproto-storage.ts';

const KEY_ITEMS = 5;
const iteratorNumbers: ReadonlySet<unknown> = new Set(Object.values(iterators));

interface RangeQuery {
  readonly index: MemoryIndex;
  readonly range: Range;
  readonly fields: readonly number[] | undefined;
}

interface Output {
  readonly sink: TupleSink;
  /** A reusable buffer, in which each value of the reply is encoded before it is passed to `sink`. */
  readonly out: MsgpackWriter;
}

export function selectCovered(
  engine: MemoryEngine,
  space: MemorySpace,
  request: Pick<DataRequest, 'bytes' | 'keyAt' | 'limit'>,
  { sink, out }: Output,
): void {
  const { limit } = request;
  if (limit < 1 || limit > RANGE_ROWS_MAX) {
    const message = `One request may ask for 1 to ${RANGE_ROWS_MAX} rows.`;
    throw new ClusterError('REQUEST_INVALID', { field: 'limit', message });
  }
  const query = readQuery(space, request);
  engine.operations.select += 1;
  const batch = { rows: 0, bytes: 0, isFull: false };
  const end = (last: EncodedTuple | undefined): void => {
    const { count, sum } = engine.buckets.cover;
    out.length = 0;
    out.arrayHeader(3);
    out.uint(count);
    out.uint(sum);
    if (last === undefined) out.nil();
    else
      copySortFields(
        out,
        [...query.index.definition.parts, ...space.primary().definition.parts],
        last,
      );
    sink.tuple(out.bytes, 0, out.length);
  };
  walk(engine, { space, index: query.index, range: query.range, limit }, (bytes, start, rowEnd) => {
    const row = { bytes, start, end: rowEnd };
    out.length = 0;
    copyFields(out, query.fields, row);
    sink.tuple(out.bytes, 0, out.length);
    batch.rows += 1;
    batch.bytes += out.length;
    batch.isFull = batch.rows === limit || batch.bytes >= RANGE_BYTES_MAX;
    // `end` copies this row's sort fields into the reply, so that the next batch can continue after the row. That must
    // happen now, because the row of a disk space is valid only during this callback.
    if (batch.isFull) end(row);
    return !batch.isFull;
  });
  if (!batch.isFull) end(undefined);
}

/** Visits the visible rows of the range, until `visit` returns false. */
function walk(engine: MemoryEngine, merged: MergedRange, visit: MergedVisitor): void {
  const { space, index, range } = merged;
  if (space.overlay !== undefined) return mergeDisk(merged, visit);
  const { arena } = engine.memory;
  const selection = new Selection();
  selection.start(space, index, range);
  for (let handle = selection.next(); handle !== 0; handle = selection.next()) {
    const start = arena.startOf(handle);
    if (!visit(arena.chunkOf(handle), start, start + arena.sizeOf(handle), handle)) return;
  }
}

function readQuery(
  space: MemorySpace,
  { bytes, keyAt: listAt }: Pick<DataRequest, 'bytes' | 'keyAt'>,
): RangeQuery {
  const reader = new MsgpackReader(bytes);
  reader.position = listAt;
  if (reader.arrayHeader() !== KEY_ITEMS) throw malformed();
  const name = reader.value();
  const iterator = reader.value();
  const keyAt = reader.position;
  const afterAt = skip(bytes, keyAt);
  const fieldsAt = skip(bytes, afterAt);
  reader.position = fieldsAt;
  const fields = reader.value() ?? undefined;
  const isRange = typeof name === 'string' && iteratorNumbers.has(iterator);
  if (!isRange || !isArrayAt(bytes, keyAt) || !isFieldList(fields)) throw malformed();
  const index = space.indexByName(name);
  // The key is decoded and encoded again, as in an ordinary select through the storage service, so that this fast path
  // accepts the same key values.
  const out = new MsgpackWriter();
  encodeKey(index.definition, decodeAs(exactKeys, bytes.subarray(keyAt, afterAt)) as Tuple, out);
  const keyEnd = out.length;
  out.raw(bytes, afterAt, fieldsAt);
  const range = {
    bytes: out.bytes,
    iterator: iterator as number,
    keyAt: 0,
    keyParts: index.keys.check(out.bytes, 0),
    afterAt: isArrayAt(bytes, afterAt) ? keyEnd : -1,
  };
  return { index, range, fields };
}

function isFieldList(value: unknown): value is readonly number[] | undefined {
  if (value === undefined) return true;
  return Array.isArray(value) && value.every((field) => Number.isInteger(field) && field >= 0);
}

function malformed(): ClusterError {
  return new ClusterError('REQUEST_INVALID', {
    field: 'key',
    message: 'The key must list an index name, an iterator, a key, a position and field numbers.',
  });
}
