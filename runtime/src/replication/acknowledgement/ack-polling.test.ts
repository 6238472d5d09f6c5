import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { AckPolling, QUICK_MS } from './ack-polling.ts';

const [QUICK, SLOW] = [QUICK_MS / 2, 2 * QUICK_MS];

class Leader {
  nowMs = 0;
  logged = 0;
  isPolling = false;
  readonly polling = new AckPolling(
    {
      start: (mostMs) => {
        assert.equal(mostMs, QUICK_MS);
        this.isPolling = true;
      },
      stop: () => void (this.isPolling = false),
    },
    () => this.nowMs,
  );

  /** Commits rows one at a time, with these delays of the follower. Returns for how many of them it has polled. */
  commit(delaysMs: readonly number[]): number {
    return delaysMs.filter((delayMs) => {
      this.polling.update(++this.logged, this.logged - 1);
      const hasPolled = this.isPolling;
      this.nowMs += delayMs;
      this.polling.update(this.logged, this.logged);
      assert.equal(this.isPolling, false);
      return hasPolled;
    }).length;
  }
}

const times = (count: number, ...delaysMs: number[]) =>
  Array.from({ length: count }, () => delaysMs).flat();

describe('polling for acknowledgements', () => {
  it('begins after a run of quick ones, and survives a rare slow one', () => {
    const leader = new Leader();
    assert.equal(leader.commit(times(32, QUICK)), 0);
    assert.equal(leader.commit(times(50, ...times(19, QUICK), SLOW)), 1000);
  });

  it('never begins for a follower that is often slow', () => {
    assert.equal(new Leader().commit(times(1000, SLOW)), 0);
    assert.equal(new Leader().commit(times(200, ...times(4, QUICK), SLOW)), 0);
  });

  it('ends within five commits once the follower is slow, and begins again when it has recovered', () => {
    const leader = new Leader();
    leader.commit(times(10_000, QUICK));
    assert.equal(leader.commit(times(10_000, SLOW)), 5);
    assert.equal(leader.commit(times(42, QUICK)), 10);
  });

  it('never begins for a leader that waits for nobody', () => {
    const leader = new Leader();
    for (let row = 1; row <= 1000; row++) {
      leader.polling.update(row, row);
      assert.equal(leader.isPolling, false);
    }
  });

  it('is not prolonged by further rows while a follower is silent', () => {
    const leader = new Leader();
    leader.commit(times(100, QUICK));
    leader.polling.update(101, 100);
    assert.equal(leader.isPolling, true);
    // The poller has reached its limit.
    leader.isPolling = false;
    for (let row = 102; row <= 200; row++) leader.polling.update(row, 100);
    assert.equal(leader.isPolling, false);
  });

  it('goes on for the rows that were appended during a wait', () => {
    const leader = new Leader();
    leader.commit(times(100, QUICK));
    leader.polling.update(101, 100);
    leader.polling.update(102, 100);
    leader.polling.update(102, 101);
    assert.equal(leader.isPolling, true);
    leader.polling.update(102, 102);
    assert.equal(leader.isPolling, false);
  });
});
