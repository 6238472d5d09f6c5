import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterError } from '../foundation/errors.ts';
import { SimulatedClock } from '../testing/index.ts';
import { RunQueue } from './run-queue.ts';
import { SharedQuery } from './shared-query.ts';
import { SharedWatch, UserQuery } from './user-query.ts';
import { WatchMemory } from './watch-memory.ts';

const shed = new ClusterError('OVERLOADED', { details: { retryAfter: 1 } });
const reading = { result: Uint8Array.of(1), bucketId: 1, turns: undefined, spaces: [] };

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
      for (const member of query.due) if (state.error === undefined) member.succeeded(reading);
      return state.error;
    },
  });
  const memory = new WatchMemory({ watches: Infinity, bytes: Infinity });
  const ignore = (): void => undefined;
  const watch = (name: string, count: number): SharedWatch[] =>
    Array.from({ length: count }, (_, at) => {
      const call = { role: 'r', name, input: at, user: '', group: '', isAnonymous: false };
      const [query, member] = [new SharedQuery(`${at}`, call), new UserQuery(`${at}`, call)];
      const one = new SharedWatch({ firstRun: 0, memory, onUpdate: ignore, onClose: ignore });
      member.watches.add(one);
      query.members.set(call.user, member);
      query.due.add(member);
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
