/** Tests which users share the runs of a live query, what starts a run, and the changes that clients apply. */
import assert from 'node:assert/strict';
import { after, before, it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectPage } from '@tonearm/runtime/browser';
import { type Client, connect } from '@tonearm/runtime/client';
import {
  AppError,
  defineBrowserApi,
  defineRole,
  defineSpace,
  type FunctionContext,
  type Guard,
  mutation,
  query,
} from '@tonearm/runtime/role';
import * as fc from 'fast-check';
import { z } from 'zod';
import { type SimulatedCluster, startCluster } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const spaceOf = (name: string) =>
  defineSpace({
    name,
    fields: { room: 'string', id: 'string', text: 'string' },
    primaryKey: ['room', 'id'],
    shardingKey: ['room'],
  });
const spaces = { member: spaceOf('member'), topic: spaceOf('topic'), note: spaceOf('note') };
const inRoom = { input: z.object({ room: z.string() }), by: 'room' } as const;
const counts = { runs: 0, guards: 0 };

/** What the query `show` returns, by its room's topic. For any other topic it returns that. */
const PERSONAL: Readonly<Record<string, (context: FunctionContext) => unknown>> = {
  user: ({ user }) => user,
  endUser: (context) => context.endUser,
  spread: (context) => ({ ...context }).user,
  json: (context) => /end-user:\w+/.exec(JSON.stringify({ ...context, logger: null }))?.[0],
  values: (context) => Object.values(context)[0] as unknown,
  inherited: (context) => (Object.create(context) as FunctionContext).user,
  late: (context) => ({
    get name() {
      return context.endUser;
    },
  }),
};

const functions = {
  put: mutation({
    input: z.object({
      room: z.string(),
      space: z.enum(['member', 'topic', 'note']),
      id: z.string().default(''),
      text: z.string().nullable(),
    }),
    by: 'room',
    run(tx, { room, space, id, text }) {
      if (text === null) tx(spaces[space]).delete([room, id]);
      else tx(spaces[space]).replace({ room, id, text });
    },
  }),
  show: query({
    ...inRoom,
    run(tx, { room }, context) {
      counts.runs++;
      const topic = tx(spaces.topic).get([room, ''])?.text ?? '';
      if (topic === 'notes') return tx(spaces.note).count();
      if (topic === 'fail' && context.endUser !== 'bob')
        throw new AppError(`NOT_FOR_${context.endUser?.toUpperCase()}`);
      return (PERSONAL[topic]?.(context) ?? topic) as string;
    },
  }),
  viewer: query({
    input: z.object({ room: z.string(), viewer: z.string().default('anybody') }),
    by: 'room',
    run: (_tx, { viewer }) => viewer,
  }),
  list: query({
    ...inRoom,
    run: (tx, { room }) => listOf(tx(spaces.topic).get([room, ''])?.text ?? '[]'),
  }),
};

const listOf = (ids: string) =>
  (JSON.parse(ids) as number[]).map((id) => ({ id, title: `Row ${id} of a long list` }));

const store = defineRole({ name: 'store', spaces: Object.values(spaces), functions });
const guard: Guard<{ room: string }> = (tx, { sub }, { room }) => {
  counts.guards++;
  const member = tx(spaces.member).get([room, sub]);
  if (member?.text === 'banned') throw new AppError(`BANNED_${sub.toUpperCase()}`);
  return member !== undefined;
};
const api = defineBrowserApi({
  name: 'rooms',
  role: store,
  authenticate: ({ headers }) => ({ sub: headers.authorization?.split(' ')[1] ?? '' }),
  functions: {
    put: { guard },
    show: { guard },
    list: 'public',
    viewer: {
      guard(_tx, { sub }, input) {
        if (sub !== 'ada') Object.assign(input, { viewer: sub });
        return true;
      },
    },
  },
});
const web = defineRole({ name: 'web', init: ({ http }) => http.register(http.expose(api)) });
const USERS = ['ada', 'bob', 'eve'];

