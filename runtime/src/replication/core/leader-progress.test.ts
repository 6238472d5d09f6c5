import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { defaultProgressLimits, LeaderProgress, requireUnion } from './leader-progress.ts';

const a = { uuid: 'a', incarnation: 1 };
const b = { uuid: 'b', incarnation: 1 };
const c = { uuid: 'c', incarnation: 1 };

function progressFrom(sequence: number): LeaderProgress {
  const limits = defaultProgressLimits;
  return new LeaderProgress({ own: a, sequence, nowMs: 0, limits, required: requireUnion });
}

describe("the leader's view of its followers", () => {
  it('acknowledges the rows that every in-sync member has', () => {
    const progress = progressFrom(10);
    assert.equal(progress.acknowledged([a]), 10);
    const other = progressFrom(10);
    assert.equal(other.acknowledged([a, b]), 0);
    other.pulled(b, 7, 1);
    assert.equal(other.acknowledged([a, b]), 7);
  });

  it("ignores the position of a member's other incarnation", () => {
    const progress = progressFrom(10);
    progress.pulled({ ...b, incarnation: 2 }, 10, 1);
    assert.equal(progress.acknowledged([a, b]), 0);
    progress.pulled(b, 10, 2);
    assert.equal(progress.acknowledged([a, b]), 0);
  });

  it('removes a member that is behind and makes no progress, and waits for the outcome', () => {
    const progress = progressFrom(10);
    progress.pulled(b, 10, 0);
    progress.appended(11, 1000);
    assert.equal(progress.change([a, b], 1499), undefined);
    assert.deepEqual(progress.change([a, b], 1500), {
      seats: [a],
      reason: 'b does not keep up',
    });
    assert.equal(progress.change([a, b], 1600), undefined);
    assert.equal(progress.acknowledged([a, b]), 10);
    progress.settled('stored');
    assert.equal(progress.acknowledged([a]), 11);
  });

  it('keeps a slow member out, unless a majority needs it', () => {
    const progress = new LeaderProgress({
      own: a,
      sequence: 10,
      nowMs: 0,
      limits: defaultProgressLimits,
      required: requireUnion,
      instances: () => ['a', 'b', 'c'],
      isSlow: (uuid) => uuid === 'b',
    });
    progress.setSynchronous(true, () => 10);
    for (const seat of [b, c]) progress.pulled(seat, 10, 0);
    assert.deepEqual(progress.change([a, b, c], 0)?.seats, [a, c]);
    progress.settled('stored');
    assert.equal(progress.change([a, c], 1), undefined);
    progress.appended(11, 100);
    progress.pulled(b, 11, 400);
    assert.deepEqual(progress.change([a, c], 700)?.seats, [a, b]);
    progress.settled('stored');
    assert.equal(progress.change([a, b], 800), undefined);
  });

  it("does not count the leader's own stall as lag, but counts lag after it", () => {
    const progress = progressFrom(10);
    progress.pulled(b, 10, 0);
    progress.appended(11, 1000);
    // The leader stalls for 3 s. Only 250 ms of that, which is half of `laggardMs`, count as the follower's lag.
    progress.paused(3000, 4000);
    assert.equal(progress.change([a, b], 4000), undefined);
    assert.equal(progress.change([a, b], 4249), undefined);
    assert.deepEqual(progress.change([a, b], 4250)?.seats, [a]);
  });

  it('removes a lagging member even if the leader stalls repeatedly', () => {
    const progress = progressFrom(10);
    progress.pulled(b, 10, 0);
    progress.appended(11, 0);
    progress.paused(600, 600);
    assert.equal(progress.change([a, b], 600), undefined);
    progress.paused(600, 1200);
    assert.deepEqual(progress.change([a, b], 1200)?.seats, [a]);
  });

  it('removes a member that has left the replica set, even when nothing is written', () => {
    const progress = new LeaderProgress({
      own: a,
      sequence: 10,
      nowMs: 0,
      limits: defaultProgressLimits,
      required: requireUnion,
      isMember: (uuid) => uuid !== 'c',
    });
    progress.pulled(b, 10, 0);
    progress.pulled(c, 10, 0);
    assert.deepEqual(progress.change([a, b, c], 1), {
      seats: [a, b],
      reason: 'c has left',
    });
    progress.settled('stored');
    progress.pulled(c, 10, 2);
    assert.equal(progress.change([a, b], 3), undefined);
  });

  it('keeps a stopping member in sync until it lacks a row, and then removes it immediately', () => {
    const progress = progressFrom(10);
    progress.pulled(b, 10, 0);
    progress.leave({ seat: b, session: 1, keepsRows: true });
    assert.equal(progress.change([a, b], 1000), undefined);
    progress.appended(11, 1000);
    assert.equal(progress.acknowledged([a, b]), 10);
    assert.deepEqual(progress.change([a, b], 1000)?.seats, [a]);
    progress.settled('stored');
    progress.heard(b, 2);
    progress.pulled(b, 11, 1001);
    assert.deepEqual(progress.change([a], 1001)?.seats, [a, b]);
    progress.settled('stored');
    progress.appended(12, 1002);
    assert.equal(progress.change([a, b], 1003), undefined);
  });

  it('keeps a member that makes progress, and one that is caught up', () => {
    const progress = progressFrom(10);
    progress.pulled(b, 10, 0);
    progress.pulled(c, 1, 400);
    assert.equal(progress.change([a, b, c], 800), undefined);
    progress.pulled(c, 2, 850);
    assert.equal(progress.change([a, b, c], 1300), undefined);
  });

  it('retries a change whose outcome is unknown, and requires both sets meanwhile', () => {
    const progress = progressFrom(10);
    assert.deepEqual(progress.change([a, b], 500)?.seats, [a]);
    progress.settled('unknown');
    progress.pulled(b, 9, 501);
    assert.equal(progress.acknowledged([a, b]), 9);
    assert.deepEqual(progress.change([a, b], 600), {
      seats: [a, b],
      reason: 'the outcome of the last change is not known',
    });
    progress.settled('stored');
    assert.equal(progress.change([a, b], 700), undefined);
  });

  it('requires a joining member first, and adds it only when it has every acknowledged row', () => {
    const progress = progressFrom(10);
    assert.equal(progress.acknowledged([a]), 10);
    progress.pulled(b, 8, 100);
    assert.equal(progress.change([a], 100), undefined);
    progress.appended(12, 110);
    assert.equal(progress.acknowledged([a]), 10, 'b is waited for');
    progress.pulled(b, 10, 120);
    assert.deepEqual(progress.change([a], 130), { seats: [a, b], reason: 'b has caught up' });
    assert.equal(progress.acknowledged([a]), 10, 'b may be in the record already');
    progress.settled('stored');
    progress.pulled(b, 12, 140);
    assert.equal(progress.acknowledged([a, b]), 12);
  });

  it('stops waiting for a joining member that stalls', () => {
    const progress = progressFrom(10);
    progress.acknowledged([a]);
    progress.pulled(b, 9, 0);
    progress.change([a], 10);
    progress.appended(11, 20);
    assert.equal(progress.acknowledged([a]), 10);
    progress.change([a], 600);
    assert.equal(progress.acknowledged([a]), 11);
  });

  it('adds an instance that has lost rows back only under its new incarnation', () => {
    const progress = progressFrom(10);
    const again = { ...b, incarnation: 2 };
    progress.pulled(b, 10, 0);
    progress.pulled(again, 10, 600);
    assert.deepEqual(progress.change([a, b], 601)?.seats, [a, again]);
  });

  it('adds a member back whose incarnation went back with its volume, once it keeps pulling', () => {
    const progress = progressFrom(10);
    const newer = { ...b, incarnation: 2 };
    progress.pulled(newer, 10, 0);
    progress.pulled(b, 10, 60_000);
    assert.equal(progress.change([a, newer], 60_001), undefined);
    progress.pulled(b, 10, 70_000);
    assert.deepEqual(progress.change([a, newer], 70_001)?.seats, [a, b]);
  });

  it('does not add a follower that has not pulled recently', () => {
    const progress = progressFrom(10);
    progress.pulled(b, 10, 0);
    assert.equal(progress.change([a], 2001), undefined);
    assert.deepEqual(progress.change([a], 2000)?.seats, [a, b]);
  });

  it('does not add a follower that lacks rows of earlier terms, even before anything is acknowledged', () => {
    const progress = progressFrom(10);
    progress.pulled(c, 7, 10);
    assert.equal(progress.change([a, b], 20), undefined);
    progress.pulled(c, 10, 30);
    assert.deepEqual(progress.change([a, b], 40)?.seats, [a, b, c]);
  });
});

