/** Tests the watches of a `queryAll`: when they run, their guards, their cost to steps, and faults. */
import assert from 'node:assert/strict';
import { after, before, it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectPage } from '@tonearm/runtime/browser';
import { type Client, connect } from '@tonearm/runtime/client';
import { OLDEST_LEVEL, type RebalancerOverview } from '@tonearm/runtime/internal/contract';
import {
  defineBrowserApi,
  defineRole,
  defineSpace,
  type Guard,
  mutation,
  query,
  queryAll,
  type ReadTransaction,
} from '@tonearm/runtime/role';
import { z } from 'zod';
import { LEVEL_KEY } from '../../../runtime/src/membership/core/capability-level.ts';
import { bucketIdStrCrc32 } from '../../../runtime/src/sharding/core/bucket-id.ts';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { waitUntil } from '../../support/wait-until.ts';
import { type SimulatedCluster, startCluster } from './support/clusters.ts';
import { delayParts } from './support/delay-parts.ts';
import { ReleaseCluster } from './support/release-cluster.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const spaceOf = (name: string) =>
  defineSpace({
    name,
    fields: { id: 'string', points: 'integer' },
    primaryKey: ['id'],
    shardingKey: ['id'],
  });
const spaces = { score: spaceOf('score'), ban: spaceOf('ban'), note: spaceOf('note') };
const { score, ban } = spaces;
const BUCKETS = 12;
const PLAYERS = Array.from('abcdefgh');
/** The first half of the buckets start on the first storage. */
const { true: ON_A = [], false: ON_B = [] } = Object.groupBy(PLAYERS, (id) =>
  String(bucketIdStrCrc32([id], BUCKETS) <= BUCKETS / 2),
);
const counts = { runs: 0 };

const sum = (parts: readonly number[]): number => parts.reduce((a, b) => a + b, 0);
const pointsIn = (tx: ReadTransaction): number =>
  sum(
    tx(score)
      .select()
      .map(({ points }) => points),
  );
const counted = (parts: readonly number[]): number => (counts.runs++, sum(parts));
const add = mutation({
  input: z.object({
    id: z.string(),
    points: z.int().default(1),
    space: z.enum(['score', 'ban', 'note']).default('score'),
  }),
  by: 'id',
  run: (tx, { id, points, space }) =>
    void tx(spaces[space]).upsert({ id, points }, [['+', 'points', points]]),
});
const functions = {
  add,
  /** Leaves the total as it is. */
  give: mutation({
    input: z.object({ from: z.string(), to: z.string() }),
    by: 'from',
    run(tx, { from, to }) {
      tx(score).update(from, [['-', 'points', 1000]]);
      tx.call(add, { id: to, points: 1000 });
    },
  }),
  total: queryAll({ input: z.string().optional(), run: pointsIn, merge: counted }),
  slow: queryAll({ watchEveryMs: 5000, run: pointsIn, merge: counted }),
  quick: queryAll({ watchEveryMs: 100, preferReplica: true, run: pointsIn, merge: counted }),
  sliced: queryAll({ sliced: true, run: pointsIn, merge: sum }),
  mine: queryAll({
    run: (tx, _input, { endUser = '' }) => (tx(score).get(endUser) ? [endUser] : []),
    merge: (parts) => parts.flat(),
  }),
  league: queryAll({ input: z.object({ league: z.string() }), run: pointsIn, merge: counted }),
  misplaced: queryAll({ run: pointsIn, merge: sum }),
};
const definitionOf = <Functions extends Record<string, (typeof functions)[keyof typeof functions]>>(
  own: Functions,
) => defineRole({ name: 'store', spaces: Object.values(spaces), functions: own, steps: { add } });
const store = definitionOf(functions);

