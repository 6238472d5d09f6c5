import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import cookiePlugin from '@fastify/cookie';
import { connect } from '../../client/index.ts';
import type { EventPage } from '../../contract/admin/events.ts';
import type { ClusterConfig, Topology } from '../../contract/cluster-config.ts';
import { callerOf, defineRole, needs } from '../../roles/api/index.ts';
import { COOKIE, OneInstance } from '../../testing/one-instance.ts';
import { startInstance } from '../../testing/start-instance.ts';

type Headers = Record<string, string>;

interface Reply {
  readonly status: number;
  readonly text: string;
  readonly body: Record<string, unknown>;
  readonly headers: Response['headers'];
  /** Request headers with the session cookie that the reply set. */
  readonly session: Headers;
}

const basic = (name: string, password = 'secret'): Headers => ({
  authorization: `Basic ${Buffer.from(`${name}:${password}`).toString('base64')}`,
});
const root = basic('admin', COOKIE);

function clientOf(url: () => string) {
  return async (request: string, headers: Headers = {}, body?: object): Promise<Reply> => {
    const [method = '', path = ''] = request.split(' ');
    const isJson = body !== undefined && !(body instanceof URLSearchParams);
    const response = await fetch(`${url()}${path}`, {
      method,
      headers: isJson ? { ...headers, 'content-type': 'application/json' } : headers,
      ...(body === undefined ? {} : { body: isJson ? JSON.stringify(body) : body }),
    });
    const text = await response.text();
    return {
      status: response.status,
      text,
      body: text.startsWith('{"') ? (JSON.parse(text) as Reply['body']) : {},
      headers: response.headers,
      session: { cookie: response.headers.getSetCookie()[0]?.split(';')[0] ?? '' },
    };
  };
}

const shop = defineRole({
  name: 'shop',
  init(context) {
    context.http.register(async (app) => {
      app.get('/catalog', async () => ({}));
      app.get('/me', needs('public'), async (request) => callerOf(request));
      app.post('/orders', needs('write'), async (request) => ({ by: callerOf(request).name }));
    });
  },
});

