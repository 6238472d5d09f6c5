import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BucketStatus } from '../../contract/sharding.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import type { BucketChange } from './layout.ts';
import { settleBuckets } from './settle-buckets.ts';

const SETS = [0, 1, 2];
const BUCKETS = [1, 2, 3];

interface Row {
  readonly time: number;
  readonly bucket: number;
  readonly status: BucketStatus;
  readonly generation: number;
  /**
   * How many writes the replica set's copy of the bucket has after this row, or undefined if the copy is incomplete.
   */
  readonly writes: number | undefined;
}

/** Buckets that are written to and moved at random, one WAL row at a time. Some transfers are aborted. */
function simulate(random: SeededRandom): {
  wals: Row[][];
  writesAt: (bucket: number, time: number) => number;
} {
  const wals: Row[][] = SETS.map(() => []);
  let time = 0;
  function* life(bucket: number): Generator<number, never> {
    let [owner, generation, writes] = [0, 1, 0];
    const log = (set: number, status: BucketStatus, of: number, isWhole: boolean): number =>
      wals[set]!.push({
        time: ++time,
        bucket,
        status,
        generation: of,
        writes: isWhole ? writes : undefined,
      });
    for (;;) {
      writes++;
      yield log(owner, 'active', generation, true);
      const [from, to] = [owner, random.pick(SETS.filter((set) => set !== owner))];
      // A large bucket is first copied while it is writable.
      if (random.chance(0.3)) {
        yield log(from, 'active', ++generation, true);
        yield log(to, 'receiving', generation, false);
        writes++;
        yield log(from, 'active', generation, true);
      }
      const next = generation + 1;
      yield log(from, 'sending', generation, true);
      yield log(to, 'receiving', next, false);
      yield log(to, 'received', next, true);
      const isCommitted = random.chance(0.7);
      const loser = isCommitted ? from : to;
      if (isCommitted) {
        yield log(from, 'sent', next, true);
        owner = to;
      }
      generation = next;
      yield log(owner, 'active', generation, true);
      writes++;
      yield log(owner, 'active', generation, true);
      yield log(loser, 'garbage', next, false);
      yield log(loser, 'gone', next, false);
    }
  }
  const lives = BUCKETS.map(life);
  for (const one of lives) one.next();
  while (time < 150) random.pick(lives).next();
  const writesAt = (bucket: number, at: number): number =>
    Math.max(
      ...wals
        .flat()
        .filter((row) => row.bucket === bucket && row.time <= at)
        .map((row) => row.writes ?? 0),
    );
  return { wals, writesAt };
}

describe('settleBuckets', () => {
  it('gives each bucket one whole copy with all writes before the earliest cut, wherever the cuts are', () => {
    let cutBack = 0;
    for (let seed = 1; seed <= 2000; seed++) {
      const random = new SeededRandom(seed);
      const { wals, writesAt } = simulate(random);
      const times = SETS.map(() => BUCKETS.length + random.integer(140));
      const histories = wals.map((wal, set) => ({
        runs: [],
        floor: 0,
        until: wal.filter((row) => row.time <= times[set]!).length,
        changes: wal.map(
          ({ bucket, status, generation }, at): BucketChange => [
            at,
            at + 1,
            [[bucket, bucket, status, generation]],
          ],
        ),
      }));
      const { sets, lost, doubled } = settleBuckets(histories);
      const earliest = Math.min(...times);
      assert.deepEqual([lost, doubled], [[], []], `seed ${seed}`);
      for (const bucket of BUCKETS) {
        const copies = sets.flatMap(({ until, buckets }, set) =>
          buckets.some(
            ([first, last, fix]) => fix === 'active' && first <= bucket && bucket <= last,
          )
            ? [wals[set]!.slice(0, until).findLast((row) => row.bucket === bucket)?.writes ?? -1]
            : [],
        );
        assert.equal(copies.length, 1, `seed ${seed}`);
        assert.ok(copies[0]! >= writesAt(bucket, earliest), `seed ${seed}`);
      }
      assert.ok(
        sets.every(({ until }, set) => (wals[set]![until]?.time ?? 999) > earliest),
        `seed ${seed}`,
      );
      cutBack += Number(sets.some(({ until }, set) => until < histories[set]!.until));
    }
    assert.ok(cutBack > 0);
  });

  it('reports a bucket that has left for a replica set that is not there', () => {
    const { lost } = settleBuckets([
      { runs: [[7, 7, 'gone', 2]], changes: [], floor: 5, until: 5 },
    ]);
    assert.deepEqual(lost, [7]);
  });
});
