import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BucketStatus } from '../../contract/sharding.ts';
import type { BucketRow } from '../../storage/core/buckets/bucket-row.ts';
import { type Recovery, recoverBucket, recoverLost } from './recover-bucket.ts';

/** `this move`: of the transfer that is recovered, in generation 2. */
function row(status: BucketStatus, of: 'this move' | 'another' | number): BucketRow {
  const generation = typeof of === 'number' ? of : 2;
  return { id: 7, status, generation, peer: 'x', transfer: of === 'this move' ? 't' : null };
}

const cases: readonly (readonly [
  own: BucketStatus,
  other: BucketRow | undefined,
  next: Recovery['next'],
])[] = [
  ['receiving', row('sending', 'this move'), 'garbage'],
  ['receiving', row('sent', 'this move'), 'garbage'],
  // Whoever has received a bucket owns it only if the source has said so.
  ['received', row('sending', 'this move'), 'wait'],
  ['received', row('sent', 'this move'), 'active'],
  ['received', row('garbage', 'this move'), 'active'],
  ['received', row('gone', 'this move'), 'active'],
  ['received', row('active', 'another'), 'garbage'],
  ['received', row('sending', 3), 'garbage'],
  ['received', undefined, 'search'],
  // Whoever has not said so keeps it.
  ['sending', undefined, 'active'],
  ['sending', row('receiving', 'this move'), 'active'],
  ['sending', row('received', 'this move'), 'active'],
  ['sending', row('garbage', 'this move'), 'active'],
  ['sending', row('gone', 'this move'), 'active'],
  ['sending', row('active', 'this move'), 'sent'],
  ['sending', row('sending', 3), 'sent'],
  // What was given away is told until it is taken.
  ['sent', row('received', 'this move'), 'wait'],
  ['sent', row('active', 'this move'), 'garbage'],
  ['sent', row('pinned', 'this move'), 'garbage'],
  ['sent', row('gone', 3), 'garbage'],
  ['sent', row('gone', 'this move'), 'search'],
  ['sent', undefined, 'search'],
  ['active', row('active', 'another'), 'wait'],
];

describe('a bucket in whose move nobody is at work', () => {
  for (const [own, other, next] of cases) {
    const there =
      other === undefined
        ? 'unknown'
        : `${other.status} in ${other.transfer === null ? `generation ${other.generation}` : 'this move'}`;
    it(`that is ${own} here and ${there} there: ${next}`, () => {
      assert.equal(recoverBucket(row(own, 'this move'), other).next, next);
    });
  }

  it('is taken back only when no other replica set has it', () => {
    const own = row('sent', 'this move');
    const others = (...all: (BucketRow | undefined)[]): Recovery['next'] =>
      recoverLost(own, all).next;
    assert.equal(others(undefined, row('gone', 1), row('receiving', 2)), 'active');
    assert.equal(others(undefined, row('active', 3)), 'garbage');
    assert.equal(others(row('received', 2)), 'garbage');
    // What is older than this move was sent to whoever began it.
    assert.equal(others(row('active', 1)), 'active');
  });
});