describe('users in the cluster config', () => {
  let one: OneInstance;
  const call = clientOf(() => one.url);
  const whoIs = async (headers: Headers) =>
    (await call('GET /admin/auth/session', headers)).body['name'];
  const login = (username: string, password = 'secret') =>
    call('POST /login', {}, new URLSearchParams({ username, password }));
  const add = async (username: string, fields: object = {}): Promise<void> => {
    const reply = await call('POST /admin/auth/users', root, {
      username,
      password: 'secret',
      ...fields,
    });
    assert.equal(reply.status, 201, reply.text);
  };
  const config = async () =>
    (await call('GET /admin/cluster-config', root)).body as unknown as ClusterConfig;

  before(async () => {
    one = await OneInstance.start([shop], ['shop']);
    await Promise.all([
      add('eve', { role: 'editor', email: 'eve@example.com' }),
      add('ada', { role: 'admin' }),
    ]);
  });
  after(() => one[Symbol.asyncDispose]());

  it('log in with a form, JSON or a query, and log out', async () => {
    const { status, headers, session } = await login('eve');
    assert.equal(status, 200);
    assert.match(
      headers.get('set-cookie')!,
      /^lsid=[\w-]+; Max-Age=2592000; Path=\/; HttpOnly; SameSite=Lax$/,
    );
    assert.equal(await whoIs(session), 'eve');
    const behindTls = { 'x-forwarded-proto': 'https' };
    const json = await call('POST /admin/auth/login', behindTls, {
      username: 'admin',
      password: COOKIE,
    });
    assert.match(json.headers.get('set-cookie')!, /; Secure/);
    assert.equal(await whoIs(json.session), 'admin');
    assert.equal((await call('POST /login?username=eve&password=secret')).status, 200);
    assert.match(
      (await call('POST /logout', session)).headers.get('set-cookie')!,
      /^lsid=; Max-Age=0/,
    );
  });

  it('get the same response for a wrong password and an unknown name', async () => {
    const [wrong, unknown] = [await login('eve', 'guess'), await login('nobody')];
    assert.deepEqual([wrong.status, wrong.body['code']], [403, 'LOGIN_FAILED']);
    assert.deepEqual(unknown.body, wrong.body);
    assert.equal((await call('POST /login')).status, 403);
  });

  it('appear in the audit log without their passwords', async () => {
    const { text, body } = await call('GET /admin/events', root);
    const events = (body as unknown as EventPage).events.map(
      ({ kind, actor }) => `${kind} ${actor}`,
    );
    for (const event of [
      'auth.login eve',
      'auth.logout eve',
      'auth.login_failed anonymous',
      'admin.action admin',
    ])
      assert.ok(events.includes(event), event);
    assert.doesNotMatch(text, new RegExp(`secret|guess|${COOKIE}`));
  });

  it('cannot use an altered or malformed cookie', async () => {
    const ticket = Buffer.from(
      (await login('eve')).session['cookie']!.slice(5),
      'base64url',
    ).toString();
    const altered = Buffer.from(ticket.replace('eve', 'ada')).toString('base64url');
    for (const value of [altered, '', '%E0%A4%A', 'e30uYQ']) {
      const reply = await call('GET /admin/status', { cookie: `lsid=${value}` });
      assert.deepEqual([reply.status, reply.session], [401, { cookie: 'lsid=' }], value);
    }
  });

  it('may have any name and password that Basic auth can carry', async () => {
    await add('Ёж __proto__', { password: 'a:b é' });
    assert.equal(await whoIs(basic('Ёж __proto__', 'a:b e\u0301')), 'Ёж __proto__');
  });

  it('are rejected with the name of the invalid field', async () => {
    for (const [fields, status, field] of [
      [{ username: 'eve' }, 409, 'username'],
      [{ username: 'admin' }, 400, 'username'],
      [{ username: 'token:ci' }, 400, 'username'],
      [{ email: 'EVE@example.com' }, 409, 'email'],
      [{ email: 'nowhere' }, 400, 'email'],
      [{ password: '' }, 400, 'password'],
      [{ role: 'root' }, 400, 'role'],
    ] as const) {
      const reply = await call('POST /admin/auth/users', root, {
        username: 'new',
        password: 'p',
        ...fields,
      });
      assert.deepEqual([reply.status, reply.body['field']], [status, field]);
    }
    assert.equal((await call('DELETE /admin/auth/users/admin', root)).status, 400);
    assert.equal((await call('DELETE /admin/auth/users/ada', basic('ada'))).status, 400);
    assert.equal((await call('DELETE /admin/auth/users/nobody', root)).status, 404);
  });

  it('get a new role at once, and lose their sessions with a new password or their removal', async () => {
    await add('bob');
    const { session } = await login('bob');
    assert.equal((await call('POST /orders', session)).status, 403);
    await call('PATCH /admin/auth/users/bob', root, { role: 'editor' });
    assert.deepEqual((await call('POST /orders', session)).body, { by: 'bob' });

    const change = (currentPassword: string) =>
      call('POST /admin/auth/password', session, { currentPassword, password: 'newer' });
    assert.equal((await change('guess')).status, 403);
    const { session: fresh } = await change('secret');
    const names = [await whoIs(session), await whoIs(basic('bob')), await whoIs(fresh)];
    assert.deepEqual(names, ['anonymous', 'anonymous', 'bob']);

    await call('DELETE /admin/auth/users/bob', root);
    await add('bob', { password: 'newer' });
    assert.equal(await whoIs(fresh), 'anonymous');
  });

  it('are throttled after ten wrong passwords, but not for many parallel requests', async () => {
    await add('tim');
    const parallel = await Promise.all(Array.from({ length: 30 }, () => whoIs(basic('tim'))));
    assert.deepEqual(new Set(parallel), new Set(['tim']));
    const { session } = await login('tim');
    const guesses = Array.from({ length: 12 }, (_, at) =>
      call('GET /admin/roles', basic('tim', `guess ${at}`)),
    );
    const statuses = (await Promise.all(guesses)).map(({ status }) => status);
    assert.deepEqual(statuses.toSorted(), [...Array<number>(10).fill(401), 429, 429]);
    const throttled = await login('tim');
    assert.equal(throttled.status, 429);
    assert.match(throttled.text, /limit of 10 failed logins per minute for one user/);
    assert.ok(Number(throttled.headers.get('retry-after')) > 0);
    assert.deepEqual([await whoIs(session), await whoIs(basic('eve'))], ['tim', 'eve']);
  });

  it('never throttle the cluster cookie', async () => {
    for (let guess = 0; guess < 11; guess++) await login('admin', `guess ${guess}`);
    assert.equal((await login('admin', COOKIE)).status, 429);
    assert.equal(await whoIs(root), 'admin');
  });

  it('record a wrong cookie, and throttle it but not the right one', async () => {
    const wrong = basic('admin', 'guess');
    // There are enough guesses to hit the limit even if the one-minute window resets among them.
    const guesses = await Promise.all(
      Array.from({ length: 21 }, () => call('GET /admin/roles', wrong)),
    );
    assert.deepEqual(new Set(guesses.map(({ status }) => status)), new Set([401, 429]));
    const throttled = guesses.find(({ status }) => status === 429);
    assert.match(throttled?.text ?? '', /limit of 10 failed logins per minute from one address/);
    assert.equal(await whoIs(root), 'admin');
    assert.equal((await call('POST /internal/status', wrong)).status, 401);
    await assert.rejects(connect({ addresses: `127.0.0.1:${one.port}`, password: 'guess' }));
    await (await connect({ addresses: `127.0.0.1:${one.port}`, password: COOKIE })).close();

    const { body, text } = await call('GET /admin/events?kind=auth.login_failed', root);
    const protocols = (body as unknown as EventPage).events
      .filter(({ details }) => details['username'] === 'admin')
      .map(({ details }) => details['protocol']);
    assert.deepEqual(new Set(protocols), new Set(['http', 'peer', 'binary']));
    assert.doesNotMatch(text, /guess/);
    assert.match(
      (await call('GET /metrics')).text,
      /^tonearm_login_failures_total\{.*protocol="peer"\} 1$/m,
    );
  });

  it('cannot be made to act by a page of another origin', async () => {
    const { session } = await login('eve');
    for (const [headers, status] of [
      [{ 'sec-fetch-site': 'cross-site' }, 403],
      [{ 'sec-fetch-site': 'same-site' }, 403],
      [{ origin: 'http://other.example' }, 403],
      [{ origin: 'null' }, 403],
      [{ 'sec-fetch-site': 'same-origin' }, 200],
      [{ origin: one.url }, 200],
      [{ origin: 'https://db.example', 'x-forwarded-host': 'db.example' }, 200],
    ] as const) {
      const what = JSON.stringify(headers);
      assert.equal((await call('POST /orders', { ...session, ...headers })).status, status, what);
      assert.equal(
        (await call('POST /login?username=eve&password=secret', headers)).status,
        status,
        what,
      );
      assert.equal((await call('GET /admin/roles', { ...session, ...headers })).status, 200, what);
    }
  });

  it('leave application routes public unless they declare a right', async () => {
    assert.equal((await call('GET /catalog')).status, 200);
    assert.deepEqual((await call('GET /me')).body, {
      name: 'anonymous',
      role: null,
      via: 'anonymous',
    });
    assert.equal((await call('POST /orders')).status, 401);
  });

  it('create and revoke API tokens', async () => {
    const made = await call('POST /admin/auth/tokens', basic('ada'), {
      name: 'ci',
      role: 'editor',
    });
    const { token, ...listed } = made.body;
    const bearer = { authorization: `Bearer ${String(token)}` };
    assert.deepEqual((await call('POST /orders', bearer)).body, { by: 'token:ci' });
    assert.deepEqual((await call('GET /admin/auth/tokens', root)).body, { tokens: [listed] });
    assert.equal((await config()).meta.author, 'ada');
    await call('DELETE /admin/auth/tokens/ci', root);
    assert.equal((await call('POST /orders', bearer)).status, 401);
  });

  it('have hashes that no route shows', async () => {
    await call('PATCH /admin/auth/users/eve', root, { password: 'secret' });
    const { routes } = (await call('GET /admin/routes', root)).body as {
      routes: { method: string; url: string }[];
    };
    const reading = routes.filter(
      ({ method, url }) => method === 'GET' && !url.endsWith('/stream'),
    );
    for (const { url } of reading) {
      for (const query of ['', '?secrets=shown']) {
        const { text } = await call(`GET ${url.replace(/:\w+/, 'eve')}${query}`, root);
        assert.doesNotMatch(text, /scrypt\$|"hash":/, url);
      }
    }
    assert.equal((await call('GET /admin/cluster-config?secrets=shown', basic('eve'))).status, 403);
  });

  it('do not let an editor become an admin', async () => {
    const { sections, meta } = await config();
    const topology = sections['topology'] as unknown as Topology;
    const [uuid, server] = Object.entries(topology.servers)[0]!;
    const moved = (field: string) => ({
      ...topology,
      servers: { [uuid]: { ...(server as object), [field]: `localhost:${one.port}` } },
    });
    const provider = { kind: 'stateboard', uri: `127.0.0.1:${one.port}`, prefix: '/x' };
    const open = { format: 1, enabled: false, cookie_max_age: 1, cookie_renew_age: 1 };
    for (const patch of [
      { users_acl: null },
      { users_acl: { format: 1, users: [], tokens: [] } },
      { 'users_acl.yml': 'format: 1' },
      { auth: open },
      { 'auth.yml': JSON.stringify(open) },
      { topology: moved('http_uri') },
      { 'topology.yml': JSON.stringify(moved('uri')) },
    ]) {
      const reply = await call('PATCH /admin/config', basic('eve'), { sections: patch });
      assert.equal(reply.body['code'], 'FORBIDDEN', JSON.stringify(patch));
    }
    for (const [request, body, status] of [
      ['PATCH /admin/failover', { state_provider: provider }, 403],
      ['PUT /admin/config', { auth: open }, 400],
      [
        'POST /admin/config/files',
        { files: [{ path: 'auth.yml', content: JSON.stringify(open) }] },
        400,
      ],
    ] as const)
      assert.equal((await call(request, basic('eve'), body)).status, status, request);
    assert.deepEqual((await config()).meta, meta);
  });

  it('survive a replaced config, a masked config that is sent back, a rollback and a restart', async () => {
    const { session } = await login('eve');
    const { sections } = await config();
    for (const [request, body] of [
      ['PUT /admin/config', { note: { a: 1 } }],
      ['PATCH /admin/config', { sections: { ...sections, note: { a: 2 } } }],
      ['POST /admin/config/files', { files: [], prune: true }],
      ['POST /admin/config/rollback', { version: (await config()).meta.version - 1 }],
    ] as const) {
      const reply = await call(request, session, body);
      assert.equal(reply.status, 200, `${request}: ${reply.text}`);
    }
    await one.stop();
    await one.run();
    await one.comesTo('RolesConfigured');
    assert.deepEqual([await whoIs(session), await whoIs(basic('ada'))], ['eve', 'ada']);
  });

  it('can turn authentication off, and must log in to turn it on', async () => {
    await call('PATCH /admin/auth/settings', root, { enabled: false });
    assert.equal((await call('GET /admin/auth/users')).status, 200);
    assert.equal((await call('POST /internal/config.get')).status, 401);
    assert.equal((await call('POST /orders', { origin: 'http://other.example' })).status, 403);
    assert.equal((await call('PATCH /admin/auth/settings', {}, { enabled: true })).status, 401);
    await call('PATCH /admin/auth/settings', basic('ada'), { enabled: true });
    assert.equal((await call('GET /admin/auth/users')).status, 401);
  });
});

describe('an application', () => {
  it('may bring its own auth backend, login route and cookie plugin', async () => {
    const portal = defineRole({
      name: 'portal',
      init(context) {
        context.http.register(async (app) => {
          await app.register(cookiePlugin);
          app.post('/login', async () => ({ own: true }));
        });
      },
    });
    await using instance = await startInstance({
      roles: [portal],
      authBackend: {
        defaultRole: 'editor',
        checkPassword: (_name, password) => password === 'ldap',
      },
    });
    const call = clientOf(() => instance.url);
    assert.deepEqual((await call('POST /login')).body, { own: true });

    const { session, body } = await call(
      'POST /admin/auth/login',
      {},
      { username: 'kim', password: 'ldap' },
    );
    assert.deepEqual([body['name'], body['role']], ['kim', 'editor']);
    assert.equal((await call('GET /admin/status', session)).status, 200);
    assert.equal((await call('GET /admin/status', basic('kim', 'guess'))).status, 401);
    assert.equal(
      (await call('POST /admin/auth/login', {}, { username: 'admin', password: 'ldap' })).status,
      403,
    );
    assert.equal((await call('GET /admin/auth/users', root)).body['code'], 'NOT_SUPPORTED');
  });
});
