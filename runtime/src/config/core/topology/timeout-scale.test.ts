import assert from 'node:assert/strict';
import { it } from 'node:test';
import { timeoutScaleOf } from '../read-sections.ts';

it('lengthens timeouts in proportion to a lease TTL above 8 s, by at most five times', () => {
  const scaleOf = (ttl: number | string): number =>
    timeoutScaleOf({ sections: { topology: { failover: { fencing_ttl: ttl } } } });
  assert.deepEqual([2, 8, 16, 30, 600, 'invalid'].map(scaleOf), [1, 1, 2, 3.75, 5, 1]);
  assert.equal(timeoutScaleOf(undefined), 1);
});