/** A replica set that lacks the row must not be the one to decide. */
const guard: Guard = (tx, { sub }) => tx(ban).get(sub) === undefined;
const api = defineBrowserApi({
  name: 'game',
  role: store,
  authenticate: ({ headers }) => ({ sub: headers.authorization?.split(' ')[1] ?? '' }),
  functions: {
    add: { allow: () => true },
    total: { guard },
    mine: { guard },
    league: {
      guardBy: 'league',
      guard: (tx, { sub }, { league }) => sub !== 'outsider' && tx(ban).get(league) === undefined,
    },
    misplaced: { guard: (tx) => tx(ban).get('another') === undefined },
  },
});
const web = defineRole({ name: 'web', init: ({ http }) => http.register(http.expose(api)) });

type Watchable = (options: {
  signal: AbortSignal;
  onStale: (error: { code: string }) => void;
}) => AsyncIterable<unknown>;

/** Returns the list to which the results and the codes of errors are added. */
function follow(test: TestContext, watch: Watchable, stale: string[] = []): unknown[] {
  const seen: unknown[] = [];
  const stop = new AbortController();
  test.after(() => stop.abort());
  const loop = async (): Promise<void> => {
    const onStale = ({ code }: { code: string }): void => void stale.push(code);
    for await (const result of watch({ signal: stop.signal, onStale })) seen.push(result);
  };
  loop().catch((error: unknown) => seen.push((error as { code: string }).code));
  return seen;
}

