import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { FastifyPluginAsync } from 'fastify';
import { needs } from '../../auth/route-rights.ts';
import { silentLogger } from '../../foundation/logger.ts';
import { failureLog } from '../../test-doubles/failure-log.ts';
import { identifyByHeader } from '../../test-doubles/protocol/identify-by-header.ts';
import { HttpListener } from '../adapters/http-listener.ts';
import { declaredRoutes } from './enforce-rights.ts';
import { buildHttpApp } from './http-app.ts';

async function serve(t: TestContext) {
  const listener = new HttpListener(silentLogger);
  const counts = { registered: 0, closed: 0 };
  const admin: FastifyPluginAsync = async (app) => {
    counts.registered++;
    app.addHook('onClose', async () => {
      counts.closed++;
    });
    app.get('/admin/users/:name', needs('read'), async () => 'admin');
  };
  const swap = async (...plugins: FastifyPluginAsync[]) => {
    const app = await buildHttpApp({
      failures: failureLog(),
      ...{ identify: identifyByHeader('right'), adminPrefix: '/db' },
      ...{ open: [], guarded: [admin], lender: listener.lender },
      application: plugins.map((plugin) => ({ role: 'web', plugin })),
    });
    listener.swap(app, { lends: plugins.length === 0 });
  };
  await swap();
  const port = await listener.listen('127.0.0.1', 0);
  t.after(() => listener.close(100));
  const get = async (path: string, authorization = 'right') => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { headers: { authorization } });
    const text = await response.text();
    return response.ok ? `${text}${response.headers.get('x-hook') ?? ''}` : response.status;
  };
  return { listener, counts, swap, get };
}

const route =
  (url: string): FastifyPluginAsync =>
  async (app) =>
    void app.get(url, needs('read'), async () => 'role');

describe("the admin routes, when the roles' routes change", () => {
  it('are registered once, and are served, guarded and listed as before', async (t) => {
    const { listener, counts, swap, get } = await serve(t);
    await swap(route('/old'));
    await swap(route('/new'));
    for (const path of ['/admin/users/a', '/db/admin/users/a/?x', '/%61dmin/users/a'])
      assert.equal(await get(path), 'admin', path);
    assert.equal(await get('/admin/users/a', 'wrong'), 401);
    assert.deepEqual(
      [await get('/new'), await get('/old'), await get('/admin/none'), await get('/%zz')],
      ['role', 404, 404, 400],
    );
    const listed = declaredRoutes(listener.app!).filter(({ method }) => method === 'GET');
    assert.deepEqual(
      listed.map(({ url }) => url),
      ['/admin/users/:name', '/new'],
    );
    assert.deepEqual(counts, { registered: 1, closed: 0 });
    await listener.close(100);
    assert.equal(counts.closed, 1);
  });

  it("get a role's global hook, and lose it with the role", async (t) => {
    const { swap, get } = await serve(t);
    const hook: FastifyPluginAsync = async (app) =>
      void app.addHook('onRequest', async (_request, reply) => void reply.header('x-hook', '!'));
    await swap(Object.assign(hook, { [Symbol.for('skip-override')]: true }));
    assert.equal(await get('/admin/users/a'), 'admin!');
    await swap(route('/plain'));
    assert.equal(await get('/admin/users/a'), 'admin');
  });

  it("yield to a role's more specific route, and not to its wildcard", async (t) => {
    const { swap, get } = await serve(t);
    await swap(route('/admin/users/special'));
    assert.deepEqual(
      [await get('/admin/users/special'), await get('/admin/users/a')],
      ['role', 'admin'],
    );
    await swap(route('/*'));
    assert.deepEqual([await get('/admin/other'), await get('/admin/users/a')], ['role', 'admin']);
  });

  it('make a role with the same route fail', async (t) => {
    const { swap, get } = await serve(t);
    await assert.rejects(swap(route('/admin/users/:name')), {
      code: 'ROLE_FAILED',
      message: /Role "web" failed.*already declared/,
    });
    assert.equal(await get('/admin/users/a'), 'admin');
  });
});
