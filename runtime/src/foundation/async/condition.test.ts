import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { Condition } from './condition.ts';

function waiting(limitMs?: number, isMet = false) {
  const clock = new SimulatedClock();
  const condition = new Condition(clock);
  const stop = new AbortController();
  const state = { isMet, checks: 0, hasEnded: false };
  const check = (): boolean => {
    state.checks += 1;
    return state.isMet;
  };
  void condition.until(check, stop.signal, limitMs).then(() => {
    state.hasEnded = true;
  });
  return { clock, condition, stop, state };
}

describe('Condition', () => {
  it('does not wait for a predicate that is already true', async () => {
    const { clock, state } = waiting(undefined, true);
    await clock.advance(0);
    assert.equal(state.hasEnded, true);
  });

  it('waits without polling until a notification finds the predicate true', async () => {
    const { clock, condition, state } = waiting();
    condition.notify();
    await clock.advance(3_600_000);
    assert.deepEqual(state, { isMet: false, checks: 2, hasEnded: false });
    state.isMet = true;
    condition.notify();
    condition.notify();
    await clock.advance(0);
    assert.deepEqual(state, { isMet: true, checks: 3, hasEnded: true });
  });

  it('ends at the limit', async () => {
    const { clock, state } = waiting(1000);
    await clock.advance(999);
    assert.equal(state.hasEnded, false);
    await clock.advance(1);
    assert.equal(state.hasEnded, true);
  });

  it('ends when the signal aborts', async () => {
    const { clock, stop, state } = waiting();
    stop.abort();
    await clock.advance(0);
    assert.equal(state.hasEnded, true);
  });
});
