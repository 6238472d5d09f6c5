import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { hasSettled, median, orderOfRound } from './statistics.ts';

describe('the median', () => {
  it('is the middle value, in any input order', () => {
    assert.equal(median([9, 1, 5]), 5);
  });

  it('is the mean of the two middle values of an even count', () => {
    assert.equal(median([4, 1, 100, 2]), 3);
  });

  it('is not affected by one outlier', () => {
    assert.equal(median([10, 11, 12, 11, 90_000]), 11);
  });

  it('of an empty list is NaN', () => {
    assert.equal(median([]), Number.NaN);
  });
});

describe('the order of a round', () => {
  it('rotates with each round, and wraps around', () => {
    const rounds = [0, 1, 2, 3].map((round) => orderOfRound(['a', 'b', 'c'], round).join(''));
    assert.deepEqual(rounds, ['abc', 'bca', 'cab', 'abc']);
  });

  it('is empty for an empty list', () => {
    assert.deepEqual(orderOfRound([], 3), []);
  });
});

describe('a warm-up', () => {
  it('is over when the last rounds are no cheaper than those before them', () => {
    assert.equal(hasSettled([10, 10, 10], 2), false);
    assert.equal(hasSettled([30, 20, 10, 10], 2), false);
    assert.equal(hasSettled([30, 20, 10, 10, 9.9, 9.8], 2), true);
  });
});
