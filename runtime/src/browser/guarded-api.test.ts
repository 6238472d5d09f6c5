/** Tests guards, hidden errors and trusted proxies on one real instance. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { FastifyRequest } from 'fastify';
import { z } from 'zod';
import { ClusterError } from '../foundation/errors.ts';
import {
  defineBrowserApi,
  defineRole,
  defineSpace,
  type Guard,
  mutation,
  query,
  queryAll,
} from '../roles/api/index.ts';
import { eventually } from '../test-doubles/wait-until.ts';
import { type StartedRole, startRole } from '../testing/index.ts';
import { type ApiError, connect } from './index.ts';

const members = defineSpace({
  name: 'secret_member',
  fields: { team: 'string', id: 'string' },
  primaryKey: ['team', 'id'],
  shardingKey: ['team'],
});
const ofMember = {
  input: z.object({ team: z.string(), id: z.string() }),
  by: ({ team }: { team: string }) => team,
};
const functions = {
  join: mutation({ ...ofMember, run: (tx, row) => tx(members).insert(row) }),
  leave: mutation({ ...ofMember, run: (tx, { team, id }) => tx(members).delete([team, id]) }),
  size: query({ ...ofMember, run: (tx) => tx(members).count() }),
  find: query({ ...ofMember, run: (tx, { team, id }) => tx(members).getOrThrow([team, id]) }),
  misuse: query({
    ...ofMember,
    run() {
      throw new ClusterError('REQUEST_INVALID', { message: 'secret_member has no such index.' });
    },
  }),
  motto: query({ ...ofMember, run: () => 'hello' }),
  all: queryAll({ run: () => 1, merge: () => 1 }),
};
const store = defineRole({ name: 'store', spaces: [members], functions });

/** A user named `blunt` gets the application's own explanation. The others get the error of a crud call on the router. */
const misuse = (user: string) =>
  new ClusterError('REQUEST_INVALID', {
    message: user.includes('blunt') ? 'Choose a team.' : 'Space "secret_member" has no such field.',
  });

function authenticate({ headers }: FastifyRequest) {
  const sub = headers.authorization?.split(' ')[1] ?? '';
  if (sub.endsWith('careless')) throw misuse(sub);
  if (sub !== 'unlucky') return { sub };
  throw new ClusterError('NO_LEADER', { message: 'secret-0 is down.', details: { uri: 'secret' } });
}

const guard: Guard<{ team: string }> = (tx, user, { team }) =>
  tx(members).get([team, user.sub]) !== undefined;
const teams = defineBrowserApi({
  name: 'teams',
  role: store,
  authenticate,
  functions: {
    join: { guard, allow: (_user, { id }) => id !== 'banned' },
    leave: { guard, userField: 'id' },
    size: { guard, userField: 'id' },
    find: { guard: (tx, { sub }, { team }) => tx(members).get([team, sub]) !== undefined },
    motto: { guard, userField: 'id' },
    misuse: 'public',
  },
});
const staff = defineBrowserApi({
  name: 'staff',
  role: store,
  authenticate,
  functions: {
    size: {
      allow: ({ sub }) => !sub.endsWith('clumsy') || Promise.reject(misuse(sub)),
      userField: 'id',
    },
  },
});
const web = defineRole({
  name: 'web',
  init: ({ http }) =>
    http.register(async (app) => {
      app.addHook('preHandler', async ({ headers }) => {
        if (headers.authorization?.endsWith('hooked') === true) throw misuse(headers.authorization);
      });
      await app.register(http.expose(teams), { prefix: '/teams' });
      await app.register(http.expose(staff), { prefix: '/staff' });
      for (const url of ['/*', '/:team', '/:team/:view/:card'])
        app.get(url, async ({ ip }) => ({ ip }));
    }),
});

