/**
 * Tests the GraphQL admin API on one instance: rights, audit, limits, fields added by roles, and operator-owned
 * settings.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { promisify } from 'node:util';
import { defineRole } from '@tonearm/runtime/role';
import {
  buildClientSchema,
  type GraphQLInputType,
  type GraphQLNamedType,
  type GraphQLObjectType,
  type GraphQLSchema,
  getIntrospectionQuery,
  getNamedType,
  type IntrospectionQuery,
  isObjectType,
  isRequiredArgument,
} from 'graphql';
import { COOKIE, OneInstance } from '../../../runtime/src/testing/one-instance.ts';
import { GraphqlClient } from '../../support/clients/graphql-client.ts';
import { isOnPath } from '../../support/is-on-path.ts';

const CALLERS = ['anonymous', 'viewer', 'editor', 'admin'] as const;
/** The least privileged user role that may run each mutation. Mutations that are not listed need `editor`. */
const LEAST: Readonly<Record<string, (typeof CALLERS)[number]>> = {
  check_schema: 'viewer',
  probe_server: 'admin',
  join_server: 'admin',
  auth_params: 'admin',
  add_user: 'admin',
  edit_user: 'admin',
  remove_user: 'admin',
  create_token: 'admin',
  revoke_token: 'admin',
  wipe: 'admin',
};

const greeter = defineRole({
  name: 'greeter',
  getIssues: () => [{ message: 'Nobody was greeted.' }],
  graphql: {
    schema: `extend type Query { hello(name: String!): String }
      extend type Mutation { wave: Boolean, wipe: Boolean }`,
    query: { hello: (_context, { name }: { name: string }, caller) => `${name}, ${caller.name}` },
    mutation: { wave: () => true, wipe: { right: 'admin', resolve: () => true } },
    onResolve(context, { field }) {
      if (field === context.config.get('blocked')) throw new Error('Not today.');
    },
  },
});
const clashing = defineRole({
  name: 'clashing',
  graphql: { schema: 'extend type Query { servers: Int }' },
});

/** Builds a selection of every field below a type, except those that lead back to an enclosing type. */
function everything(type: GraphQLNamedType, above: readonly GraphQLNamedType[] = []): string {
  if (!isObjectType(type)) return '';
  const fields = Object.values(type.getFields())
    .filter((field) => !field.args.some(isRequiredArgument))
    .filter((field) => !above.includes(getNamedType(field.type)))
    .map((field) => `${field.name} ${everything(getNamedType(field.type), [...above, type])}`);
  return `{ ${fields.join(' ')} }`;
}

function sample(type: GraphQLInputType): string {
  return { Boolean: 'false', Int: '999' }[getNamedType(type).name] ?? '"none"';
}

function mutationsOf(schema: GraphQLSchema): (readonly [name: string, query: string])[] {
  return ['Mutation', 'MutationApicluster'].flatMap((typeName) =>
    Object.values((schema.getType(typeName) as GraphQLObjectType).getFields())
      .filter(({ name }) => name !== 'cluster')
      .map(({ name, args, type }) => {
        const given = args.filter(isRequiredArgument).map((a) => `${a.name}: ${sample(a.type)}`);
        const selection = isObjectType(getNamedType(type)) ? '{ __typename }' : '';
        const call = `${name}${given.length > 0 ? `(${given.join()})` : ''} ${selection}`;
        return [name, `mutation { ${typeName === 'Mutation' ? call : `cluster { ${call} }`} }`];
      }),
  );
}