describeSimulated('a watched queryAll', () => {
  let cluster: SimulatedCluster;
  let client: Client;
  const role = () => client.role<typeof store>('store');
  const pageOf = (token: string) =>
    connectPage<typeof api>(cluster.replicaSet('router')[0]!.url, { token });

  async function runsAfter(step: Promise<unknown>, waitMs = 2500): Promise<number> {
    counts.runs = 0;
    await step;
    await sleep(waitMs);
    return counts.runs;
  }

  /** Opens a page for each user. The returned function lists what each has been told since its last call. */
  async function openPages(
    test: TestContext,
    users: readonly string[],
    name: 'total' | 'mine' | 'league',
    input?: unknown,
  ): Promise<() => unknown[][]> {
    const seen = users.map((user) => {
      const own: unknown[] = [];
      const onError = ({ code }: { code: string }): number => own.push(code);
      test.after(pageOf(user)[name].watch(input as never, (one) => own.push(one), { onError }));
      return own;
    });
    await sleep(3000);
    return () => seen.map((own) => own.splice(0));
  }

  /** Repeats each call until `work` ends, and returns how many have succeeded. */
  async function during(work: Promise<unknown>, calls: (() => Promise<unknown>)[]) {
    const load = { isOver: false, done: 0 };
    const loops = calls.map(async (call) => {
      for (; !load.isOver; load.done++) await call();
    });
    await Promise.all([...loops, work.finally(() => (load.isOver = true))]);
    return load.done;
  }

  before(async () => {
    cluster = await startCluster(
      { roles: [store, web] },
      {
        replicaSets: [
          { name: 'router', roles: ['vshard-router', 'failover-coordinator', 'web'] },
          { name: 'a', roles: ['store'], instances: 2 },
          { name: 'b', roles: ['store'], instances: 2 },
        ],
        bucketCount: BUCKETS,
      },
    );
    const { addresses } = cluster.replicaSet('router')[0]!;
    client = await connect({ addresses, password: cluster.password, timeoutMs: 60_000 });
    for (const id of PLAYERS) await role().add({ id });
  });
  after(async () => {
    await client.close();
    await cluster.stop();
  });

  it('runs only after a write to a space that it has read, and sends only changed results', async (test) => {
    const start = await role().total();
    const seen = follow(test, (options) => role().total.watch(undefined, options));
    await sleep(3000);
    assert.equal(await runsAfter(sleep(10_000)), 0);
    assert.equal(await runsAfter(pageOf('a').add({ id: 'a', space: 'note' })), 0);
    assert.equal(await runsAfter(role().add({ id: 'a', points: 0 })), 1);
    for (const id of PLAYERS) assert.equal(await runsAfter(role().add({ id }), 1100), 1);
    assert.deepEqual(seen, [start, ...PLAYERS.map((_, at) => start + at + 1)]);
  });

  for (const [name, everyMs] of [
    ['total', 1000],
    ['slow', 5000],
    ['quick', 100],
  ] as const)
    it(`runs every ${everyMs} ms under constant writes, and delivers the last one`, async (test) => {
      const seen = follow(test, (options) => role()[name].watch(undefined, options));
      await sleep(1500);
      const write = () =>
        role()
          .add({ id: 'b' })
          .then(() => sleep(everyMs / 4));
      const runs = await runsAfter(during(sleep(5 * everyMs), [write]), 0);
      assert.ok(runs >= 4 && runs <= 6, `${runs} runs`);
      await sleep(everyMs + 200);
      assert.equal(seen.at(-1), await role().total());
    });

  it('has a first result within a second, and runs no more often if watchers come and go', async (test) => {
    follow(test, (options) => role().slow.watch(undefined, options));
    await sleep(100);
    await role().add({ id: 'c' });
    const second = follow(test, (options) => role().slow.watch(undefined, options));
    await sleep(1100);
    assert.deepEqual(second, [await role().total()]);
    const peek = async (): Promise<unknown> => {
      for await (const total of role().total.watch('peek')) return total;
      return undefined;
    };
    assert.ok((await runsAfter(during(sleep(2500), [peek]), 0)) <= 4);
  });

  it('shares one run among users, each behind the guard on their own key', async (test) => {
    await role().add({ id: 'outsider', space: 'ban' });
    const start = await role().total();
    const told = await openPages(test, ['outsider', 'ada', 'bob', 'eve'], 'total');
    assert.deepEqual(told(), [['FORBIDDEN'], [start], [start], [start]]);
    assert.equal(await runsAfter(role().add({ id: 'a' })), 1);
    assert.deepEqual(told(), [[], [start + 1], [start + 1], [start + 1]]);
    await runsAfter(role().add({ id: 'ada', space: 'ban' }));
    assert.deepEqual(told(), [[], ['FORBIDDEN'], [], []]);
    await role().add({ id: 'bob', space: 'ban' });
    await runsAfter(role().add({ id: 'a' }));
    assert.deepEqual(told(), [[], [], ['FORBIDDEN'], [start + 2]]);
  });

  it('guards calls and preloads too, and reads nothing for an outsider', async () => {
    const { total, misplaced } = pageOf('outsider');
    const refused = [total(), total.preload()].map((one) =>
      assert.rejects(one, { code: 'FORBIDDEN' }),
    );
    assert.equal(await runsAfter(Promise.all(refused), 0), 0);
    assert.equal((await pageOf('eve').total.preload()).result, await pageOf('eve').total());
    await assert.rejects(misplaced(), { code: 'WRONG_SHARDING_KEY' });
  });

  it('makes the call of a router that lacks the guard wait', async () => {
    const { router } = cluster.replicaSet('router')[0]!.inside!.functions;
    const call = { role: 'store', name: 'total', input: undefined, user: 'end-user:outsider' };
    for (const rule of [undefined, { api: 'game' }])
      await assert.rejects(router.call({ ...call, rule, options: { timeoutMs: 100 } }), {
        code: 'SCHEMA_STALE',
        message: /has a guard that the router lacks/,
      });
  });

  it('runs a guard on the key that guardBy names', async (test) => {
    const start = await role().total();
    const told = await openPages(test, ['outsider', 'a', 'b'], 'league', { league: 'gold' });
    assert.deepEqual(told(), [['FORBIDDEN'], [start], [start]]);
    assert.equal(await runsAfter(role().add({ id: 'a' })), 1);
    await runsAfter(role().add({ id: 'gold', space: 'ban' }));
    assert.deepEqual(told(), [[], [start + 1, 'FORBIDDEN'], [start + 1, 'FORBIDDEN']]);
  });

  it('gives each user their own result if a part reads the user', async (test) => {
    const told = await openPages(test, ['a', 'b', 'new'], 'mine');
    await runsAfter(role().add({ id: 'new' }));
    assert.deepEqual(told(), [[['a']], [['b']], [[], ['new']]]);
  });

  it('shows an optimistic update exactly once, until a result includes it', async (test) => {
    const start = await role().total();
    // A late reply lets a result with the write arrive first.
    const late: typeof fetch = async (url, request) => {
      const response = await fetch(url, request);
      if ((url as string).endsWith('/add')) await sleep(1200);
      return response;
    };
    const { url } = cluster.replicaSet('router')[0]!;
    for (const [at, page] of [
      pageOf('eve'),
      connectPage<typeof api>(url, { token: 'eve', fetch: late }),
    ].entries()) {
      const seen: number[] = [];
      const stop = page.total.watch(undefined, (total) => seen.push(total - start - 3 * at));
      test.after(stop);
      await sleep(3000);
      const onIncluded = test.mock.fn();
      for (const id of ['a', 'b', 'c'])
        await page.add(
          { id },
          { optimistic: (local) => local.update(page.total, (total) => total + 1), onIncluded },
        );
      await sleep(3000);
      stop();
      assert.deepEqual([seen, onIncluded.mock.callCount()], [[0, 1, 2, 3], 3]);
    }
  });

  it("shows others' writes although the page's own never end", async (test) => {
    const page = pageOf('eve');
    const start = await role().total();
    let shown = 0;
    test.after(page.total.watch(undefined, (total) => (shown = total - start)));
    await sleep(2000);
    await role().add({ id: 'a', points: 100 });
    const click = async (): Promise<void> => {
      await page.add(
        { id: 'b' },
        { optimistic: (local) => local.update(page.total, (n) => n + 1) },
      );
      await sleep(300);
    };
    await click();
    await role().add({ id: 'a', points: 100 });
    const clicks = await during(sleep(5000), [click]);
    assert.equal(shown, 201 + clicks);
  });

  it('leaves busy steps most of their throughput, however many watches there are', async (test) => {
    const gifts = [0, 1].map((at) => () => role().give({ from: ON_A[at]!, to: ON_B[at]! }));
    // With reads this slow, the watches ask for more time than there is.
    delayParts(test, () => sleep(100));
    const alone = await during(sleep(2000), gifts);
    const start = await role().total();
    const watches = Array.from({ length: 100 }, (_, at) =>
      follow(test, (options) => role().total.watch(`${at}`, options)),
    );
    await sleep(2000);
    const beside = await during(sleep(2000), gifts);
    test.diagnostic(`${beside} mutations beside the watches, and ${alone} without`);
    assert.ok(beside > 0.75 * alone, `${beside} of ${alone}`);
    await role().add({ id: 'a' });
    const haveAll = () => watches.every((seen) => seen.length > 1);
    await during(waitUntil('each watch has a new result', haveAll, 5000, 10), gifts);
    for (const seen of watches) assert.deepEqual(seen, [start, start + 1]);
  });

  it('sees whole transactions and never goes back, through bucket moves and lost leaders', async (test) => {
    const setB = async () => {
      const overview = bodyOf(await cluster.request('GET', '/admin/rebalancer'));
      return (overview as RebalancerOverview).groups[0]!.replicaSets.find(
        ({ name }) => name === 'b',
      )!;
    };
    const [whole = [], sliced = []] = (['quick', 'sliced'] as const).map((name) =>
      follow(test, (options) => role()[name].watch(undefined, options)),
    );
    const write = async (): Promise<void> => {
      await Promise.all([
        role().add({ id: 'h' }),
        role().give({ from: ON_A[0]!, to: ON_B[0]! }),
        sleep(300),
      ]);
    };
    for (const [weight, set] of [
      [0, 'a'],
      [1, 'b'],
    ] as const) {
      const faults = async (): Promise<void> => {
        const replicaSets = [{ uuid: (await setB()).uuid, weight }];
        bodyOf(await cluster.request('PATCH', '/admin/topology', { replicaSets }));
        const buckets = (weight * BUCKETS) / 2;
        await waitUntil('the buckets have moved', async () => (await setB()).buckets === buckets);
        (await cluster.killLeader(set)).start();
        await cluster.waitUntilHealthy();
      };
      await during(faults(), [write]);
      for (const id of PLAYERS) {
        await role().add({ id });
        const total = await role().total();
        await waitUntil(
          'both are current',
          () => whole.at(-1) === total && sliced.at(-1) === total,
        );
      }
    }
    // Half of a gift would be a jump of 1,000.
    const steps = (whole as number[]).slice(1).map((total, at) => total - (whole[at] as number));
    assert.deepEqual(
      steps.filter((step) => !(step >= 0 && step < 500)),
      [],
    );
  });
});

