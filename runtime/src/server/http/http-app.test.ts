import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { FastifyPluginAsync } from 'fastify';
import type { AdminApi } from '../../admin/admin-service.ts';
import type { Right } from '../../auth/core/identity.ts';
import { needs } from '../../auth/route-rights.ts';
import type { ClusterConfig } from '../../contract/cluster-config.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { healthRoutes } from '../../instance/status/health-routes.ts';
import { failureLog } from '../../test-doubles/failure-log.ts';
import { adminRoutes } from '../../test-doubles/protocol/admin-routes.ts';
import { identifyByHeader } from '../../test-doubles/protocol/identify-by-header.ts';
import { buildHttpApp, type HttpAppOptions } from './http-app.ts';

const CONFIG = {
  meta: { version: 3 },
  sections: { metrics: { a: 1 } },
} as unknown as ClusterConfig;

/** Builds an app whose admin API fails the test on any call except the given ones. */
function appWith(api: Partial<AdminApi>) {
  const complete = new Proxy(api, {
    get: (target, name): unknown =>
      Reflect.get(target, name) ??
      (() => {
        throw new Error(`unexpected call of ${String(name)}`);
      }),
  }) as AdminApi;
  return buildHttpApp({
    failures: failureLog(),
    identify: identifyByHeader('right'),
    guarded: [adminRoutes(complete)],
    open: [
      healthRoutes(
        () => ({
          state: 'Unconfigured',
          error: null,
          isReady: false,
          reason: 'waits to join',
        }),
        failureLog(),
      ),
    ],
    application: ofRoles(async (app) => {
      app.post('/thing', async (request) => ({ got: request.body }));
      app.get('/thing/:id', async () => null);
      app.get('/bug', async () => {
        throw new Error('secret detail');
      });
    }),
  });
}

function ofRoles(...plugins: readonly FastifyPluginAsync[]): HttpAppOptions['application'] {
  return plugins.map((plugin, index) => ({ role: `role${index}`, plugin }));
}

/** Builds an app with only the roles' routes. */
function roleApp(...plugins: readonly FastifyPluginAsync[]): ReturnType<typeof buildHttpApp> {
  return buildHttpApp({
    failures: failureLog(),
    identify: identifyByHeader('right'),
    guarded: [],
    open: [],
    application: ofRoles(...plugins),
  });
}

const headers = { authorization: 'right' };