describe('the GraphQL API', () => {
  let one: OneInstance;
  let api: GraphqlClient;
  let schema: GraphQLSchema;
  const as = (caller: (typeof CALLERS)[number]): GraphqlClient =>
    new GraphqlClient(one.url, caller === 'anonymous' ? '' : `the-${caller}:secret-${caller}`);
  const version = (): Promise<unknown> => api.run('{ cluster { config_version { version } } }');

  before(async () => {
    one = await OneInstance.start([greeter, clashing], ['greeter', 'clashing', 'vshard-router']);
    api = new GraphqlClient(one.url);
    schema = buildClientSchema(await api.run<IntrospectionQuery>(getIntrospectionQuery()));
    const users = CALLERS.slice(1).map(
      (role) =>
        `${role}: add_user(username: "the-${role}", password: "secret-${role}", role: "${role}") { role }`,
    );
    await api.run(`mutation { cluster { ${users.join(' ')} } }`);
  });

  after(() => one[Symbol.asyncDispose]());

  it('resolves every field of every query', async () => {
    for (const { name, type } of Object.values(schema.getQueryType()!.getFields())) {
      if (name !== 'hello') await api.run(`{ ${name} ${everything(getNamedType(type))} }`);
    }
  });

  it('lets exactly the roles with the right run each mutation, and audits each attempt', async () => {
    const mutations = mutationsOf(schema);
    assert.ok(mutations.length > 25);
    for (const [name, query] of mutations) {
      const outcomes: string[] = [];
      for (const caller of CALLERS) {
        const code = (await as(caller).send(query)).errors?.[0]?.extensions.code ?? '';
        assert.notEqual(code, 'INTERNAL', query);
        outcomes.push(['UNAUTHORIZED', 'FORBIDDEN'].includes(code) ? code : 'allowed');
      }
      const least = CALLERS.indexOf(LEAST[name] ?? 'editor');
      const expected = [1, 2, 3].map((rank) => (rank < least ? 'FORBIDDEN' : 'allowed'));
      assert.deepEqual(outcomes, ['UNAUTHORIZED', ...expected], query);
    }
    const { cluster } = await api.run<{
      cluster: { events: { events: { actor: string; message: string }[] } };
    }>('{ cluster { events(kinds: ["admin"], limit: 500) { events { actor message } } } }');
    for (const [name] of mutations) {
      const actors = cluster.events.events
        .filter(({ message }) => new RegExp(`mutation ${name}\\b`).test(message))
        .map(({ actor }) => actor);
      // `check_schema` changes nothing, so it is the only mutation that must not appear in the audit log.
      for (const caller of CALLERS.slice(1))
        assert.equal(actors.includes(`the-${caller}`), name !== 'check_schema', name);
    }
    const log = await api.run('{ cluster { events(limit: 500) { events { message details } } } }');
    assert.doesNotMatch(JSON.stringify(log), /secret-/);
  });

  it('keeps editors from pointing the cluster at another address', async () => {
    const { uuid } = await one.status();
    const address = `127.0.0.1:${one.port}`;
    for (const mutation of [
      `edit_server(uuid: "${uuid}", uri: "localhost:${one.port}")`,
      `cluster { failover_params(tarantool_params: { uri: "${address}", password: "" }) { mode } }`,
    ]) {
      assert.equal((await as('editor').fail(`mutation { ${mutation} }`)).code, 'FORBIDDEN');
    }
  });

  it('changes only the config files that it names, and records the author', async () => {
    const put = (sections: object[]): Promise<unknown> =>
      as('editor').run(
        `mutation ($sections: [ConfigSectionInput!]) {
          cluster { config(sections: $sections) { filename content } } }`,
        { sections },
      );
    const [kept, gone] = [
      { filename: 'kept.txt', content: 'text' },
      { filename: 'gone.yml', content: '---\n{}\n...' },
    ];
    await put([kept, gone]);
    assert.deepEqual(await put([{ ...gone, content: null }]), { cluster: { config: [] } });
    const { cluster } = await api.run<{
      cluster: { config: object[]; config_history: object[]; validate_config: { error: string } };
    }>(`{ cluster { config(sections: ["kept.txt", "gone.yml"]) { filename content }
      config_history { author files }
      validate_config(sections: [{ filename: "bad.yml", content: "[" }]) { error } } }`);
    assert.deepEqual(cluster.config, [kept]);
    assert.deepEqual(cluster.config_history[0], { author: 'the-editor', files: ['gone.yml'] });
    assert.match(cluster.validate_config.error, /bad\.yml/);
  });

  it("serves a role's fields, hook and issues, and omits an invalid extension", async () => {
    assert.deepEqual(await as('viewer').run('{ hello(name: "Hi") }'), { hello: 'Hi, the-viewer' });
    assert.deepEqual(await api.run('{ cluster { issues { level topic message } } }'), {
      cluster: { issues: [{ level: 'warning', topic: 'greeter', message: 'Nobody was greeted.' }] },
    });
    await one.patch({ blocked: 'servers' });
    assert.equal((await api.fail('{ servers { uri } }')).message, 'Not today.');
    await one.patch({ blocked: null });
  });

  it('rejects oversized, deep and costly requests before running any part of them', async () => {
    const edit = 'config(sections: [{ filename: "x.txt", content: "x" }]) { filename }';
    const beside = (rest: string): string =>
      `mutation { cluster { ${edit} enable_servers { ${rest} } } }`;
    const nest = (levels: number, open: string, close: string): string =>
      beside(`${open.repeat(levels)} uri ${close.repeat(levels)}`);
    const bomb = Array.from(
      { length: 40 },
      (_, n) => `fragment F${n} on Server { ...F${n + 1} ...F${n + 1} }`,
    );
    const before = await version();
    for (const [query, reason] of [
      [nest(12, 'replicaset { master {', '} }'), /more than 20 levels/],
      [nest(6, 'replicaset { servers {', '} }'), /costs more than/],
      [nest(5000, 'a{', '}'), /5000 tokens|nested too deeply/],
      [beside('uri '.repeat(900)), /"uri" more than 100 times/],
      [`${beside('...F0')} ${bomb.join(' ')}`, /more than 1000 fields/],
      [`${beside('...F')} fragment F on Server { ...F }`, /more than 1000 fields/],
      [beside(`uri ${' '.repeat(100_000)}`), /longer than 100000 characters/],
      [beside('nope'), /Cannot query field "nope"/],
    ] as const) {
      const { code, message } = await api.fail(query);
      assert.equal(code, 'REQUEST_INVALID');
      assert.match(message, reason);
    }
    const lines = Array.from({ length: 30 }, (_, n) => `a${n + 1}: &a${n + 1} [*a${n}, *a${n}]`);
    const { errors } = await api.send(
      `mutation ($content: String) {
        cluster { config(sections: [{ filename: "bomb.yml", content: $content }]) { filename } } }`,
      { content: ['a0: &a0 [x, x]', ...lines].join('\n') },
    );
    assert.equal(errors?.[0]?.extensions.code, 'CONFIG_INVALID');
    assert.deepEqual(await version(), before);
  });

  it("runs the curl commands of Cartridge's manual", { skip: !isOnPath('curl') }, async () => {
    const curl = async (route: string, ...args: string[]): Promise<string> => {
      const all = ['--fail', '--noproxy', '*', '--user', `admin:${COOKIE}`, one.url + route];
      return (await promisify(execFile)('curl', [...all, ...args])).stdout;
    };
    const file = path.join(one.workdir, '../config.yml');
    await curl('/admin/config', '-X', 'PUT', '-d', "{'my_parameter': 'value'}");
    assert.match(await curl('/admin/config'), /^my_parameter: value$/m);
    writeFileSync(file, '---\ncustom_section: {}\n...\n');
    await curl('/admin/config', '-v', '-X', 'PUT', '--data-binary', `@${file}`);
    await curl('/admin/config', '-v', '-o', file);
    assert.equal(readFileSync(file, 'utf8'), 'custom_section: {}\n');
    const answer = await curl('/admin/api', '-d', '{"query": "{ replicasets { alias } }"}');
    assert.equal(answer, '{"data":{"replicasets":[{"alias":"set"}]}}');
  });

  it('describes every REST route in OpenAPI', async () => {
    const { paths } = (await one.request('GET', '/admin/openapi.json')).body as {
      paths: Record<string, Record<string, { summary?: string }>>;
    };
    const operations = Object.entries(paths).flatMap(([url, methods]) =>
      Object.entries(methods).map(([method, { summary }]) => ({ url, method, summary })),
    );
    assert.ok(operations.some(({ url }) => url === '/admin/vshard-groups/{group}'));
    assert.deepEqual(
      operations.filter(({ summary }) => summary === undefined),
      [],
    );
  });
});

