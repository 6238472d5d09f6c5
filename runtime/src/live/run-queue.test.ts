import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterError } from '../foundation/errors.ts';
import { SimulatedClock } from '../testing/index.ts';
import { RunQueue } from './run-queue.ts';
import { SharedQuery, SharedWatch } from './shared-query.ts';

const shed = new ClusterError('OVERLOADED', { details: { retryAfter: 1 } });

/** A queue whose runs take 10 ms, except that those of the query `stuck` fail after 10 s. */
function world() {
  const clock = new SimulatedClock();
  const state = { error: undefined as ClusterError | undefined, runs: 0, running: 0, most: 0 };
  const queue = new RunQueue({
    clock,
    laneOf: ({ call }) => call.name,
    async run(query) {
      if (query.call.name === 'stuck')
        return clock.sleep(10_000).then(() => new ClusterError('NO_LEADER'));
      state.runs += 1;
      state.most = Math.max(state.most, ++state.running);
      await clock.sleep(10);
      state.running -= 1;
      if (state.error === undefined) query.succeeded(Uint8Array.of(1));
      return state.error;
    },
  });
  const watch = (name: string, count: number): SharedWatch[] =>
    Array.from({ length: count }, (_, at) => {
      const query = new SharedQuery(`${at}`, { role: 'r', name, input: at, user: '', group: '' });
      const one = new SharedWatch(
        1,
        () => undefined,
        () => undefined,
      );
      query.watches.add(one);
      queue.request(query);
      return one;
    });
  return { clock, state, watch };
}

const kindsOf = (watches: readonly SharedWatch[]) => [
  ...new Set(watches.map((watch) => watch.take()?.kind)),
];

describe('the runs of shared queries', () => {
  it('are limited in number, and do not wait for another lane', async () => {
    const { clock, state, watch } = world();
    const [stuck, others] = [watch('stuck', 1000), watch('other', 1000)];
    await clock.advance(1000);
    assert.deepEqual([kindsOf(others), kindsOf(stuck)], [['result'], [undefined]]);
    assert.deepEqual([state.runs, state.most], [1000, 32]);
    await clock.advance(10_000);
    assert.deepEqual(kindsOf(stuck), ['stale']);
  });

  it('slow to one a second at an overloaded storage, and catch up afterwards', async () => {
    const { clock, state, watch } = world();
    state.error = shed;
    const watches = watch('query', 1000);
    await clock.advance(5000);
    assert.deepEqual([state.runs, kindsOf(watches)], [8, ['stale']]);
    state.error = undefined;
    await clock.advance(3000);
    assert.deepEqual(kindsOf(watches), ['result']);
  });
});
