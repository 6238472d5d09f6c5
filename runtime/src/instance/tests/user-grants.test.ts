/** Tests how users and tokens get, change and lose grants. `test/simulation/features/grants.test.ts` tests what they see. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { AuthBackend, BackendUser } from '../../auth/auth-backend.ts';
import { connect } from '../../client/connect.ts';
import { MSGPACK } from '../../contract/operations/declaration.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import {
  type AdminClient,
  defineRole,
  defineSpace,
  mutation,
  needs,
  stream,
} from '../../roles/api/index.ts';
import type { Answer } from '../../testing/admin-request.ts';
import { COOKIE, OneInstance } from '../../testing/one-instance.ts';

type Headers = Record<string, string | undefined>;

const EMPTY = { read: [], write: [], execute: [] };
const notes = defineSpace({
  name: 'note',
  fields: { id: 'string' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
let admin: AdminClient;
const store = defineRole({
  name: 'store',
  dependencies: ['crud-storage', 'crud-router'],
  spaces: [notes],
  streams: [stream({ name: 'feed', spaces: [notes], from: 'now' })],
  functions: { issueKey: mutation({ by: () => 'ada', run: () => 'a secret key' }) },
  init: (context) => void (admin = context.admin),
});

const basic = (name: string): Headers => ({ authorization: `Basic ${btoa(`${name}:secret`)}` });
const fieldOf = ({ status, body }: Answer): unknown[] => [
  status,
  (body as { field?: string }).field,
];

function clientOf(instance: () => OneInstance) {
  const send = (request: string, headers: Headers = {}, body?: object): Promise<Answer> => {
    const [method = '', path = ''] = request.split(' ');
    return instance().request(method, path, body, { headers });
  };
  const crud = async (name: string, headers: Headers, more = {}): Promise<number> =>
    (await send(`POST /crud/${name}`, headers, { space: 'note', ...more })).status;
  return { send, crud };
}

describe('the grants of users and tokens', () => {
  let one: OneInstance;
  const { send, crud } = clientOf(() => one);
  const addUser = async (username: string, fields: object): Promise<Record<string, string>> => {
    await admin.addUser({ username, password: 'secret', ...fields });
    const body = JSON.stringify({ username, password: 'secret' });
    const { headers } = await fetch(`${one.url}/login`, { method: 'POST', body });
    return { authorization: '', cookie: headers.getSetCookie()[0]!.split(';')[0]! };
  };

  before(async () => {
    one = await OneInstance.start([store], ['store']);
  });
  after(() => one[Symbol.asyncDispose]());

  it('only narrow a role, and apply to a running session', async () => {
    const session = await addUser('sam', { grants: { write: ['note'] } });
    const access = async (): Promise<number[]> => [
      await crud('len', session),
      await crud('replace_object', session, { object: { id: 'a' } }),
    ];
    assert.deepEqual(await access(), [403, 403]);
    await admin.editUser('sam', { role: 'editor' });
    assert.deepEqual(await access(), [403, 200]);
    await admin.editUser('sam', { grants: { read: ['*'] } });
    assert.deepEqual(await access(), [200, 403]);
    assert.partialDeepStrictEqual((await send('GET /admin/auth/session', session)).body, {
      grants: { ...EMPTY, read: ['*'] },
    });
    assert.equal((await send('PATCH /admin/config', session, { sections: { a: 1 } })).status, 403);
    assert.equal('grants' in (await admin.editUser('sam', { removeGrants: true })), false);
    assert.deepEqual(await access(), [200, 200]);
  });

  it('show stored results only if they name those spaces, and the roles below admin do not', async () => {
    const logins = {
      viewer: [{ role: 'viewer' }, false],
      editor: [{ role: 'editor' }, false],
      'reads-all': [{ grants: { read: ['*'] } }, false],
      'reads-results': [{ grants: { read: ['_receipt', '_idempotency_key'] } }, true],
      root: [{ role: 'admin' }, true],
    } as const;
    const addresses = [`127.0.0.1:${one.port}`];
    await using owner = await connect({ addresses, password: COOKIE });
    await owner.role<typeof store>('store').issueKey(undefined, { idempotencyKey: 'first' });
    for (const [name, [fields, mayRead]] of Object.entries(logins)) {
      const session = await addUser(name, fields);
      for (const space of ['_receipt', '_idempotency_key']) {
        for (const fn of ['select', 'count', 'min', 'max', 'len'])
          assert.equal(await crud(fn, session, { space }), mayRead ? 200 : 403, `${name}: ${fn}`);
        const exported = await fetch(`${one.url}/admin/rows/select`, {
          method: 'POST',
          headers: { cookie: session['cookie']!, 'content-type': MSGPACK },
          body: encode([space]),
        });
        const hasKey = (await exported.text()).includes('a secret key');
        const expected = [mayRead ? 200 : 403, mayRead && space === '_idempotency_key'];
        assert.deepEqual([exported.status, hasKey], expected, name);
      }
      if (!('grants' in fields)) continue;
      await admin.addDatabaseUser({
        name,
        password: 'secret',
        grants: { read: [...fields.grants.read] },
      });
      await using client = await connect({ addresses, user: name, password: 'secret' });
      for (const read of [
        () => client.call('box.space._idempotency_key:select', []),
        () => client.call('crud.select', ['_receipt']),
      ])
        await (mayRead ? read() : assert.rejects(read, /Read access to space '_/));
    }
  });

  it('outlast a change of the password, and a null in an edit', async () => {
    const session = await addUser('pat', { grants: {} });
    const change = { currentPassword: 'secret', password: 'other' };
    assert.partialDeepStrictEqual(await send('POST /admin/auth/password', session, change), {
      status: 200,
    });
    assert.deepEqual(
      (await admin.editUser('pat', { fullname: 'Pat', grants: null })).grants,
      EMPTY,
    );
    await assert.rejects(admin.addUser({ username: 'pat', password: 'x' }), {
      code: 'DUPLICATE_KEY',
    });
  });

  it('cannot belong to an admin, and must be well-formed', async () => {
    await admin.addUser({ username: 'ada', password: 'secret', role: 'admin' });
    await admin.addUser({ username: 'val', password: 'secret', grants: {} });
    const attempts = [
      [
        'POST /admin/auth/users',
        { username: 'x', password: 'x', role: 'admin', grants: {} },
        'grants',
      ],
      ['POST /admin/auth/tokens', { name: 'x', role: 'admin', grants: {} }, 'grants'],
      ['PATCH /admin/auth/users/ada', { grants: {} }, 'grants'],
      ['PATCH /admin/auth/users/val', { role: 'admin' }, 'grants'],
      ['PATCH /admin/auth/users/val', { grants: {}, removeGrants: true }, 'removeGrants'],
      ['PATCH /admin/auth/users/val', { grants: [] }, 'grants'],
      ['PATCH /admin/auth/users/val', { grants: { read: ['no*'] } }, 'grants.read.0'],
    ] as const;
    for (const [request, body, field] of attempts)
      assert.deepEqual(fieldOf(await send(request, {}, body)), [400, field], JSON.stringify(body));
    assert.equal(
      (await admin.editUser('val', { role: 'admin', removeGrants: true })).role,
      'admin',
    );
  });

  it('are managed through GraphQL', async () => {
    const run = async (field: string): Promise<unknown> =>
      (await send('POST /admin/api', {}, { query: `mutation { cluster { it: ${field} } }` })).body;
    const result = (it: object): object => ({ data: { cluster: { it } } });
    const shown = '{ role grants { read } }';
    const narrowed = { role: 'viewer', grants: { read: ['note'] } };
    assert.deepEqual(
      await run(`add_user(username: "gil", password: "x", grants: { read: ["note"] }) ${shown}`),
      result(narrowed),
    );
    assert.deepEqual(
      await run(`edit_user(username: "gil", remove_grants: true) ${shown}`),
      result({ ...narrowed, grants: null }),
    );
    assert.deepEqual(
      await run(`create_token(name: "gil", grants: { read: ["note"] }) { token ${shown} }`),
      result({ token: narrowed }),
    );
    assert.deepEqual(await run(`revoke_token(name: "gil") ${shown}`), result(narrowed));
    assert.deepEqual((await admin.listTokens()).tokens, []);
  });

  it('apply to a read of a stream that is already waiting, whose batch stays available', async () => {
    const read = (headers: Headers, waitMs = 15_000) =>
      send('POST /streams/feed/read', headers, { waitMs });
    await send(
      'POST /streams/feed/acknowledge',
      {},
      { handle: ((await read({})).body as { handle: string }).handle },
    );
    const waiting = read(await addUser('wes', { role: 'editor' }));
    await admin.editUser('wes', { grants: {} });
    await crud('replace_object', {}, { object: { id: 'late' } });
    assert.equal((await waiting).status, 403);
    await admin.editUser('wes', { grants: { execute: ['tonearm.stream.feed'] } });
    assert.match(JSON.stringify(await read(basic('wes'))), /"late"/);
  });

  it('apply to an open stream of events, which ends with its user', async () => {
    const { body } = await fetch(`${one.url}/admin/events/stream?kind=admin`, {
      headers: await addUser('eli', {}),
    });
    const reader = body!.pipeThrough(new TextDecoderStream()).getReader();
    let text = '';
    await admin.editUser('eli', { grants: {} });
    await send('POST /admin/repair/enable', {}, { instances: ['private'] });
    while (!text.includes('repair/enable'))
      text += (await reader.read()).value ?? assert.fail(text);
    assert.doesNotMatch(text, /private/);
    await admin.removeUser('eli');
    assert.equal((await reader.read()).done, true);
  });

  it('are offered by name, and rejected in a spelling that can never match', async () => {
    assert.deepEqual((await admin.listExecuteGrants()).names, [
      ...['store.*', 'store.issueKey', 'tonearm.stream.*', 'tonearm.stream.feed'],
    ]);
    const login = { name: 'typo', password: 'secret' };
    await admin.addUser({ username: 'typo', password: 'secret' });
    await admin.addDatabaseUser(login);
    const sso = { issuer: 'https://127.0.0.1:1', clientId: 'tonearm' };
    for (const wrong of ['store/issueKey', 'tonearm.stream/feed']) {
      const grants = { execute: [wrong] };
      const attempts = [
        () => admin.addUser({ username: 'other', password: 'secret', grants }),
        () => admin.editUser('typo', { grants }),
        () => admin.createToken({ name: 'typo', grants }),
        () => admin.addDatabaseUser({ ...login, name: 'other', grants }),
        () => admin.editDatabaseUser('typo', { grants }),
        () => admin.editDatabaseUser('typo', { grant: grants }),
        () => admin.setSsoSettings({ ...sso, groups: [{ name: 'a', role: 'viewer', grants }] }),
      ];
      const message = new RegExp(`execute.*: write "${wrong.replace('/', '.')}"`);
      for (const attempt of attempts)
        await assert.rejects(attempt, { code: 'REQUEST_INVALID', effect: 'none', message });
    }
  });

  it('keep a stored misspelling, which blocks no other change', async () => {
    const execute = ['tools.ping'];
    await admin.addUser({ username: 'old', password: 'secret', grants: { execute } });
    await admin.addDatabaseUser({ name: 'old', password: 'secret', grants: { execute } });
    await one.runRelease({
      roles: [store, defineRole({ name: 'app.tools', rpc: { ping: () => 1 } })],
    });
    await one.comesTo('RolesConfigured');
    const grants = { ...EMPTY, read: ['note'], execute };
    await assert.rejects(admin.createToken({ name: 'new', grants }), /write "app\.tools\.ping"/);
    assert.deepEqual((await admin.editUser('old', { grants })).grants, grants);
    assert.deepEqual((await admin.editDatabaseUser('old', { grants })).grants, grants);
    const revoked = await admin.editDatabaseUser('old', { revoke: { execute } });
    assert.deepEqual(revoked.grants.execute, []);
  });

  it('cannot be misspelt in a route', () => {
    for (const wrong of [{ reads: ['note'] }, { read: 'note' }, ['note'], 'note'])
      assert.throws(() => needs('read', wrong as never), /Grants must be lists of names/);
  });
});

describe("the grants from an application's auth backend", () => {
  const users = new Map<string, Omit<BackendUser, 'username'>>([
    ['reader', { role: 'viewer', grants: { read: ['note'] } }],
    ['watcher', { role: 'viewer', grants: {} }],
    ['boss', { role: 'admin', grants: {} }],
    ['typo', { role: 'viewer', grants: { reads: ['note'] } }],
    ['stranger', {}],
  ]);
  const authBackend: AuthBackend = {
    checkPassword: (_name, password) => password === 'secret',
    getUser: (username) => ({ username, ...users.get(username) }),
    listUsers: () => [...users].map(([username, user]) => ({ username, ...user })),
    addUser: ({ username }) => ({ username }),
    editUser: (username) => ({ username }),
  };

  it('hold, and never give way to the whole role', async () => {
    await using one = await OneInstance.start({ roles: [store], authBackend }, ['store']);
    const { send, crud } = clientOf(() => one);
    const statuses = [];
    for (const name of users.keys()) statuses.push(await crud('len', basic(name)));
    assert.deepEqual(statuses, [200, 403, 403, 403, 403]);
    for (const [name, advice] of [
      ['typo', /invalid grants.*getUser/],
      ['stranger', /has no role.*defaultRole/],
    ] as const)
      assert.match(JSON.stringify((await send('GET /admin/status', basic(name))).body), advice);
    const { body } = await one.request('GET', '/admin/auth/users');
    assert.deepEqual(
      (body as { users: { refusal?: string }[] }).users.map(({ refusal }) => refusal !== undefined),
      [false, false, false, true, true, true],
    );
    assert.deepEqual(fieldOf(await send('PATCH /admin/auth/users/reader', {}, { role: 'admin' })), [
      400,
      'grants',
    ]);
    const added = await send(
      'POST /admin/auth/users',
      {},
      { username: 'x', password: 'x', grants: {} },
    );
    assert.match(JSON.stringify(added.body), /NOT_SUPPORTED.*storesGrants/);
  });
});