describe('buildHttpApp', () => {
  it("guards the admin API, but not health checks or the application's routes", async () => {
    const app = await appWith({ clusterConfig: () => CONFIG });
    assert.equal((await app.inject('/admin/cluster-config')).statusCode, 401);
    assert.equal((await app.inject({ url: '/admin/cluster-config', headers })).statusCode, 200);
    assert.equal((await app.inject('/health/live')).statusCode, 200);
    const posted = await app.inject({ method: 'POST', url: '/thing', payload: { a: 1 } });
    assert.deepEqual(posted.json(), { got: { a: 1 } });
  });

  it('does not start with a system route that declares no right, or a misspelt right', async () => {
    const base = {
      failures: failureLog(),
      identify: identifyByHeader('right'),
      open: [],
      application: [],
    };
    const forgetful: FastifyPluginAsync = async (app) =>
      void app.get('/admin/new', async () => ({}));
    await assert.rejects(
      buildHttpApp({ ...base, guarded: [forgetful] }),
      /GET \/admin\/new declares no right/,
    );
    const misspelt = roleApp(
      async (app) => void app.get('/x', needs('editor' as Right), async () => ({})),
    );
    await assert.rejects(misspelt, /"editor" is not one of public, read, write/);
  });

  it('shows the config without passwords, unless they are requested', async () => {
    const failover = { state_provider: { password: 'secret' } };
    const config = { ...CONFIG, sections: { topology: { failover } } } as unknown as ClusterConfig;
    const app = await appWith({ clusterConfig: () => config });
    const masked = await app.inject({ url: '/admin/cluster-config', headers });
    assert.deepEqual(masked.json<ClusterConfig>().sections, {
      topology: { failover: { state_provider: { password: '******' } } },
    });
    const shown = await app.inject({ url: '/admin/cluster-config?secrets=shown', headers });
    assert.deepEqual(shown.json(), config);
  });

  it('responds with 503 for a route that may be missing only because its role has not started', async () => {
    const app = await buildHttpApp({
      failures: failureLog(),
      identify: identifyByHeader('right'),
      guarded: [],
      open: [],
      application: [],
      missing: () => 'the state is ConfiguringRoles',
    });
    const answer = await app.inject({ method: 'POST', url: '/employee', payload: {} });
    assert.equal(answer.statusCode, 503);
    assert.deepEqual(answer.json(), {
      code: 'NOT_READY',
      effect: 'none',
      message:
        'There is no POST /employee here yet: the state is ConfiguringRoles. Nothing was done; try again.',
    });
  });

  it('says why an instance is not ready', async () => {
    const app = await appWith({});
    const answer = await app.inject('/health/ready');
    assert.equal(answer.statusCode, 503);
    assert.deepEqual(answer.json(), {
      status: 'not ready',
      state: 'Unconfigured',
      reason: 'waits to join',
    });
  });

  it('passes on an error with its status, code and field', async () => {
    const app = await appWith({
      clusterConfig: () => CONFIG,
      replaceUserSections: () =>
        Promise.reject(new ClusterError('CONFIG_INVALID', { field: 'sections.x', message: 'no' })),
    });
    const answer = await app.inject({
      method: 'PUT',
      url: '/admin/config',
      headers,
      payload: 'x: 1',
    });
    assert.equal(answer.statusCode, 400);
    assert.deepEqual(answer.json(), {
      code: 'CONFIG_INVALID',
      message: 'no',
      effect: 'none',
      field: 'sections.x',
    });
  });

  it('accepts YAML and JSON bodies as text for PUT /admin/config', async () => {
    const bodies: string[] = [];
    const app = await appWith({
      clusterConfig: () => CONFIG,
      replaceUserSections: async (yaml) => {
        bodies.push(yaml);
        return { removed: [] };
      },
    });
    await app.inject({ method: 'PUT', url: '/admin/config', headers, payload: 'x: 1' });
    await app.inject({ method: 'PUT', url: '/admin/config', headers, payload: { x: 1 } });
    assert.deepEqual(bodies, ['x: 1', '{"x":1}']);
  });

  it('responds with 409 before the cluster is bootstrapped', async () => {
    const app = await appWith({ clusterConfig: () => undefined });
    const answer = await app.inject({ url: '/admin/config', headers });
    assert.equal(answer.statusCode, 409);
    assert.equal(answer.json<{ code: string }>().code, 'CONFIG_MISSING');
  });

  it('names the field of a malformed admin request', async () => {
    const app = await appWith({});
    const answer = await app.inject({
      method: 'POST',
      url: '/admin/promote',
      headers,
      payload: { replicaSetUuid: 'x' },
    });
    assert.equal(answer.statusCode, 400);
    assert.equal(answer.json<{ field: string }>().field, 'replicaSetUuid');
  });

  it('promotes nobody when a replica set is named twice', async () => {
    const app = await appWith({});
    const replicaSetUuid = '00000000-0000-4000-8000-0000000000aa';
    const payload = { leaders: [{ replicaSetUuid }, { replicaSetUuid }] };
    const answer = await app.inject({ method: 'POST', url: '/admin/promote', headers, payload });
    assert.deepEqual([answer.statusCode, answer.json<{ field: string }>().field], [400, 'leaders']);
  });

  it('promotes nobody when instances are named as stopped without force', async () => {
    const app = await appWith({});
    const uuid = '00000000-0000-4000-8000-0000000000aa';
    for (const wanted of [{ replicaSetUuid: uuid }, { leaders: [{ replicaSetUuid: uuid }] }]) {
      const payload = { ...wanted, stopped: [uuid] };
      const answer = await app.inject({ method: 'POST', url: '/admin/promote', headers, payload });
      assert.deepEqual(
        [answer.statusCode, answer.json<{ field: string }>().field],
        [400, 'stopped'],
      );
    }
  });

  it('responds with 400 for invalid JSON, 404 for an unknown route, and a bare 500 for a bug', async () => {
    const app = await appWith({});
    const broken = await app.inject({
      method: 'POST',
      url: '/thing',
      headers: { 'content-type': 'application/json' },
      payload: '{',
    });
    assert.deepEqual(
      [broken.statusCode, broken.json<{ code: string }>().code],
      [400, 'REQUEST_INVALID'],
    );
    const form = await app.inject({
      method: 'POST',
      url: '/thing',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      payload: '{}',
    });
    assert.equal(form.statusCode, 415);
    assert.match(form.json<{ message: string }>().message, /content-type: application\/json/);
    assert.equal((await app.inject('/nothing')).statusCode, 404);
    const bug = await app.inject('/bug');
    assert.equal(bug.statusCode, 500);
    assert.ok(!bug.body.includes('secret detail'));
  });

  for (const [payload, field] of [
    ['{"__proto__":{}}', '__proto__'],
    ['\ufeff{"rows":[{},{"\\u005f_proto__":1}]}', 'rows.1.__proto__'],
    ['{"__pr\\u006fto__":{}}', '__proto__'],
    ['{"a":{"constructor":{"prototype":1}}}', 'a.constructor.prototype'],
  ] as const) {
    it(`names the forbidden key ${field} in the body ${payload}`, async () => {
      const app = await appWith({});
      const json = { 'content-type': 'Application/JSON; charset=utf-8' };
      const answer = await app.inject({ method: 'POST', url: '/thing', headers: json, payload });
      const error = answer.json<{ code: string; field: string; message: string }>();
      assert.deepEqual(
        [answer.statusCode, error.code, error.field],
        [400, 'REQUEST_INVALID', field],
      );
      assert.ok(error.message.startsWith(`${field}: a body must not have this key`));
    });
  }

  it('names the limit that a body or a path parameter exceeds', async () => {
    const app = await appWith({});
    const payload = { text: 'x'.repeat(1024 * 1024) };
    const large = await app.inject({ method: 'POST', url: '/thing', payload });
    const long = await app.inject(`/thing/${'x'.repeat(5000)}`);
    assert.deepEqual([large.statusCode, long.statusCode], [413, 414]);
    assert.match(large.body, /limit of this route is 1048576 bytes/);
    assert.match(long.body, /limit of 4096 characters/);
  });

  it('rejects a body that is not UTF-8, and accepts any valid character', async () => {
    const app = await appWith({});
    const headers = { 'content-type': 'application/json' };
    const post = async (payload: Buffer): Promise<string> =>
      (await app.inject({ method: 'POST', url: '/thing', headers, payload })).body;
    assert.match(
      await post(Buffer.from('{"name":"Müller"}', 'latin1')),
      /must be encoded in UTF-8/,
    );
    assert.doesNotMatch(await post(Buffer.from('{"name":"Mü\ufffd"}')), /UTF-8/);
  });

  it('lets a role use its own JSON parser', async () => {
    const app = await roleApp(async (scope) => {
      scope.addContentTypeParser(
        'application/json',
        { parseAs: 'string' },
        (_request, text, done) => done(null, text),
      );
      scope.post('/raw', async (request) => ({ got: request.body }));
    });
    const answer = await app.inject({ method: 'POST', url: '/raw', payload: { a: 1 } });
    assert.deepEqual(answer.json(), { got: '{"a":1}' });
  });

  it('responds with INTERNAL when a route rejects without a reason', async () => {
    const app = await roleApp(async (scope) => {
      scope.get('/nothing', () => Promise.reject(undefined as unknown as Error));
    });
    const answer = await app.inject('/nothing');
    assert.deepEqual([answer.statusCode, answer.json<{ code: string }>().code], [500, 'INTERNAL']);
  });

  it("validates a role's route by its schemas, with header names in any case", async () => {
    const app = await roleApp(
      async (scope) => {
        const body = { type: 'object', required: ['a'], properties: { a: { type: 'integer' } } };
        const response = { 200: { type: 'object', properties: { a: { type: 'integer' } } } };
        scope.post('/checked', { schema: { body, response } }, async () => ({ a: 1, b: 2 }));
      },
      async (scope) => {
        const names = { type: 'object', required: ['X-Name'] };
        scope.get('/named', { schema: { headers: names } }, async () => 'named');
      },
    );
    const post = (payload: object) => app.inject({ method: 'POST', url: '/checked', payload });
    const get = (sent: Record<string, string>) => app.inject({ url: '/named', headers: sent });
    assert.deepEqual((await post({ a: 5 })).json(), { a: 1 });
    assert.deepEqual([(await post({ a: 'x' })).statusCode, (await get({})).statusCode], [400, 400]);
    assert.equal((await get({ 'X-NAME': 'jane' })).body, 'named');
  });

  it('validates bodies by their schemas when no route has a header schema', async () => {
    const app = await roleApp(async (scope) => {
      const querystring = { type: 'object', properties: { n: { type: 'integer' } } };
      scope.get('/n', { schema: { querystring } }, async (request) => request.query);
    });
    assert.deepEqual((await app.inject('/n?n=5')).json(), { n: 5 });
    assert.equal((await app.inject('/n?n=x')).statusCode, 400);
  });

  it('names the role whose routes cannot be served, and closes the plugins that had started', async () => {
    const closed: string[] = [];
    const first: FastifyPluginAsync = async (scope) => {
      scope.addHook('onClose', async () => void closed.push('first'));
      scope.get('/a', async () => 'first');
    };
    const second: FastifyPluginAsync = async (scope) => {
      scope.get('/a', async () => 'second');
    };
    const unready: FastifyPluginAsync = async (scope) => {
      scope.get('/b', { schema: { querystring: { type: 'what' } } }, async () => 'b');
    };
    const failure = (role: string, reason: RegExp) => (error: unknown) =>
      error instanceof ClusterError &&
      error.code === 'ROLE_FAILED' &&
      error.message.startsWith(`Role ${role} failed: its HTTP routes cannot be served: `) &&
      reason.test(error.message);
    await assert.rejects(roleApp(first, second), failure('"role1"', /'\/a'/));
    assert.deepEqual(closed, ['first']);
    await assert.rejects(roleApp(unready), failure('"role0"', /GET: \/b/));
  });
});
