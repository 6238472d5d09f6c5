import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { describe, it } from 'node:test';
import { systemClock } from './clock.ts';
import { TIMER_MS_MAX, timerMs } from './timer-delay.ts';

describe('a sleep of the system clock', () => {
  const reason = new Error('not needed');
  const isReason = (error: unknown): boolean => error === reason;

  for (const delayMs of [0, 1]) {
    it(`of ${delayMs} ms leaves no listener on its signal`, async () => {
      const { signal } = new AbortController();
      await systemClock.sleep(delayMs, signal);
      assert.deepEqual(getEventListeners(signal, 'abort'), []);
    });
  }

  it('rejects with the reason of its signal, and does not keep the process alive', async () => {
    const ended = new AbortController();
    const before = process.getActiveResourcesInfo();
    const sleeping = systemClock.sleep(60_000, ended.signal);
    ended.abort(reason);
    assert.deepEqual(process.getActiveResourcesInfo(), before);
    await assert.rejects(sleeping, isReason);
  });

  for (const delayMs of [2 ** 31, 2 ** 32 + 1, Infinity]) {
    it(`of ${delayMs} ms outlasts a short one, and so does a timeout`, async () => {
      const ended = new AbortController();
      const sleeping = systemClock.sleep(delayMs, ended.signal);
      const timeout = AbortSignal.timeout(timerMs(delayMs));
      await systemClock.sleep(5);
      ended.abort(reason);
      await assert.rejects(sleeping, isReason);
      assert.equal(timeout.aborted, false);
    });
  }

  it('lasts its whole time if that takes several timers', async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] });
    let hasEnded = false;
    void systemClock.sleep(2 * TIMER_MS_MAX + 10).then(() => (hasEnded = true));
    const seen: boolean[] = [];
    for (const stepMs of [TIMER_MS_MAX, TIMER_MS_MAX, 9, 1]) {
      t.mock.timers.tick(stepMs);
      await Promise.resolve();
      seen.push(hasEnded);
    }
    assert.deepEqual(seen, [false, false, false, true]);
  });

  it('does not start if its signal has already aborted', async () => {
    await assert.rejects(systemClock.sleep(60_000, AbortSignal.abort(reason)), isReason);
  });
});