describe('a leader that needs a majority', () => {
  const instances = () => ['a', 'b', 'c'];
  const progressOf = (sequence: number) =>
    new LeaderProgress({
      own: a,
      sequence,
      nowMs: 0,
      limits: defaultProgressLimits,
      required: requireUnion,
      instances,
      isMajority: true,
    });

  it('acknowledges the rows that any majority has, and removes no member', () => {
    const progress = progressOf(10);
    assert.equal(progress.acknowledged([a, b, c]), 0);
    progress.pulled(c, 12, 1);
    progress.appended(13, 1);
    assert.equal(progress.acknowledged([a, b, c]), 12);
    assert.equal(progress.change([a, b, c], 10_000), undefined);
  });

  it('acknowledges rows of earlier terms only together with a row of its own term', () => {
    const progress = progressOf(10);
    progress.pulled(b, 9, 1);
    assert.deepEqual([progress.acknowledged([a, b, c]), progress.lastInSyncEnd], [0, 0]);
    progress.pulled(b, 10, 2);
    assert.deepEqual([progress.acknowledged([a, b, c]), progress.lastInSyncEnd], [10, 10]);
  });

  it('does not count disabled instances, unknown incarnations or leaving members', () => {
    const progress = progressOf(10);
    progress.pulled({ uuid: 'd', incarnation: 1 }, 10, 1);
    progress.pulled({ ...b, incarnation: 2 }, 10, 1);
    assert.equal(progress.acknowledged([a, b, c, { uuid: 'd', incarnation: 1 }]), 0);
    progress.pulled(c, 10, 1);
    assert.equal(progress.acknowledged([a, c]), 10);
    progress.leave({ seat: c, session: 1, keepsRows: false });
    assert.equal(progress.canSpareLeaving([a, c]), false);
    assert.equal(progress.canSpareLeaving([a, { ...b, incarnation: 2 }, c]), true);
  });
});