describeSimulated('a watched queryAll during rollouts', () => {
  it('waits for the end of an upgrade, and follows new code and a new replica set', async (test) => {
    await using cluster = await ReleaseCluster.start({ roles: [store] });
    const role = () => cluster.on(0).call(store);
    for (const id of PLAYERS) await role().add({ id });
    const membership = cluster.instance(2).inside!.membership.service;
    membership.setPayload(LEVEL_KEY, String(OLDEST_LEVEL));
    await sleep(3000);
    const stale: string[] = [];
    const seen = follow(test, (options) => role().total.watch(undefined, options), stale);
    await sleep(3000);
    assert.deepEqual([seen, stale], [[], ['SCHEMA_STALE']]);

    const doubled = queryAll({ ...functions.total, run: (tx) => 2 * pointsIn(tx), merge: counted });
    const next = { roles: [definitionOf({ ...functions, total: doubled as never })] };
    for (const set of [2, 1]) await cluster.update(set, next);
    await waitUntil('the new code has run', () => seen.at(-1) === 2 * PLAYERS.length);

    await cluster.addStorage(next, 100);
    await sleep(5000);
    for (const [at, id] of PLAYERS.entries()) {
      await role().add({ id });
      await waitUntil('the write has arrived', () => seen.at(-1) === 2 * (PLAYERS.length + at + 1));
    }
  });
});

