import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { findStrays } from './find-strays.ts';

describe('findStrays', () => {
  const one = { name: 'a', ranges: [{ first: 1, last: 50 }] };

  it('finds nothing if each bucket has one owner', () => {
    assert.equal(findStrays([one, { name: 'b', ranges: [{ first: 51, last: 100 }] }], 100), '');
  });

  it('lists the buckets with no owner, and those with several', () => {
    const other = { name: 'b', ranges: [{ first: 50, last: 87 }] };
    assert.equal(
      findStrays([one, other], 100),
      'No replica set has 88, 89, 90, 91, 92, 93, 94, 95, 96, 97 and 3 more: "tonearm rebalance remake" recreates them, empty. More than one replica set has 50 (a, b). Choose the one that received them last: "tonearm repair buckets --keep a --save ./rows" or "tonearm repair buckets --keep b --save ./rows" keeps its copies, and saves the others as files.',
    );
  });
});
