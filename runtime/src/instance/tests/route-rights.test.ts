/** Tries every route of a real instance as every kind of caller. The routes come from the instance itself. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { Right } from '../../auth/core/identity.ts';
import { adminOperations } from '../../contract/operations/table.ts';
import { type StartedInstance, startInstance } from '../../testing/start-instance.ts';

interface Route {
  readonly method: string;
  readonly url: string;
  readonly right: Right;
}

const ROLES = ['viewer', 'editor', 'admin'] as const;
const ALLOWED: Readonly<Record<'anonymous' | (typeof ROLES)[number], readonly Right[]>> = {
  anonymous: ['public'],
  viewer: ['public', 'read'],
  editor: ['public', 'read', 'write'],
  admin: ['public', 'read', 'write', 'admin'],
};

const DECLARED = new Map<string, Right>(
  Object.values(adminOperations).map(({ route, right }) => [route, right]),
);

/** Outside the table of admin operations, a GET needs `read` and any other method `write`, unless it is listed here. */
const EXCEPTIONS: readonly (readonly [RegExp, Right])[] = [
  [/^POST \/log(in|out)$/, 'public'],
  [
    /^POST \/crud\/(get|select|explain|count|min|max|len|schema|routes|storage_info|stats)$/,
    'read',
  ],
  [/^POST \/internal\//, 'cluster'],
];

function expectedRight({ method, url }: Route): Right {
  const verb = method === 'HEAD' ? 'GET' : method;
  const exception = EXCEPTIONS.find(([pattern]) => pattern.test(`${verb} ${url}`));
  return DECLARED.get(`${verb} ${url}`) ?? exception?.[1] ?? (verb === 'GET' ? 'read' : 'write');
}

describe('the rights of routes', () => {
  let instance: StartedInstance;
  let routes: readonly Route[];
  const credentials = new Map<string, readonly Record<string, string>[]>([['anonymous', [{}]]]);

  before(async () => {
    instance = await startInstance({ roles: [], enabled: ['crud-router', 'crud-storage'] });
    ({ routes } = (await instance.request('GET', '/admin/routes')).body as { routes: Route[] });
    for (const role of ROLES) {
      const login = { username: `some-${role}`, password: 'secret' };
      await instance.request('POST', '/admin/auth/users', { ...login, role });
      const made = await instance.request('POST', '/admin/auth/tokens', { name: role, role });
      const body = new URLSearchParams(login);
      const { headers } = await fetch(`${instance.url}/login`, { method: 'POST', body });
      credentials.set(role, [
        { cookie: headers.getSetCookie()[0]!.split(';')[0]! },
        { authorization: `Basic ${btoa(`${login.username}:secret`)}` },
        { authorization: `Bearer ${(made.body as { token: string }).token}` },
      ]);
    }
  });
  after(() => instance.stop());

  /**
   * Sends a request to a route, and returns the outcome of the rights check. An authorized request has no effect,
   * because its body is malformed JSON, which is rejected right after that check.
   */
  async function verdict({ method, url }: Route, headers: Record<string, string>): Promise<string> {
    const hasBody = method !== 'GET' && method !== 'HEAD';
    const response = await fetch(`${instance.url}${url.replaceAll(/:\w+|\*/g, 'x')}`, {
      method,
      headers: hasBody ? { ...headers, 'content-type': 'application/json' } : headers,
      ...(hasBody ? { body: '{' } : {}),
    });
    await response.body?.cancel();
    return [401, 403].includes(response.status) ? String(response.status) : 'admitted';
  }

  it('are the expected ones', () => {
    for (const url of [
      '/admin/status',
      '/admin/auth/users',
      '/crud/insert',
      '/internal/:method',
      '/login',
    ])
      assert.ok(
        routes.some((route) => route.url === url),
        url,
      );
    assert.deepEqual(
      routes.filter((route) => route.right !== expectedRight(route)),
      [],
    );
  });

  for (const [caller, allowed] of Object.entries(ALLOWED)) {
    it(`hold for ${caller}, with each kind of credentials`, async () => {
      const refusal = caller === 'anonymous' ? '401' : '403';
      for (const headers of credentials.get(caller)!) {
        for (const route of routes) {
          const expected = allowed.includes(expectedRight(route)) ? 'admitted' : refusal;
          assert.equal(await verdict(route, headers), expected, `${route.method} ${route.url}`);
        }
      }
    });
  }

  it('admit the cluster cookie everywhere', async () => {
    const headers = { authorization: `Basic ${btoa(`admin:${instance.password}`)}` };
    for (const route of routes)
      assert.equal(await verdict(route, headers), 'admitted', `${route.method} ${route.url}`);
  });
});
