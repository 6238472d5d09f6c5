import assert from 'node:assert/strict';
import { it } from 'node:test';
import { BucketLoads } from './bucket-loads.ts';

function setUp(): { loads: BucketLoads; pass: (seconds: number, busyId?: number) => void } {
  let nowMs = 0;
  const loads = new BucketLoads({ monotonicMs: () => nowMs });
  const pass = (seconds: number, busyId?: number): void => {
    for (let second = 0; second < seconds; second++) {
      if (busyId !== undefined) loads.add(busyId, 100);
      nowMs += 1000;
      if (nowMs % 30_000 === 0) loads.advance();
    }
  };
  return { loads, pass };
}

it('a load is unknown at first, and is forgotten within a minute', () => {
  const { loads, pass } = setUp();
  pass(10, 7);
  assert.deepEqual([loads.of([7]), loads.of([])], [undefined, []]);
  pass(35, 7);
  assert.deepEqual(loads.of([7, 8]), [100_000, 0]);
  pass(60);
  assert.deepEqual(loads.of([7]), [0]);
});

it('a bucket that moves keeps its load, until its new owner has measured it', () => {
  const { loads, pass } = setUp();
  pass(3);
  loads.arrived(7, 100_000);
  for (let second = 0; second < 100; second++) {
    assert.deepEqual(loads.of([7]), [100_000]);
    pass(1, 7);
  }
  pass(60);
  assert.deepEqual(loads.of([7]), [0]);
});
