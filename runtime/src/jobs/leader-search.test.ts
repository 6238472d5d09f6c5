import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { LeaderSearch } from './leader-search.ts';

/** One replica set whose work is a list of numbers. The clock stands still, so no timer wakes a consumer. */
function setUp() {
  const work: number[] = [];
  const counts = { takes: 0 };
  let notify = (): void => undefined;
  const search = new LeaderSearch({
    clock: new SimulatedClock(),
    storagesOf: () => ['set'],
    wait: () =>
      new Promise<void>((resolve) => {
        notify = resolve;
        if (work.length > 0) resolve();
      }),
  });
  const find = (signal?: AbortSignal) =>
    search.find({ group: 'default', name: 'mail', waitMs: Infinity, signal }, async () => {
      counts.takes += 1;
      return work.shift();
    });
  const add = (...items: number[]): void => {
    work.push(...items);
    notify();
  };
  return { counts, find, add };
}

it('rotates through the replica sets for each of two names that are read in turn', async () => {
  const search = new LeaderSearch({
    clock: new SimulatedClock(),
    storagesOf: () => ['a', 'b'],
    wait: async () => undefined,
  });
  const found: unknown[] = [];
  for (const name of ['mail', 'sms', 'mail', 'sms'])
    found.push(
      await search.find({ group: 'default', name, waitMs: 0 }, async (set) => `${name} ${set}`),
    );
  assert.deepEqual(found, ['mail a', 'sms a', 'mail b', 'sms b']);
});

describe('waiting consumers', () => {
  it('get work in the order of their arrival, without all searching for each item', async () => {
    const { counts, find, add } = setUp();
    const found = Array.from({ length: 100 }, () => find());
    await nextTurn();
    counts.takes = 0;
    add(0);
    assert.equal(await found[0], 0);
    await nextTurn();
    assert.equal(counts.takes, 2);
    const all = found.map((_, at) => at);
    add(...all.slice(1));
    assert.deepEqual(await Promise.all(found), all);
  });

  it('are served although consumers before them have left', async () => {
    const { find, add } = setUp();
    const gone = new AbortController();
    const left = [1, 2].map(() => assert.rejects(find(gone.signal), /gone/));
    const last = find();
    await nextTurn();
    gone.abort(new Error('gone'));
    await Promise.all(left);
    add(7);
    assert.equal(await last, 7);
  });
});
