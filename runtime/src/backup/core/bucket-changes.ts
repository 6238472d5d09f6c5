/**
 * Extracts the changes of the `_bucket` space from WAL batches, and converts bucket rows to and from runs (ranges of
 * consecutive buckets with the same state).
 */
import { decode } from '../../net/core/msgpack/decode.ts';
import { skip } from '../../net/core/msgpack/skip.ts';
import { type BucketRow, fromBucketTuple } from '../../storage/core/buckets/bucket-row.ts';
import { fieldCount, firstField, integerAt } from '../../storage/core/memory/tuples/raw-values.ts';
import { rowKinds } from '../../storage/core/rows.ts';
import { type Batch, lastSequence } from '../../storage/wal/core/log-format.ts';
import type { BucketChange, BucketRuns } from './layout.ts';

export type BucketState = Pick<BucketRow, 'status' | 'generation'>;

export function toRuns(rows: Iterable<BucketState & { readonly id: number }>): BucketRuns {
  const runs: BucketRuns = [];
  for (const { id, status, generation } of rows) {
    const last = runs.at(-1);
    if (last?.[1] === id - 1 && last[2] === status && last[3] === generation) last[1] = id;
    else runs.push([id, id, status, generation]);
  }
  return runs;
}

export function* fromRuns(runs: BucketRuns): Generator<readonly [number, BucketState]> {
  for (const [first, last, status, generation] of runs) {
    const state = { status, generation };
    for (let id = first; id <= last; id++) yield [id, state];
  }
}

export function bucketChangesOf(batches: readonly Batch[], space: number | null): BucketChange[] {
  if (space === null) return [];
  return batches.flatMap((batch): BucketChange[] => {
    const rows = bucketRowsOf(batch.payload, space);
    return rows.length === 0 ? [] : [[batch.firstSequence - 1, lastSequence(batch), toRuns(rows)]];
  });
}

function bucketRowsOf(payload: Uint8Array, space: number): readonly BucketRow[] {
  return storedTuplesOf(payload, space).flatMap(
    (at) => fromBucketTuple(decode(payload, at) as readonly unknown[]) ?? [],
  );
}

/** Returns the offsets of the tuples that a WAL batch stores in a space. */
export function storedTuplesOf(payload: Uint8Array, space: number): number[] {
  const offsets: number[] = [];
  let at = firstField(payload, 0);
  for (let left = fieldCount(payload, 0); left > 0; left--) {
    const kindAt = firstField(payload, at);
    if (payload[kindAt] === rowKinds.replace && integerAt(payload, kindAt + 1) === space)
      offsets.push(skip(payload, kindAt + 1));
    at = skip(payload, at);
  }
  return offsets;
}
