/** Plays a storage's replies in an exact order. `test/simulation/features/shared-watches.test.ts` has real storages. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { ClusterError } from '../foundation/errors.ts';
import type { StampedResult, WatchingClients } from '../functions/core/messages.ts';
import { SimulatedClock } from '../testing/index.ts';
import type { Changes } from './peer-methods.ts';
import { WatchService, type WatchServiceOptions } from './watch-service.ts';

function world(test: TestContext, { isUpgraded = true, bytes = Infinity } = {}) {
  const clock = new SimulatedClock();
  const runs = new Map<string, PromiseWithResolvers<StampedResult>>();
  let feed = Promise.withResolvers<Changes>();
  const callStamped = ({ user, clients }: { user: string; clients: WatchingClients }) => {
    const run = Promise.withResolvers<StampedResult>();
    runs.set(typeof clients === 'object' && 'users' in clients ? clients.users.join() : user, run);
    return run.promise;
  };
  const service = new WatchService({
    functions: {
      callStamped,
      kindOf: () => 'query',
      locate: () => ({ group: 'g', bucketId: 1, definition: { kind: 'query' } }),
    },
    router: {
      ask: () => (feed = Promise.withResolvers()).promise,
      leaderOf: () => 'leader',
      routes: { of: () => undefined, storagesOf: () => ['set'] },
    },
    capabilities: { has: () => isUpgraded },
    clock,
    limits: { watches: 100, bytes },
    code: () => clock,
  } as unknown as WatchServiceOptions);
  const stop = new AbortController();
  void service.feeds.run(stop.signal);
  test.after(() => stop.abort());
  const seen: string[] = [];
  const settle = (): Promise<void> => clock.advance(100);
  return {
    service,
    clock,
    /** The users of each run that awaits its reply. */
    asked: () => [...runs.keys()],
    seen: () => seen.splice(0),
    watch: async (...users: string[]) => {
      const watches = users.map((user) => {
        const watch = service.open({ role: 'r', name: 'q', input: 1, user }, () => {
          const update = watch.take()!;
          seen.push(`${user} ${update.kind === 'result' ? update.result[0] : update.error.code}`);
        });
        return watch;
      });
      await settle();
      return watches;
    },
    reply: async (users: string, outcome: StampedResult | ClusterError) => {
      const run = runs.get(users) ?? assert.fail(`No run is for ${users}.`);
      runs.delete(users);
      if (outcome instanceof ClusterError) run.reject(outcome);
      else run.resolve(outcome);
      await settle();
    },
    write: async (space?: string) => {
      const listed = space === undefined ? { buckets: [1] } : { causes: [[space, [1]]] };
      feed.resolve({
        next: { list: '', position: 0 },
        buckets: [],
        ranges: [],
        ...listed,
      } as Changes);
      await settle();
    },
  };
}

const read = (value: number, more?: Partial<StampedResult>): StampedResult => ({
  result: Uint8Array.of(value),
  spaces: ['a'],
  isShareable: true,
  ...more,
});

describe('the runs for watches', () => {
  it('judge a write during a run by the spaces that this run has read', async (test) => {
    const { watch, reply, write, asked } = world(test);
    await watch('ada');
    await write('b');
    await reply('ada', read(1));
    assert.deepEqual(asked(), []);
    await write('a');
    await write('b');
    await reply('ada', read(2, { spaces: ['a', 'b'] }));
    assert.deepEqual(asked(), ['ada']);
  });

  it('lose no write while a user leaves the others or returns to them', async (test) => {
    const { watch, reply, write, asked } = world(test);
    await watch('ada');
    for (const isShareable of [false, true]) {
      await write('a');
      await reply('ada', read(1, { isShareable }));
      assert.deepEqual(asked(), ['ada']);
    }
  });

  it('are only for a user who joins, and repeat for those whose guards had to wait', async (test) => {
    const { watch, reply, write, seen, asked } = world(test);
    await watch('ada', 'bob');
    await reply('ada,bob', read(1, { admitted: [true] }));
    assert.deepEqual([seen(), asked()], [['ada 1'], ['bob']]);
    await reply('bob', read(1));
    await watch('eve');
    await write('a');
    await reply('eve', read(2));
    assert.deepEqual([seen(), asked()], [['bob 1', 'eve 2'], ['ada,bob,eve']]);
  });

  it('end a watch only with the error of a run for its user alone', async (test) => {
    const { watch, reply, write, seen, asked } = world(test);
    await watch('ada', 'bob');
    await reply('ada,bob', new ClusterError('NOT_FOUND'));
    assert.deepEqual([seen(), asked()], [[], ['ada', 'bob']]);
    await reply('ada', new ClusterError('FORBIDDEN'));
    await reply('bob', read(1));
    await write('a');
    assert.deepEqual([seen(), asked()], [['ada FORBIDDEN', 'bob 1'], ['bob']]);
  });

  it('stay together while the storage is unavailable', async (test) => {
    const { watch, reply, seen, asked, clock } = world(test);
    await watch('ada', 'bob');
    await reply('ada,bob', new ClusterError('NO_LEADER'));
    await clock.advance(1000);
    assert.deepEqual([seen(), asked()], [['ada NO_LEADER', 'bob NO_LEADER'], ['ada,bob']]);
  });

  it('are for one user each beside 0.6.0, and follow every write to the bucket', async (test) => {
    const { watch, reply, write, seen, asked } = world(test, { isUpgraded: false });
    await watch('ada', 'bob');
    await reply('ada', { result: Uint8Array.of(1) });
    await reply('bob', read(2));
    await write('b');
    assert.deepEqual([seen(), asked()], [['ada 1', 'bob 2'], ['ada']]);
    await write();
    assert.deepEqual(asked(), ['ada', 'bob']);
  });

  it('count a shared result once, and free all memory with the last watch', async (test) => {
    const { watch, reply, seen, service } = world(test, { bytes: 1500 });
    const used = (): number => service.capacities()[1]!.used;
    const watches = await watch('ada', 'bob');
    const inputs = used();
    const result = new Uint8Array(1000);
    await reply('ada,bob', read(0, { result, admitted: [true, true] }));
    watches.push(...(await watch('eve')));
    await reply('eve', read(0, { result }));
    assert.deepEqual([seen(), used()], [['ada 0', 'bob 0', 'eve 0'], 1.5 * inputs + 1000]);
    for (const one of watches) one.close();
    await watch('ada', 'bob');
    assert.equal(used(), inputs);
  });
});