describeSimulated('watches of a total', () => {
  for (const engine of ['memory', 'disk'] as const)
    it(`follow the writes to its ${engine} space, and rest otherwise`, async (test) => {
      const sales = defineSpace({
        name: 'sale',
        engine,
        fields: { seller: 'string', id: 'unsigned', amount: 'unsigned' },
        primaryKey: ['seller', 'id'],
        shardingKey: ['seller'],
        totals: { own: { by: ['seller'], sum: ['amount'], indexes: { top: ['amount'] } } },
      });
      const { own } = sales.totals;
      const shop = defineRole({
        name: 'store',
        spaces: [sales],
        functions: {
          sell: mutation({
            input: sales.validator,
            by: 'seller',
            run: (tx, row) => tx(sales).insert(row),
          }),
          amount: query({
            input: z.string(),
            by: (seller) => seller,
            run: (tx, seller) => tx(own).get(seller)?.amount ?? 0,
          }),
          ahead: queryAll({ run: (tx) => tx(own).count([['>', 'amount', 5]]), merge: counted }),
        },
      });
      await using cluster = await ReleaseCluster.start({ roles: [shop] });
      const role = cluster.on(0).call(shop);
      const sellers = [ON_A[0]!, ON_B[0]!];
      const amounts = follow(test, (options) => role.amount.watch(sellers[0]!, options));
      const ahead = follow(test, (options) => role.ahead.watch(undefined, options));
      for (const id of [1, 2])
        for (const seller of sellers)
          await sleep(1500).then(() => role.sell({ seller, id, amount: 3 }));
      await sleep(1500);
      counts.runs = 0;
      await sleep(5000);
      assert.deepEqual([amounts.map(Number), ahead, counts.runs], [[0, 3, 6], [0, 1, 2], 0]);
    });
});
