/**
 * Counts the entries of an index range from the ranks of its ends, without reading its rows.
 *
 * Ranks include the rows that a bucket move hides. While there are any, a count reads either those rows or the range,
 * whichever is smaller, and subtracts the hidden rows of the range.
 */
import { encodeWith } from '../../../net/core/msgpack/encode.ts';
import type { KeyRange, SelectOptions } from '../engine.ts';
import { storedKey } from '../spaces/space-definition.ts';
import { encodeKey } from '../spaces/tuple-bytes.ts';
import { walkBucket } from './buckets/bucket-walk.ts';
import { BUCKET_INDEX, type ShardedRows } from './buckets/sharded-rows.ts';
import type { MemoryIndex } from './indexes/memory-index.ts';
import type { MemorySpace } from './memory-space.ts';
import { PathIndex } from './paths/path-index.ts';
import {
  admitsSide,
  checkHashRange,
  isDownward,
  isInRange,
  iterators,
  type Range,
  Selection,
} from './selection.ts';
import type { ScanOwner } from './stable-scan.ts';

/** Consecutive entries of an index. */
interface Span {
  readonly index: MemoryIndex;
  readonly size: number;
  /** The ranges that decide where the span starts and ends. Without one, it reaches that end of the index. */
  readonly lower: Range | undefined;
  readonly upper: Range | undefined;
}

const WHOLE_INDEX: Range = rangeOf(new Uint8Array(0), iterators.GE, 0, 0);
/** Finding the span of a bucket costs about as much as reading this many rows. */
const ROWS_PER_SPAN = 16;

/** Counts the visible rows of a memory or disk space. The bucket `seen` is visible even if it has been sent away. */
export function countSpace(space: MemorySpace, seen: number): number {
  const { overlay, sharding } = space;
  if (overlay === undefined) return countVisible(space, spanOf(space.primary(), []), seen);
  const hidden = sharding?.hidesSome === true ? hiddenIds(sharding, seen) : [];
  return overlay.count() - countBuckets(space, hidden);
}

/** Counts the rows of buckets, even if they are hidden. In a disk space, this reads them. */
export function countBuckets(space: MemorySpace, bucketIds: readonly number[]): number {
  let count = 0;
  for (const bucketId of bucketIds) {
    if (space.overlay === undefined)
      count += spanOfBucket(space.indexByName(BUCKET_INDEX), bucketId).size;
    else walkBucket(space, { bucketId }, () => (count += 1));
  }
  return count;
}

/** Counts what a select without `after` returns from a memory space, and rejects what it rejects. */
export function countOfKey(
  space: MemorySpace,
  given: readonly unknown[],
  options: SelectOptions,
  owner: ScanOwner,
): number {
  const { iterator = 'EQ', offset = 0, limit = Number.POSITIVE_INFINITY } = options;
  const index = space.indexByName(options.index);
  const key = storedKey(space.definition, index.definition, given);
  if (index.definition.type === 'hash')
    checkHashRange(space, index, { iterator: iterators[iterator], keyParts: key.length });
  const count = countRanges(space, index, [{ iterator, key }], owner);
  return Math.max(0, Math.min(limit, count - offset));
}

/** Counts the visible entries that are in all the ranges, in an index of a memory space. */
export function countRanges(
  space: MemorySpace,
  index: MemoryIndex,
  given: readonly KeyRange[],
  owner: ScanOwner,
): number {
  const writer = owner.scratch();
  const ranges: Range[] = [];
  for (const { iterator, key } of given) {
    if (key.length === 0) continue;
    const keyAt = writer.length;
    encodeKey(index.order, key, writer);
    ranges.push(rangeOf(writer.bytes, iterators[iterator], keyAt, key.length));
  }
  // A later key may have moved the writer to a larger buffer.
  for (const range of ranges) range.bytes = writer.bytes;
  return countVisible(space, spanOf(index, ranges), owner.seen);
}

function rangeOf(bytes: Uint8Array, iterator: number, keyAt: number, keyParts: number): Range {
  return { bytes, iterator, keyAt, keyParts, afterAt: -1 };
}

/** Returns the entries that are in all the ranges. No key may be empty. */
function spanOf(index: MemoryIndex, ranges: readonly Range[]): Span {
  let [from, to] = [0, index.size];
  let lower: Range | undefined;
  let upper: Range | undefined;
  for (const range of ranges) {
    const { tree, order } = index;
    const { iterator } = range;
    const isEqual = iterator === iterators.EQ || iterator === iterators.REQ;
    order.probeKey(range.bytes, range.keyAt, range.keyParts);
    const start = isEqual || !isDownward(iterator) ? tree.rank(iterator === iterators.GT) : 0;
    const end = isEqual || isDownward(iterator) ? tree.rank(iterator !== iterators.LT) : to;
    if (start > from) lower = range;
    if (end < to) upper = range;
    from = Math.max(from, start);
    to = Math.min(to, end);
  }
  return { index, size: Math.max(0, to - from), lower, upper };
}

function spanOfBucket(index: MemoryIndex, bucketId: number): Span {
  const key = encodeWith((writer) => writer.value([bucketId]));
  return spanOf(index, [rangeOf(key, iterators.EQ, 0, 1)]);
}

function hiddenIds({ buckets }: ShardedRows, seen: number): readonly number[] {
  return buckets.hiddenIds().filter((id) => id !== seen);
}

function countVisible(space: MemorySpace, span: Span, seen: number): number {
  const { sharding } = space;
  if (sharding?.hidesSome !== true) return span.size;
  const byBucket = space.indexes.find(({ definition }) => definition.name === BUCKET_INDEX);
  if (byBucket !== undefined && span.size > ROWS_PER_SPAN * sharding.buckets.hiddenCount) {
    const buckets = hiddenIds(sharding, seen).map((id) => spanOfBucket(byBucket, id));
    const hidden = buckets.reduce((sum, { size }) => sum + size, 0);
    if (span.index === space.primary() && span.size === span.index.size) return span.size - hidden;
    if (hidden < span.size) {
      const inSpan = (row: number): number => entriesIn(span, row);
      return buckets.reduce((left, bucket) => left - sumOver(space, bucket, inSpan), span.size);
    }
  }
  return sumOver(space, span, (row) => Number(!sharding.isHidden(row, seen)));
}

/** Adds up a number for the row of each entry of a span. `numberOf` may search any index. */
function sumOver(space: MemorySpace, span: Span, numberOf: (row: number) => number): number {
  const { index, size, lower = WHOLE_INDEX } = span;
  const selection = new Selection();
  // An equality would compare each entry with the search key, which `numberOf` may replace.
  const iterator = lower.iterator === iterators.GT ? iterators.GT : iterators.GE;
  selection.startUnchecked(space, index, { ...lower, iterator });
  let sum = 0;
  for (let left = size; left > 0; left--) sum += numberOf(selection.nextOfAll());
  return sum;
}

/** Returns how many of a row's entries are in the span. Only a multikey index can have more than one. */
function entriesIn({ index, lower = WHOLE_INDEX, upper = WHOLE_INDEX }: Span, row: number): number {
  if (index instanceof PathIndex) {
    return index
      .entriesOf(row)
      .filter((entry) => isInRange(index, lower, entry) && isInRange(index, upper, entry)).length;
  }
  index.order.probeHandle(row);
  if (index.order.isExcluded()) return 0;
  return Number(hasRow(index, lower, row) && hasRow(index, upper, row));
}

function hasRow({ order }: MemoryIndex, range: Range, row: number): boolean {
  order.probeKey(range.bytes, range.keyAt, range.keyParts);
  return admitsSide(range, order.compare(row));
}
