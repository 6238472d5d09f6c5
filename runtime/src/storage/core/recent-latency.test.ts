import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { RecentLatency } from './recent-latency.ts';

function sustained(samples: readonly number[], nowMs = 7000): number {
  const latency = new RecentLatency();
  for (const [second, ms] of samples.entries()) latency.add(ms, second * 1000);
  return latency.sustainedMs(nowMs);
}

describe('the sustained latency', () => {
  it('ignores one pause of any length', () => {
    assert.equal(sustained([1, 1, 1, 1, 60_000]), 1);
  });

  it('outlasts a fast moment, but not a quiet time', () => {
    const samples = [300, 300, 1, 300, 300, 300, 1];
    assert.deepEqual([sustained(samples), sustained(samples, 30_000)], [300, 0]);
  });

  it('needs fewer operations if they are long', () => {
    assert.equal(sustained([3000, 3000]), 3000);
  });
});