describeSimulated('live queries of several users', () => {
  let cluster: SimulatedCluster;
  let admin: Client;
  const router = () => cluster.replicaSet('router')[0]!;
  const pageOf = (token: string) => connectPage<typeof api>(router().url, { token });
  const clientOf = (user = 'admin', password = cluster.password) =>
    connect({ addresses: router().addresses, user, password });
  const put = (room: string, space: keyof typeof spaces, text: string | null, id = '') =>
    admin.role<typeof store>('store').put({ room, space, id, text });

  /** Returns how many runs follow from a write that has just been started. */
  async function runsAfter(step: Promise<unknown>): Promise<number> {
    counts.runs = counts.guards = 0;
    await step;
    await sleep(1000);
    return counts.runs;
  }

  /** Opens a page for each user. `told` returns what each has been told since the last call. */
  async function openRoom(test: TestContext, room: string, users = USERS) {
    for (const user of users) if (user !== 'outsider') await put(room, 'member', '', user);
    const pages = users.map(pageOf);
    const seen = pages.map(({ show }) => {
      const own: unknown[] = [];
      const onError = ({ code }: { code: string }): number => own.push(code);
      test.after(show.watch({ room }, (result) => own.push(result), { onError }));
      return own;
    });
    await sleep(1000);
    return { pages, told: () => seen.map((own) => own.splice(0)) };
  }

  before(async () => {
    cluster = await startCluster(
      { roles: [store, web] },
      {
        replicaSets: [
          { name: 'router', roles: ['vshard-router', 'failover-coordinator', 'web'] },
          { name: 'storage', roles: ['vshard-storage', 'store'] },
        ],
      },
    );
    admin = await clientOf();
  });
  after(async () => {
    await admin.close();
    await cluster.stop();
  });

  it('share one run, in which every guard runs, and tell an outsider nothing', async (test) => {
    const { told } = await openRoom(test, 'hall', ['outsider', ...USERS]);
    assert.deepEqual(told(), [['FORBIDDEN'], [''], [''], ['']]);
    assert.equal(await runsAfter(put('hall', 'topic', 'news')), 1);
    assert.ok(counts.guards >= USERS.length);
    assert.deepEqual(told(), [[], ['news'], ['news'], ['news']]);
  });

  it('get their own results whenever a run reads the user, and share again afterwards', async (test) => {
    const { told } = await openRoom(test, 'booth');
    for (const topic of Object.keys(PERSONAL)) {
      told();
      assert.equal(await runsAfter(put('booth', 'topic', topic)), USERS.length, topic);
      const names = told().map((own) => JSON.stringify(own).match(/ada|bob|eve/g));
      assert.deepEqual([topic, names], [topic, [['ada'], ['bob'], ['eve']]]);
      await runsAfter(put('booth', 'topic', 'plain'));
      assert.equal(await runsAfter(put('booth', 'topic', 'shared')), 1);
    }
  });

  it('get their own results if a guard changes the input', async (test) => {
    const seen = USERS.map((user) => {
      const own: string[] = [];
      test.after(pageOf(user).viewer.watch({ room: 'lobby' }, (viewer) => own.push(viewer)));
      return own;
    });
    await sleep(1000);
    assert.deepEqual(seen, [['anybody'], ['bob'], ['eve']]);
  });

  it('get only their own errors', async (test) => {
    const { told } = await openRoom(test, 'court');
    told();
    await runsAfter(put('court', 'topic', 'fail'));
    assert.deepEqual(told(), [['NOT_FOR_ADA'], ['fail'], ['NOT_FOR_EVE']]);
  });

  it('lose their watch after a write to a space that only the guard reads', async (test) => {
    const { told } = await openRoom(test, 'club');
    told();
    for (const [user, text] of [
      ['ada', null],
      ['eve', 'banned'],
    ] as const)
      assert.equal(await runsAfter(put('club', 'member', text, user)), 1);
    assert.deepEqual(told(), [['FORBIDDEN'], [], ['BANNED_EVE']]);
    await runsAfter(put('club', 'topic', 'secret'));
    assert.deepEqual(told(), [[], ['secret'], []]);
  });

  it('get no result that follows their removal', async (test) => {
    const { told } = await openRoom(test, 'vault');
    told();
    await Promise.all([put('vault', 'member', null, 'bob'), put('vault', 'topic', 'secret')]);
    await sleep(1000);
    assert.deepEqual(told(), [['secret'], ['FORBIDDEN'], ['secret']]);
  });

  it('run only after a write to a space that their last run has read', async (test) => {
    const { told, pages } = await openRoom(test, 'desk');
    await runsAfter(put('desk', 'topic', 'notes'));
    assert.equal(await runsAfter(put('desk', 'note', '', 'first')), 1);
    await runsAfter(put('desk', 'topic', 'plain'));
    assert.deepEqual(told()[0], ['', 0, 1, 'plain']);
    assert.equal(await runsAfter(put('desk', 'note', '', 'second')), 0);
    const note = { room: 'desk', space: 'note', text: '' } as const;
    assert.equal(await runsAfter(pageOf('ada').put(note)), 0);
    // A page's own watch runs, to learn that its result includes the mutation.
    const onIncluded = test.mock.fn();
    assert.equal(await runsAfter(pages[1]!.put(note, { onIncluded })), 1);
    assert.deepEqual([counts.guards, onIncluded.mock.callCount()], [2, 1]);
  });

  it('share runs as database users, each only while it has the grant', async (test) => {
    const grant = (method: 'POST' | 'PATCH', path: string, body: object) =>
      router().request(method, `/admin/database-users${path}`, body);
    const seen: unknown[][] = [];
    for (const name of ['ann', 'ben']) {
      const password = 'a long password';
      await grant('POST', '', { name, password, grants: { execute: ['store.show'] } });
      const client = await clientOf(name, password);
      test.after(() => client.close());
      const own: unknown[] = [];
      seen.push(own);
      const follow = async (): Promise<void> => {
        for await (const result of client.role<typeof store>('store').show.watch({ room: 'db' }))
          own.push(result);
      };
      follow().catch((error: unknown) => own.push((error as AppError).code));
    }
    await sleep(1000);
    await runsAfter(put('db', 'topic', 'user'));
    await runsAfter(put('db', 'topic', 'plain'));
    assert.equal(await runsAfter(put('db', 'topic', 'shared')), 1);
    await grant('PATCH', '/ann', { grants: { execute: [] } });
    await runsAfter(put('db', 'topic', 'secret'));
    assert.deepEqual(seen, [
      ['', 'ann', 'plain', 'shared', 'UNAUTHORIZED'],
      ['', 'ben', 'plain', 'shared', 'secret'],
    ]);
  });

  it('always have a whole list in both clients, through restarts of the router and the storage', async (test) => {
    const room = 'list';
    let ids = Array.from({ length: 100 }, (_, id) => id);
    const written: string[] = [];
    const write = (): Promise<unknown> => {
      written.push(JSON.stringify(listOf(JSON.stringify(ids))));
      return put(room, 'topic', JSON.stringify(ids));
    };
    await write();
    const seen: string[][] = [[], [], []];
    let bytes = 0;
    const counting: typeof fetch = async (url, request) => {
      const response = await fetch(url, request);
      const counter = new TransformStream<Uint8Array, Uint8Array>({
        transform(chunk, stream) {
          bytes += chunk.length;
          stream.enqueue(chunk);
        },
      });
      return new Response(response.body?.pipeThrough(counter), response);
    };
    // An application may modify the result that it has been given.
    const take = (at: number, rows: readonly unknown[]): void =>
      void seen[at]!.push(JSON.stringify((rows as unknown[]).splice(0)));
    const page = connectPage<typeof api>(router().url, { fetch: counting });
    test.after(page.list.watch({ room }, (rows) => take(0, rows)));
    await using client = await clientOf();
    const follow = async (at: number, pauseMs: number): Promise<void> => {
      const { list } = client.role<typeof store>('store');
      for await (const rows of list.watch({ room }, { onStale: () => undefined })) {
        take(at, rows);
        await sleep(pauseMs);
      }
    };
    const loops = Promise.all([follow(1, 0), follow(2, 400)]);
    const edits = await fc.sample(fc.tuple(fc.nat(99), fc.nat(99), fc.nat(2), fc.nat(200)), {
      seed: 1,
      numRuns: 60,
    });
    for (const [at, [from, to, removed, pauseMs]] of edits.entries()) {
      ids = ids.toSpliced(from, removed).toSpliced(to, 0, ids[from] ?? 0);
      await write();
      await sleep(pauseMs);
      if (at !== 20 && at !== 40) continue;
      const instance = at === 20 ? router() : cluster.replicaSet('storage')[0]!;
      await instance.stop();
      await sleep(at === 20 ? 0 : 15_000);
      await instance.run();
      await cluster.waitUntilHealthy();
    }
    await sleep(5000);
    await client.close();
    await loops;
    for (const own of seen) {
      let version = 0;
      for (const result of own) {
        version = written.indexOf(result, version);
        assert.notEqual(version, -1, 'The result is none that was written, or an earlier one.');
      }
      assert.equal(own.at(-1), written.at(-1));
    }
    const whole = seen[0]!.join('').length;
    assert.ok(bytes < whole / 4, `The page has received ${bytes} of ${whole} bytes.`);
  });
});