describe('a page for teams', () => {
  let instance: StartedRole<typeof functions>;
  const clientOf = (token: string, api = 'teams', send = fetch) =>
    connect<typeof teams>(`${instance.url}/${api}`, { token, fetch: send });
  const found = (team: string) => instance.context.call(store).join({ team, id: 'ada' });

  before(async () => {
    const options = { trusted_proxies: '127.0.0.0/8, ::1' };
    instance = await startRole(store, { with: [web], options });
  });
  after(() => instance.stop());

  it("preloads a query under its guard, past a framework's cache, and never runs a mutation", async () => {
    await found('early');
    const caches: unknown[] = [];
    const ada = clientOf('ada', 'teams', (url, request) => {
      caches.push(Reflect.get(request ?? {}, 'cache'));
      return fetch(url, request);
    });
    const team = { team: 'early' };
    const preloads = await Promise.all([ada.size.preload(team), ada.motto.preload(team)]);
    assert.deepEqual(
      [preloads.map(({ result }) => result), caches],
      [
        [1, 'hello'],
        ['no-store', 'no-store'],
      ],
    );
    await assert.rejects(clientOf('max').size.preload(team), { code: 'FORBIDDEN' });
    const leave = ada.leave as unknown as typeof ada.size;
    await assert.rejects(leave.preload(team), {
      code: 'REQUEST_INVALID',
      message: /is a mutation/,
    });
    assert.equal(await ada.size(team), 1);
  });

  it('ends a watch after a write to a space that only the guard reads', async (test) => {
    await found('e');
    const seen: string[] = [];
    const onError = ({ code }: ApiError) => seen.push(code);
    test.after(clientOf('ada').motto.watch({ team: 'e' }, (text) => seen.push(text), { onError }));
    await eventually('the first result', async () => assert.deepEqual(seen, ['hello']));
    await instance.context.call(store).leave({ team: 'e', id: 'ada' });
    await eventually('the removal', async () => assert.deepEqual(seen, ['hello', 'FORBIDDEN']));
  });

  it('shows why a hook, authenticate or allow rejects a request, unless that names a space', async () => {
    const messageOf = async (token: string, path: string, body: string): Promise<string> => {
      const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
      const response = await fetch(`${instance.url}/staff/${path}`, {
        method: 'POST',
        headers,
        body,
      });
      const failure = (await response.json()) as ApiError;
      assert.equal(failure.code, 'REQUEST_INVALID');
      return failure.message;
    };
    const input = '{"input":{"team":"a"}}';
    for (const token of ['hooked', 'careless', 'clumsy']) {
      assert.doesNotMatch(await messageOf(token, 'call/size', input), /secret/);
      assert.equal(await messageOf(`blunt-${token}`, 'call/size', input), 'Choose a team.');
    }
    assert.match(await messageOf('ada', 'call/size', '{"input":{"team":1}}'), /team: /);

    assert.match(await messageOf('ada', 'call/size', '{"__proto__":1}'), /must not have this key/);
    assert.match(await messageOf('ada', 'call/size', '{'), /JSON/);
    for (const path of ['call/size', 'watch', 'watch/change'])
      assert.match(await messageOf('ada', path, '7'), /^body: /);
  });

  it("judges a page's overlapping mutations in their order", async () => {
    await found('f');
    const [ada, row] = [clientOf('ada'), { team: 'f', id: 'bob' }];
    const calls = [
      ada.leave({ team: 'f' }),
      ada.join(row, { idempotencyKey: 'k' }),
      ada.join(row),
      ada.join(row),
    ];
    const ends = calls.map((call) =>
      call.then(
        () => 'done',
        (error: unknown) => (error as ApiError).code,
      ),
    );
    assert.deepEqual(await Promise.all(ends), ['done', 'FORBIDDEN', 'FORBIDDEN', 'FORBIDDEN']);
  });

  it('needs both guard and allow to pass', async () => {
    await found('a');
    await assert.rejects(clientOf('eve').join({ team: 'a', id: 'eve' }), { code: 'FORBIDDEN' });
    await assert.rejects(clientOf('ada').join({ team: 'a', id: 'banned' }), { code: 'FORBIDDEN' });
    assert.equal(await clientOf('ada').size({ team: 'a' }), 1);
  });

  it("ends a removed member's watch, but not an equal one under another rule", async (test) => {
    await found('b');
    const seen = { staff: [] as unknown[], teams: [] as unknown[] };
    for (const [api, list] of Object.entries(seen)) {
      const onError = ({ code }: ApiError) => list.push(code);
      test.after(
        clientOf('ada', api).size.watch({ team: 'b' }, (size) => list.push(size), { onError }),
      );
      await eventually('the first result', async () => assert.deepEqual(list, [1]));
    }
    await clientOf('ada').leave({ team: 'b' });
    await eventually('the removal', async () =>
      assert.deepEqual(seen, { staff: [1, 0], teams: [1, 'FORBIDDEN'] }),
    );
  });

  it('stops retrying a mutation that has removed its own caller', async () => {
    await found('c');
    let count = 0;
    const lossy: typeof fetch = async (url, request) => {
      const response = await fetch(url, request);
      if (!response.url.endsWith('/leave') || count++ > 0) return response;
      await response.text();
      throw new TypeError('Failed to fetch');
    };
    await assert.rejects(clientOf('ada', 'teams', lossy).leave({ team: 'c' }), {
      code: 'OUTCOME_UNKNOWN',
      details: { applied: true },
    });
    assert.equal(count, 2);
  });

  it('rejects a guard that could not run', () => {
    const api = { name: 'x', role: store, authenticate };
    const waiting = () =>
      // @ts-expect-error A guard is synchronous.
      defineBrowserApi({ ...api, functions: { size: { guard: async () => true } } });
    assert.throws(waiting, /functions\.size has an async guard/);
    for (const [functions, message] of [
      [{ size: { guard, guardBy: 'team' } }, /which only a queryAll takes/],
      [{ all: { allow: () => true, guardBy: 'team' } }, /has a guardBy, but no guard/],
      [{ all: { guard, guardBy: 'taem' } }, /"guardBy" names the field "taem"/],
      [{ all: { guard, guardBy: 1 } }, /neither a field name nor a function/],
    ] as const)
      assert.throws(() => defineBrowserApi({ ...api, functions: functions as never }), message);
    const size = { allow: () => true, guard: undefined as never };
    assert.throws(() => defineBrowserApi({ ...api, functions: { size } }), /no function/);
  });

  it('names no instance or space to browsers, but explains a wrong input', async () => {
    await found('d');
    for (const [name, user, id, code] of [
      ['find', 'ada', 'nobody', 'NOT_FOUND'],
      ['misuse', 'ada', 'ada', 'REQUEST_INVALID'],
      ['find', 'unlucky', 'ada', 'NO_LEADER'],
    ] as const) {
      const input = { team: 'd', id };
      const { promise, resolve } = Promise.withResolvers<unknown>();
      const stop = clientOf(user)[name].watch(input, resolve, {
        onError: resolve,
        onStale: resolve,
      });
      const headers = { authorization: `Bearer ${user}` };
      const { body } = await instance.request(
        'POST',
        `/teams/call/${name}`,
        { input },
        { headers },
      );
      for (const error of [await promise.finally(stop), body] as ApiError[]) {
        assert.equal(error.code, code);
        assert.equal(error.message.includes('under the reference'), code === 'REQUEST_INVALID');
        assert.doesNotMatch(error.message + JSON.stringify(error), /secret/);
      }
    }
    const wrong = clientOf('ada').misuse({ team: 1 as never, id: '' });
    await assert.rejects(wrong, { field: 'team', message: /^team: / });
    await assert.rejects(found('d'), /secret_member/);
  });

  it("takes the client's address from a trusted proxy, and not from the client", async () => {
    const headers = { 'x-forwarded-for': '192.0.2.1, 192.0.2.2' };
    assert.deepEqual(await (await fetch(`${instance.url}/any`, { headers })).json(), {
      ip: '192.0.2.2',
    });
  });

  it('keeps the Web UI beside routes with a wildcard or parameters', async () => {
    assert.match(await (await fetch(`${instance.url}/admin`)).text(), /Tonearm/);
  });
});
