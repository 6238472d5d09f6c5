/** Watches from a role and from the client, on one instance. `test/integration/up/evolution.test.ts` has the faults. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { type ApiError, connect as connectBrowser } from '../../browser/index.ts';
import { connect } from '../../client/connect.ts';
import { AppError } from '../../foundation/app-error.ts';
import type { ClusterError } from '../../foundation/errors.ts';
import { updatesSchema, WATCH_CALLS } from '../../live/core/client-protocol.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { defineBrowserApi } from '../../roles/api/define-browser-api.ts';
import { mutation, query, queryAll } from '../../roles/api/define-function.ts';
import { mutationJob } from '../../roles/api/define-job.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import { type StartedRole, startRole } from '../../testing/start-role.ts';

const fields = { id: 'string', value: 'unsigned' } as const;
const keys = { primaryKey: ['id'], shardingKey: ['id'] } as const;
const counters = defineSpace({ name: 'counter', fields, ...keys });
const stored = defineSpace({ name: 'stored', fields, ...keys, engine: 'disk' });
const notes = defineSpace({ name: 'note', fields, ...keys });
const local = defineSpace({ name: 'local', fields, primaryKey: ['id'], shardingKey: 'none' });
const byId = { input: z.string(), by: (id: string) => id };
const runs = new Map<string, number>();

const later = mutationJob({
  name: 'later',
  ...byId,
  run: (tx, id) => void tx(counters).update(id, [['+', 'value', 1]]),
});

const functions = {
  set: mutation({
    input: counters.validator,
    by: ({ id }) => id,
    run(tx, row) {
      tx(counters).replace(row);
      if (row.value === 13) throw new AppError('UNLUCKY');
    },
  }),
  bump: mutation({ ...byId, run: (tx, id) => tx.enqueue(later, id) }),
  note: mutation({ ...byId, run: (tx, id) => tx(notes).replace({ id, value: 1 }) }),
  value: query({
    ...byId,
    preferReplica: true,
    run(tx, id) {
      runs.set(id, (runs.get(id) ?? 0) + 1);
      const value = tx(counters).get(id)?.value ?? 0;
      if (value === 404) throw new AppError('GONE', { status: 410, details: { id } });
      return value;
    },
  }),
  others: query({
    ...byId,
    run: (tx, id, { config }) => [
      tx(stored).get(id)?.value,
      tx(local).get(id)?.value,
      config(z.number().default(0)),
    ],
  }),
  echo: query({ input: z.array(z.string()), by: () => 'echo', run: (_tx, input) => input }),
  user: query({ ...byId, run: (_tx, _id, { user }) => user }),
  text: query({ ...byId, run: (tx, id) => 'x'.repeat(tx(counters).get(id)?.value ?? 0) }),
  total: queryAll({ run: (tx) => tx(counters).count(), merge: (parts) => parts.length }),
};
const app = defineRole({
  name: 'app',
  dependencies: ['crud-router', 'crud-storage'],
  spaces: [counters, stored, notes, local],
  jobs: [later],
  functions,
});

const api = defineBrowserApi({ name: 'api', role: app, functions: { text: 'public' } });
const web = defineRole({ name: 'web', init: ({ http }) => http.register(http.expose(api)) });

/** Reads a watch step by step. */
function open<T>(watch: AsyncIterable<T>) {
  const results = watch[Symbol.asyncIterator]();
  return {
    next: async () => (await results.next()).value as T,
    isDone: async () => (await results.next()).done,
    [Symbol.asyncDispose]: async () => {
      await results.return?.();
    },
  };
}

async function until(isMet: () => Promise<boolean> | boolean): Promise<void> {
  while (!(await isMet())) await sleep(10);
}

