import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { BucketStatus } from '../../../contract/sharding.ts';
import { SeededRandom } from '../../../testing/seeded-random.ts';
import type { BucketState } from '../../core/bucket-changes.ts';
import type { BucketChange } from '../../core/layout.ts';
import { findMisowned, isReadable, type PendingSet, planSteps } from './plan-steps.ts';

const SETS = [0, 1, 2];
const BUCKETS = [1, 2, 3];

/** Returns the WALs of a source whose buckets move at random, one row per change. Some transfers are aborted. */
function simulate(random: SeededRandom): readonly BucketChange[][] {
  const wals: BucketChange[][] = SETS.map(() => []);
  function* life(bucket: number): Generator<number> {
    let [owner, generation] = [0, 1];
    const log = (set: number, status: BucketStatus, of: number): number => {
      const { length } = wals[set]!;
      return wals[set]!.push([length, length + 1, [[bucket, bucket, status, of]]]);
    };
    yield log(owner, 'active', generation);
    for (let move = 0; move < 6; move++) {
      const [from, to] = [owner, random.pick(SETS.filter((set) => set !== owner))];
      const isCommitted = random.chance(0.7);
      // A large bucket is first copied while it is writable.
      if (random.chance(0.3)) {
        yield log(from, 'active', ++generation);
        yield log(to, 'receiving', generation);
      }
      yield log(from, 'sending', ++generation);
      yield log(to, 'receiving', generation);
      if (isCommitted || random.chance(0.5)) yield log(to, 'received', generation);
      if (isCommitted) yield log(from, 'sent', generation);
      owner = isCommitted ? to : from;
      yield log(owner, 'active', generation);
      yield log(isCommitted ? from : to, 'garbage', generation);
      yield log(isCommitted ? from : to, 'gone', generation);
    }
  }
  let lives = BUCKETS.map(life);
  for (const one of lives) one.next();
  while (lives.length > 0) {
    const one = random.pick(lives);
    if (one.next().done === true) lives = lives.filter((other) => other !== one);
  }
  return wals;
}

function tableAt(wal: readonly BucketChange[], row: number): Map<number, BucketState> {
  const runs = wal.slice(0, row).flatMap(([, , changed]) => changed);
  return new Map(runs.map(([id, , status, generation]) => [id, { status, generation }]));
}

function pending(
  wals: readonly BucketChange[][],
  rows: readonly number[],
  until: readonly number[],
): PendingSet[] {
  return wals.map((wal, set) => ({
    ...{ group: 'default', applied: rows[set]!, table: tableAt(wal, rows[set]!) },
    ...{ until: until[set]!, changes: wal.slice(rows[set]) },
  }));
}

it('every bucket has one owner wherever the archive ends and a step fails, and the standby reaches the end', () => {
  const play = (seed: number): void => {
    const random = new SeededRandom(seed);
    const wals = simulate(random);
    const tables = (at: readonly number[]) => wals.map((wal, set) => tableAt(wal, at[set]!));
    const ends = wals.map(({ length }) => length);
    let rows: readonly number[] = [BUCKETS.length, 0, 0];
    for (let round = 0; round < 12; round++) {
      const until = rows.map((row, set) => Math.min(row + random.integer(15), ends[set]!));
      const { steps } = planSteps(pending(wals, rows, until), random.chance(0.8));
      for (const step of steps) {
        assert.ok(
          step.every((row, set) => row >= rows[set]! && row <= until[set]!),
          `seed ${seed}`,
        );
        const partly = rows.map((row, set) => row + random.integer(step[set]! - row + 1));
        for (const at of [partly, step])
          assert.equal(findMisowned(tables(at), BUCKETS.length), undefined, `seed ${seed}`);
        const hasFailed = random.chance(0.1);
        rows = hasFailed ? partly : step;
        if (hasFailed) break;
      }
    }
    assert.deepEqual(planSteps(pending(wals, rows, ends)).ends, ends, `seed ${seed}`);
  };
  for (let seed = 1; seed <= 300; seed++) play(seed);
});

it('a round ends where every bucket can be read', () => {
  for (let seed = 1; seed <= 300; seed++) {
    const random = new SeededRandom(seed);
    const wals = simulate(random);
    let rows: readonly number[] = [BUCKETS.length, 0, 0];
    for (let round = 0; round < 8; round++) {
      const until = rows.map((row, set) => Math.min(row + random.integer(20), wals[set]!.length));
      rows = planSteps(pending(wals, rows, until)).ends;
      const tables = wals.map((wal, set) => tableAt(wal, rows[set]!));
      for (const bucket of BUCKETS)
        assert.equal(tables.filter((one) => isReadable(one.get(bucket))).length, 1, `seed ${seed}`);
    }
  }
});
