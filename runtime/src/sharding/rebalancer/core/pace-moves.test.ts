import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { chooseBuckets, nextPause, transferSize } from './pace-moves.ts';

describe('the pace of transfers', () => {
  const sizes: readonly (readonly [
    name: string,
    last: { buckets: number; chunks: number } | undefined,
    here: number,
    want: number,
  ])[] = [
    ['starts with a small batch', undefined, 30_000, 4],
    ['grows while the buckets have few rows', { buckets: 4, chunks: 1 }, 30_000, 8],
    ['never exceeds a small share of the local buckets', { buckets: 12, chunks: 0 }, 1500, 6],
    ['shrinks when the buckets have many rows', { buckets: 8, chunks: 48 }, 30_000, 4],
    ['moves a large bucket alone', { buckets: 1, chunks: 500 }, 30_000, 1],
    ['moves one of the last few buckets', { buckets: 1, chunks: 1 }, 3, 1],
  ];
  for (const [name, last, here, want] of sizes) {
    it(name, () => assert.equal(transferSize(last, here), want));
  }

  it('pauses longer on a busy event loop, and not at all on an idle one', () => {
    const pauses: number[] = [];
    let pause = 0;
    for (const lateMs of [0, 0.3, 3, 10, 10, 30, 0, 0, 0, 0, 0, 0]) {
      pause = nextPause(pause, lateMs);
      pauses.push(pause);
    }
    assert.deepEqual(pauses, [0, 0, 9, 30, 30, 40, 20, 10, 5, 2.5, 1.25, 0]);
  });
});

describe('the choice of buckets to send', () => {
  const busy = new Set([9, 10]);
  const choose = (count: number, active = [1, 2, 3, 9, 10]): readonly number[] =>
    chooseBuckets(active.toReversed(), count, (id) => busy.has(id));

  it('takes the highest ids that have no running write function', () => {
    assert.deepEqual(choose(2), [2, 3]);
    assert.deepEqual(choose(9), [1, 2, 3]);
    assert.deepEqual(choose(0), []);
    assert.deepEqual(choose(3, []), []);
  });

  it('takes one busy bucket if there is no other', () => {
    assert.deepEqual(choose(2, [9, 10]), [10]);
  });
});
