import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedStateProvider } from '../test-doubles/simulated/simulated-state-provider.ts';
import { SimulatedStore } from '../test-doubles/simulated/simulated-store.ts';
import { SeededRandom } from '../testing/seeded-random.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { ProviderCheck } from './provider-check.ts';
import type { StateProvider } from './state-provider.ts';

describe('ProviderCheck', () => {
  /** Runs one check for each list of findings, and returns the issues that were reported after each. */
  async function told(looks: readonly (readonly string[])[], isMine = true): Promise<unknown[]> {
    const clock = new SimulatedClock();
    const store = new SimulatedStore();
    const client = new SimulatedStateProvider({ store, clock, random: new SeededRandom(1) });
    const result: unknown[] = [];
    const end = new AbortController();
    let look = 0;
    const provider: StateProvider = Object.assign(client, {
      check: async () => {
        if (look > 0) result.push(check.issues().map(({ message }) => message));
        if (look === looks.length) end.abort();
        return looks[look++] ?? [];
      },
    });
    const check = new ProviderCheck({ provider, clock, isMine: () => isMine });
    const run = check.run(end.signal);
    for (let step = 0; step < 20 && (await clock.next()); step++);
    end.abort();
    await run;
    return result;
  }

  it('reports a problem that two consecutive checks found, even if its counts differ', async () => {
    const lag = (count: number): string => `etcd member a is ${count} requests behind the others`;
    assert.deepEqual(await told([[], [lag(7000)], [lag(9000)], ['b is away'], []]), [
      [],
      [],
      [lag(9000)],
      [],
      [],
    ]);
  });

  it('checks as often while it reports a problem as while it doubts one, and less often without', async () => {
    const clock = new SimulatedClock();
    const store = new SimulatedStore();
    const client = new SimulatedStateProvider({ store, clock, random: new SeededRandom(1) });
    const looks = [['b is away'], ['b is away'], ['b is away'], [], []];
    const seconds: number[] = [];
    const end = new AbortController();
    const startMs = clock.monotonicMs();
    const check = async () => {
      if (!end.signal.aborted) seconds.push((clock.monotonicMs() - startMs) / 1000);
      if (looks.length === 1) end.abort();
      return looks.shift() ?? [];
    };
    const provider = Object.assign(client, { check });
    const run = new ProviderCheck({ provider, clock, isMine: () => true }).run(end.signal);
    for (let step = 0; step < 20 && (await clock.next()); step++);
    await run;
    assert.deepEqual(seconds, [5, 10, 15, 20, 50]);
  });

  it('does not run on an instance that is not the active coordinator', async () => {
    assert.deepEqual(await told([['b is away'], ['b is away']], false), []);
  });
});