describe('the GraphQL API under an operator', () => {
  it('names the manifest field of what the operator owns, and allows the rest', async () => {
    await using one = await OneInstance.start([], [], { operator_keys_file: '/dev/null' });
    const api = new GraphqlClient(one.url);
    const { uuid, replicaSetUuid: set, uri } = await one.status();
    for (const [mutation, field] of [
      [`edit_replicaset(uuid: "${set}", weight: 2)`, 'spec.weight'],
      [`edit_replicaset(uuid: "${set}", roles: ["crud-storage"])`, 'spec.roles'],
      [`expel_server(uuid: "${uuid}")`, 'spec.replicas'],
      [`join_server(uri: "${uri}")`, 'spec.replicaSets'],
      ['cluster { failover(enabled: true) }', 'spec.failover.mode'],
      [
        'cluster { edit_vshard_options(name: "default", bucket_count: 9) { name } }',
        'spec.bucketCount',
      ],
    ] as const) {
      const error = await api.fail(`mutation { ${mutation} }`);
      assert.deepEqual([error.code, error.field], ['OPERATOR_OWNED', field]);
      assert.ok(error.message.includes(field));
    }
    await api.run(`mutation {
      edit_replicaset(uuid: "${set}", weight: 1, roles: ["vshard-storage"])
      edit_server(uuid: "${uuid}", labels: [{ name: "team", value: "blue" }]) }`);
    assert.deepEqual(await api.run('{ servers { labels { value } } }'), {
      servers: [{ labels: [{ value: 'blue' }] }],
    });
  });
});
