/** Tests typed config sections, and zod schemas on HTTP routes, on a real instance. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { FastifyInstance, FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import { decimal, defineRole, type RoleContext } from '../../roles/api/index.ts';
import { type StartedRole, startRole } from '../../testing/start-role.ts';

const limits = defineRole({
  name: 'limits',
  config: z.strictObject({ most: z.int().default(3) }).prefault({}),
});

const plainPlugin: FastifyPluginAsync = async (app) => {
  const headers = { type: 'object', required: ['X-Name'] };
  app.get('/json-schema', { schema: { headers } }, async () => 'checked by Fastify');
};

function addPlainRoute(app: FastifyInstance, { instance }: RoleContext): void {
  app.get<{ Params: { id: string } }>(
    '/plain/:id',
    async ({ params }) => params.id + instance.name,
  );
}

const api = defineRole({
  name: 'api',
  config: z.strictObject({ who: z.string().default('world') }).prefault({}),
  init(context) {
    context.http.register(plainPlugin);
    context.http.register(async (app) => {
      addPlainRoute(app, context);
      const schema = {
        params: z.object({ id: z.coerce.number().int() }),
        querystring: z.object({ unit: z.string().default('kg') }),
        body: z.strictObject({ lines: z.array(z.object({ amount: z.int() })) }),
        response: { 200: z.object({ id: z.int().max(10), text: z.string() }) },
      };
      app.post('/orders/:id', { schema }, async ({ params, query, body }) => {
        // @ts-expect-error The body has no such field.
        assert.equal(body.line, undefined);
        const text = `${body.lines[0]?.amount.toFixed(1)} ${query.unit.toUpperCase()}`;
        return { id: params.id, text, secret: 'removed by the schema' };
      });
    });
    context.http.register(async (app) => {
      const values = { big: [2n ** 63n], bytes: Uint8Array.of(0, 255), price: decimal('1.50') };
      app.get('/values', async () => values);
      await app.register(async (scope) => {
        scope.setReplySerializer(() => '"from its own serializer"');
        scope.get('/own-values', async () => values);
      });
    });
    context.http.register(async (app) => {
      app.setValidatorCompiler(() => () => ({ value: 'from its own compiler' }));
      app.post('/own', { schema: { body: z.string() } }, async ({ body }) => body);
    });
  },
  rpc: {
    greet: ({ config }) => config.own().who.toUpperCase().repeat(config.of(limits).most),
    // @ts-expect-error The config has no such key.
    misspelled: ({ config }): unknown => config.own().whom,
  },
});

describe('a role with schemas', () => {
  let role: StartedRole;
  before(async () => {
    role = await startRole(api, { sections: { limits: { most: 2 } } });
  });
  after(() => role.stop());

  it('reads its own config and that of a role that runs elsewhere, typed and current', async () => {
    const greeting: string = await role.context.vshard.of(api, 1, 'write').greet();
    assert.equal(greeting, 'WORLDWORLD');
    await role.patch({ api: { who: 'a' }, limits: null });
    assert.equal(await role.context.vshard.of(api, 1, 'read').greet(), 'AAA');
    await role.patch({ limits: { most: 'many' } });
    await assert.rejects(role.call('greet'), /role "limits" is invalid: sections.limits.most/);
  });

  it('writes values as crud does, unless the route has a serializer', async () => {
    const { body } = await role.request('GET', '/values');
    assert.deepEqual(body, { big: ['9223372036854775808'], bytes: 'AP8=', price: '1.50' });
    assert.equal((await role.request('GET', '/own-values')).body, 'from its own serializer');
  });

  it('receives parsed requests, and sends only what the response schema lists', async () => {
    const answer = await role.request('POST', '/orders/7', { lines: [{ amount: 2 }] });
    assert.deepEqual(answer, { status: 200, body: { id: 7, text: '2.0 KG' } });
    assert.partialDeepStrictEqual(await role.request('POST', '/orders/11', { lines: [] }), {
      status: 500,
      body: { code: 'ROLE_FAILED' },
    });
  });

  it('rejects an invalid request, and names the field', async () => {
    const invalid: readonly (readonly [string, unknown, string])[] = [
      ['/orders/x', { lines: [] }, 'id'],
      ['/orders/1', { lines: [{ amount: '2' }] }, 'lines.0.amount'],
      ['/orders/1', { lines: [], other: 1 }, 'other'],
      ['/orders/1', undefined, 'body'],
    ];
    for (const [path, body, field] of invalid) {
      assert.partialDeepStrictEqual(await role.request('POST', path, body), {
        status: 400,
        body: { code: 'REQUEST_INVALID', field },
      });
    }
  });

  it("leaves JSON schemas to Fastify, and a scope's own compiler in place", async () => {
    assert.equal((await fetch(`${role.url}/json-schema`)).status, 400);
    const headers = { 'x-name': 'a' };
    assert.equal((await fetch(`${role.url}/json-schema`, { headers })).status, 200);
    assert.equal((await role.request('POST', '/own', 5)).body, 'from its own compiler');
  });
});
