import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createEventPoller, polledMs } from './node-event-poller.ts';
import { nodeMachine } from './node-machine.ts';

/** Returns a poller whose clock advances by `stepMs` whenever it is read, which it is once in each turn. */
function pollerWith(stepMs: number) {
  let reads = 0;
  const poller = createEventPoller(2, () => 1000 + ++reads * stepMs)!;
  const turnsOf = async (most: number): Promise<number> => {
    const before = reads;
    for (let turn = 0; turn < most; turn++) await nextTurn();
    return reads - before;
  };
  return { poller, turnsOf };
}

describe('the event poller', () => {
  it('does not exist with a single core', () => {
    assert.equal(createEventPoller(1), undefined);
  });

  it('polls once in each turn until its time is over, however often it was started', async () => {
    const { poller, turnsOf } = pollerWith(1);
    poller.start(10);
    poller.start(10);
    assert.equal(await turnsOf(4), 4);
    assert.equal(await turnsOf(50), 6);
    poller.start(3);
    assert.equal(await turnsOf(50), 3);
  });

  it('ends in the turn after it is stopped', async () => {
    const { poller, turnsOf } = pollerWith(1);
    poller.start(1000);
    await turnsOf(3);
    poller.stop();
    assert.equal(await turnsOf(50), 1);
  });

  it('counts empty turns as idle, and turns that did some work as busy', async (t) => {
    t.mock.method(performance, 'eventLoopUtilization', () => ({ active: 1000 }));
    const before = polledMs();
    const working = pollerWith(2 ** -5);
    working.poller.start(1);
    await working.turnsOf(50);
    assert.equal(polledMs(), before);
    const empty = pollerWith(2 ** -10);
    empty.poller.start(33 * 2 ** -10);
    await empty.turnsOf(50);
    assert.equal(polledMs(), before + 2 ** -5);
    assert.equal(nodeMachine.stats().loopBusySeconds, (1000 - polledMs()) / 1000);
  });
});
