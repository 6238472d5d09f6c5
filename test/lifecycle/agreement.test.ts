import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Agreement, type Sample, TOLERANCE } from './agreement.ts';

const HEALTHY = {
  isServed: true,
  hasFault: false,
  isReady: true,
  isDegraded: false,
  isChanging: false,
};
const STEP_MS = TOLERANCE.ms / 4;

function verdictOf(changes: readonly Partial<Sample>[]): string | undefined {
  const agreement = new Agreement();
  return changes
    .map((change, at) => agreement.add({ ...HEALTHY, atMs: at * STEP_MS, ...change }))
    .find((verdict) => verdict !== undefined);
}

const lasting = (change: Partial<Sample>): Partial<Sample>[] =>
  Array<typeof change>(5).fill(change);

describe('the agreement of the conditions with a client', () => {
  it('finds a lasting disagreement of either condition, in either direction', () => {
    assert.deepEqual(
      [
        { isServed: false, isDegraded: true },
        { isReady: false },
        { isServed: false, isReady: false },
        { isDegraded: true },
      ].map((change) => verdictOf(lasting(change))),
      [
        'For 20 s, Ready is True, but writes fail',
        'For 20 s, Ready is not True, but writes succeed',
        'For 20 s, Degraded is not True, but writes fail',
        'For 20 s, Degraded is True, but nothing is wrong',
      ],
    );
  });

  it('accepts a reported outage, a planned stop, and a fault that clients do not notice', () => {
    for (const change of [
      { isServed: false, isReady: false, isDegraded: true },
      { isServed: false, isReady: false, isChanging: true },
      { hasFault: true, isDegraded: true },
    ])
      assert.equal(verdictOf(lasting(change)), undefined);
  });

  it('accepts a lag, and a stall between two samples', () => {
    const lag = lasting({ isReady: false }).slice(1);
    assert.equal(verdictOf([...lag, {}, ...lag]), undefined);
    assert.equal(verdictOf([{ isReady: false }, { isReady: false, atMs: 60_000 }]), undefined);
  });
});
