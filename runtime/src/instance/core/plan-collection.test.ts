import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { planCollection } from './plan-collection.ts';

const plan = (residentMib: number, grownMib: number) =>
  planCollection({
    limitBytes: 512 * 2 ** 20,
    residentBytes: residentMib * 2 ** 20,
    grownBytes: grownMib * 2 ** 20,
  });

describe('planCollection', () => {
  it('leaves collections to V8 while there is room', () => {
    assert.equal(plan(300, 100).collects, false);
  });

  it('collects sooner, and checks more often, the nearer the limit is', () => {
    assert.deepEqual([plan(380, 10).collects, plan(380, 30).collects], [false, true]);
    assert.equal(plan(470, 10).collects, true);
    assert.ok(plan(470, 0).nextCheckMs < plan(300, 0).nextCheckMs);
  });

  it('does not collect if there is nothing to gain', () => {
    assert.equal(plan(510, 1).collects, false);
  });
});
