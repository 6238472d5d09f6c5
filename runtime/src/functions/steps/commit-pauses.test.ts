import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { CommitPauses } from './commit-pauses.ts';

function open() {
  const clock = new SimulatedClock();
  return { clock, pauses: new CommitPauses(clock) };
}

describe('the pauses of commits', () => {
  it('last until each read has ended its own, or its time is over', async () => {
    const { clock, pauses } = open();
    let isResumed = false;
    pauses.pause('ended', 1000);
    pauses.pause('abandoned', 100);
    void pauses.resumed(5000).then(() => (isResumed = true));
    pauses.resume('ended');
    await clock.advance(99);
    assert.deepEqual([pauses.isPaused, isResumed], [true, false]);
    await clock.advance(1);
    assert.deepEqual([pauses.isPaused, isResumed], [false, true]);
  });

  it('leave commits as much time as they took, and then admit all waiting reads together', async () => {
    const { clock, pauses } = open();
    assert.equal(await pauses.pauseInTurn('first', 100, 0), true);
    const turns = ['second', 'third'].map((id) => pauses.pauseInTurn(id, 100, 1000));
    await clock.advance(40);
    pauses.resume('first');
    await clock.advance(39);
    assert.equal(pauses.isPaused, false);
    await clock.advance(1);
    assert.deepEqual(await Promise.all(turns), [true, true]);
    assert.equal(pauses.isPaused, true);
  });

  it('take a fifth of the time for watches, which delay no other read and cannot join its turns', async () => {
    const { clock, pauses } = open();
    await pauses.pauseInTurn('first', 100, 0, true);
    const second = pauses.pauseInTurn('second', 100, 1000, true);
    await clock.advance(10);
    pauses.resume('first');
    await clock.advance(10);
    assert.equal(await pauses.pauseInTurn('call', 5, 0), true);
    await clock.advance(29);
    assert.equal(pauses.isPaused, false);
    await clock.advance(1);
    assert.deepEqual([pauses.isPaused, await second], [true, true]);
  });

  it('do not begin for a read that has stopped waiting', async () => {
    const { clock, pauses } = open();
    pauses.pause('first', 100);
    const turns = [pauses.pauseInTurn('late', 500, 10), pauses.pauseInTurn('gone', 500, 1000)];
    pauses.resume('gone');
    await clock.advance(250);
    assert.deepEqual(await Promise.all(turns), [false, false]);
    assert.equal(pauses.isPaused, false);
  });
});