describe('live queries', { timeout: 120_000 }, () => {
  let role: StartedRole<typeof functions>;
  const clientOf = (user = 'admin', password = role.password) =>
    connect({ addresses: role.addresses, user, password });
  const issues = async () =>
    JSON.stringify((await role.request('GET', '/admin/status?extended=true')).body);

  before(async () => {
    role = await startRole(app, {
      with: [web],
      options: { watch_limit: 1000, watch_memory: 500_000, expose_errors: true },
    });
  });
  after(() => role.stop());

  it('watches the input as it was given, although the loop starts later', async () => {
    await using client = await clientOf();
    const input = ['given'];
    await using inRole = open(role.functions.echo.watch(input));
    await using outside = open(client.role<typeof app>('app').echo.watch(input));
    input[0] = 'changed';
    assert.deepEqual([await inRole.next(), await outside.next()], [['given'], ['given']]);
  });

  it('follows a row however it is written, and shows no write that was rolled back', async () => {
    await using client = await clientOf();
    await using inRole = open(role.functions.value.watch('a'));
    await using outside = open(client.role<typeof app>('app').value.watch('a'));
    const writes = [
      [0, async () => undefined],
      [1, () => role.functions.set({ id: 'a', value: 1 })],
      [2, () => role.functions.bump('a')],
      [3, () => client.space(counters).replace({ id: 'a', value: 3 })],
      [4, () => role.context.space('counter').update(['a'], [['=', 'value', 4]])],
      [0, () => client.space(counters).delete('a')],
      [5, () => client.space(counters).insertMany([{ id: 'a', value: 5 }])],
      [0, () => role.context.crud.truncate('counter')],
      [6, () => role.functions.set({ id: 'a', value: 6 })],
    ] as const;
    for (const [value, write] of writes) {
      await assert.rejects(role.functions.set({ id: 'a', value: 13 }), { code: 'UNLUCKY' });
      await write();
      assert.deepEqual([await inRole.next(), await outside.next()], [value, value]);
    }
  });

  it('follows a disk space, a space that is not sharded, and the config', async () => {
    await using watch = open(role.functions.others.watch('b'));
    assert.deepEqual(await watch.next(), [null, null, 0]);
    await role.context.crud.space(stored).insert({ id: 'b', value: 1 });
    assert.deepEqual(await watch.next(), [1, null, 0]);
    await role.context.space('local').insert({ id: 'b', value: 2 });
    assert.deepEqual(await watch.next(), [1, 2, 0]);
    await role.configure(3);
    assert.deepEqual(await watch.next(), [1, 2, 3]);
  });

  it('runs equal watches once, and not for other keys or spaces', async () => {
    const watches = Array.from({ length: 100 }, () => open(role.functions.value.watch('c')));
    await Promise.all(watches.map(({ next }) => next()));
    await using probe = open(role.functions.value.watch('d'));
    for (const value of [1, 2, 3]) {
      await role.functions.set({ id: 'd', value });
      assert.equal(await probe.next(), value);
    }
    runs.clear();
    await role.functions.note('c');
    await role.functions.set({ id: 'd', value: 4 });
    assert.equal(await probe.next(), 4);
    assert.equal(runs.get('c'), undefined);
    await role.functions.set({ id: 'c', value: 1 });
    assert.deepEqual(new Set(await Promise.all(watches.map(({ next }) => next()))), new Set([1]));
    assert.equal(runs.get('c'), 1);
    for (const watch of watches) await watch[Symbol.asyncDispose]();
  });

  it('starts a watch after the writes that came before it, although an equal one is open', async () => {
    await using first = open(role.functions.value.watch('e'));
    await first.next();
    for (let value = 20; value < 30; value++) {
      await role.functions.set({ id: 'e', value });
      await using next = open(role.functions.value.watch('e'));
      assert.equal(await next.next(), value);
    }
  });

  it('gives a watcher that has not read only the latest result', async () => {
    await using client = await clientOf();
    const { value: remote } = client.role<typeof app>('app');
    for (const [id, { watch }] of [
      ['f', role.functions.value],
      ['g', remote],
    ] as const) {
      await using slow = open(watch(id));
      await using quick = open(watch(id));
      await Promise.all([slow.next(), quick.next()]);
      for (const value of [1, 2, 3, 4]) {
        await role.functions.set({ id, value });
        assert.equal(await quick.next(), value);
      }
      assert.equal(await slow.next(), 4);
    }
  });

  it('keeps one update for each watch of a connection that does not ask for any', async () => {
    await using client = await clientOf();
    await client.call(WATCH_CALLS.open, ['app.value', [[7, 'unread', null]]]);
    await using quick = open(role.functions.value.watch('unread'));
    for (const value of [1, 2, 3, 4]) {
      await role.functions.set({ id: 'unread', value });
      assert.equal(await quick.next(), value);
    }
    const [update, ...more] = updatesSchema.parse(await client.call(WATCH_CALLS.next, [0]));
    assert.deepEqual([update?.[0], decode(update![2]), more], [7, 4, []]);
  });

  it("ends with the query's error", async () => {
    await using client = await clientOf();
    await using inRole = open(role.functions.value.watch('h'));
    await using outside = open(client.role<typeof app>('app').value.watch('h'));
    await Promise.all([inRole.next(), outside.next()]);
    await role.functions.set({ id: 'h', value: 404 });
    const gone = { name: 'AppError', code: 'GONE', status: 410, details: { id: 'h' } };
    await assert.rejects(inRole.next(), gone);
    await assert.rejects(outside.next(), gone);
  });

  it('ends without an error when the signal aborts or the client is closed', async () => {
    const client = await clientOf();
    const stop = new AbortController();
    const inRole = open(role.functions.value.watch('i', { signal: stop.signal }));
    const outside = open(client.role<typeof app>('app').value.watch('i'));
    await Promise.all([inRole.next(), outside.next()]);
    const ends = Promise.all([inRole.isDone(), outside.isDone()]);
    stop.abort();
    await client.close();
    assert.deepEqual(await ends, [true, true]);
  });

  it('rejects what cannot be watched, and says why', async () => {
    await using client = await clientOf();
    for (const given of [role.functions, client.role('app')]) {
      const api = given as unknown as Record<
        string,
        { watch: (...args: unknown[]) => AsyncIterable<unknown> }
      >;
      const rejects = (name: string, args: unknown[], message: RegExp) =>
        assert.rejects(async () => open(api[name]!.watch(...args)).next(), {
          code: 'REQUEST_INVALID',
          message,
        });
      await rejects('total', [7], /input/);
      await rejects('set', [{ id: 'j', value: 1 }], /app\.set is a mutation/);
      await rejects('value', ['j', () => undefined], /for await/);
      await rejects('value', [7], /^input: /);
      await rejects('value', ['x'.repeat(20_000)], /the limit is 16384/);
      await rejects('value', ['j', { onstale: 1 }], /onstale is not an option.*onStale/);
    }
    const misspelt = client.role('app') as Record<string, typeof role.functions.value>;
    await assert.rejects(
      open(misspelt['vaule']!.watch('j')).next(),
      /no mutation or query "vaule"/,
    );
  });

  it("needs the function's grant, shares nothing between users, and ends when the grant is revoked", async () => {
    const user = {
      name: 'ada',
      password: 'a long password',
      grants: { execute: ['app.user', 'app.value'] },
    };
    assert.ok((await role.request('POST', '/admin/database-users', user)).status < 300);
    await using admin = await clientOf();
    await using ada = await clientOf(user.name, user.password);
    await using ofAdmin = open(admin.role<typeof app>('app').user.watch('k'));
    await using ofAda = open(ada.role<typeof app>('app').user.watch('k'));
    assert.deepEqual(await Promise.all([ofAdmin.next(), ofAda.next()]), ['admin', 'ada']);
    const denied = { code: 'UNAUTHORIZED' };
    await assert.rejects(open(ada.role<typeof app>('app').text.watch('k')).next(), denied);
    await using value = open(ada.role<typeof app>('app').value.watch('k'));
    assert.equal(await value.next(), 0);
    const grants = { execute: ['app.user'] };
    assert.ok((await role.request('PATCH', '/admin/database-users/ada', { grants })).status < 300);
    await role.functions.set({ id: 'k', value: 1 });
    await assert.rejects(value.next(), denied);
  });

  it('warns before the limit on watches, rejects beyond it, and frees those of a closed connection', async () => {
    const client = await clientOf();
    const { watch } = client.role<typeof app>('app').value;
    const first = (at: number) => open(watch(`many-${at}`)).next();
    await Promise.all(Array.from({ length: 900 }, (_, at) => first(at)));
    assert.match(await issues(), /The table of watches is 90 % full/);
    await Promise.all(Array.from({ length: 100 }, (_, at) => first(at)));
    await assert.rejects(first(0), { code: 'OVERLOADED', message: /Raise watch_limit/ });
    await client.close();
    await until(async () => !(await issues()).includes('table of watches'));
    await using next = open(role.functions.value.watch('l'));
    assert.equal(await next.next(), 0);
  });

  it('leaves half of the memory to users who have logged in', async (test) => {
    await role.functions.set({ id: 'o', value: 300_000 });
    const errors: ApiError[] = [];
    const onStale = (error: ApiError): number => errors.push(error);
    const { text } = connectBrowser<typeof api>(role.url);
    test.after(text.watch('o', () => assert.fail('The result is too large.'), { onStale }));
    await until(() => errors.length > 0);
    assert.match(errors[0]!.message, /public functions may use half/);
    await using own = open(role.functions.text.watch('o'));
    assert.equal((await own.next()).length, 300_000);
  });

  it('reports a result that does not fit in memory as out of date, and delivers it once it fits', async () => {
    for (const id of ['m', 'n']) await role.functions.set({ id, value: 450_000 });
    const large = open(role.functions.text.watch('m'));
    await large.next();
    const errors: ClusterError[] = [];
    await using second = open(
      role.functions.text.watch('n', { onStale: (error) => errors.push(error) }),
    );
    const result = second.next();
    await until(() => errors.length > 0);
    assert.match(errors[0]!.message, /Raise watch_memory/);
    assert.match(await issues(), /The memory for watches is 90 % full/);
    await large[Symbol.asyncDispose]();
    assert.equal((await result).length, 450_000);
    await role.functions.set({ id: 'n', value: 2 ** 20 });
    await assert.rejects(second.next(), { code: 'BUDGET_EXCEEDED', message: /Return fewer rows/ });
  });
});
