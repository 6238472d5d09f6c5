import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SeededRandom } from '../../../../testing/seeded-random.ts';
import { findHint, NODE_ENTRIES } from './node-pool.ts';

describe('findHint', () => {
  it('agrees with a linear search in nodes of every size, whatever the neighbouring nodes hold', () => {
    const random = new SeededRandom(1);
    for (let count = 0; count <= NODE_ENTRIES; count++) {
      const own = Float64Array.from({ length: count }, () => 1 + random.integer(count)).sort();
      const hints = Float64Array.of(Infinity, ...own, 0);
      for (let hint = 0; hint <= count + 1; hint++) {
        const below = own.filter((each) => each < hint).length;
        assert.equal(findHint(hints, 1, 1 + count, hint), 1 + below);
      }
    }
  });
});
