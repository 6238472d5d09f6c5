/** Tests hot reload of roles on a real process whose source files change. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, beforeEach, describe, it } from 'node:test';
import { connect } from '@tonearm/runtime/browser';
import type { BrowserApi, DefinedFunction } from '@tonearm/runtime/role';
import { startCluster, startInstance, type TestCluster } from '@tonearm/runtime/testing';
import { eventually } from '../support/wait-until.ts';

const root = path.resolve(import.meta.dirname, '../..');

const main = (roles = 'role', migrations = ''): string => `
import { runCluster } from '@tonearm/runtime';
import { defineMigration } from '@tonearm/runtime/role';
import { role } from './roles/role.ts';
await runCluster({ roles: [${roles}], migrations: [${migrations}] });
console.log('after runCluster');
`;

const role = (
  init = '',
  rest = '',
): string => `import { defineBrowserApi, defineRole, query } from '@tonearm/runtime/role';
import { word } from './word.ts';
import mark from './mark.cjs';
export const role = defineRole({
  name: 'words',
  init(context) {
    ${init}
    context.http.register(async (app) => {
      app.get('/word', async () => word + mark);
      app.post('/rows', () => context.space('row').insert({ id: 1 }));
      app.get('/rows', () => context.space('row').count());
    });
  },
  async applyConfig(context, _config, { isLeader }) {
    const space = { format: [{ name: 'id', type: 'unsigned' }], indexes: [{ name: 'id', parts: ['id'] }] };
    if (isLeader) await context.createSpace({ name: 'row', ...space });
  },
  functions: { word: query({ by: () => 'key', run: () => word }) },
  stop: () => console.log('stopped ' + word),
  ${rest}
});`;

describe('reloading roles', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm reload-'));
  let cluster: TestCluster;
  const write = (file: string, text: string): void => writeFileSync(path.join(folder, file), text);
  const reload = () => cluster.request('POST', '/admin/roles/reload');
  const word = async (): Promise<unknown> => (await cluster.request('GET', '/word')).body;
  const writeAll = (): void => {
    write('main.ts', main());
    write('roles/role.ts', role());
    write('roles/word.ts', "export const word: string = 'old';");
    write('roles/mark.cjs', "module.exports = '.';");
  };

  before(async () => {
    mkdirSync(path.join(folder, 'roles'));
    symlinkSync(path.join(root, 'node_modules'), path.join(folder, 'node_modules'));
    write('package.json', '{ "type": "module" }');
    writeAll();
    cluster = await startCluster({
      main: path.join(folder, 'main.ts'),
      replicaSets: [{ name: 'one', roles: ['words'] }],
      env: { TONEARM_ROLES_RELOAD_ALLOWED: 'true' },
    });
    await cluster.request('POST', '/rows');
  });
  beforeEach(async () => {
    writeAll();
    assert.equal((await reload()).status, 200);
  });
  after(async () => {
    await cluster.stop();
    rmSync(folder, { recursive: true });
  });

  it('serves the new code of imported files, in the same process and term, with the same rows', async () => {
    const before = await cluster.main.status();
    write('roles/word.ts', "export const word: string = 'new';");
    write('roles/mark.cjs', "module.exports = '!';");
    assert.deepEqual((await reload()).body, { roles: ['words'], warnings: [] });
    assert.equal(await word(), 'new!');
    assert.equal((await cluster.request('GET', '/rows')).body, 1);
    const after = await cluster.main.status();
    assert.equal(after.incarnation, before.incarnation);
    assert.equal(after.replicaSet?.term, before.replicaSet?.term);
    assert.match(cluster.main.log(), /^stopped old$/m);
    assert.equal(cluster.main.log().match(/^after runCluster$/gm)?.length, 1);
  });

  it('moves WebSockets and the watches of browsers to the new code', async (test) => {
    const routes = `context.http.register(async (app) => {
      await app.register(import('@fastify/websocket'));
      app.get('/socket', { websocket: true }, (socket) => socket.send(word));
      await app.register(context.http.expose(defineBrowserApi({ name: 'all', role, functions: { word: 'public' } })));
    });`;
    write('roles/role.ts', role(routes));
    await reload();
    const open = (): WebSocket => new WebSocket(`${cluster.url.replace('http', 'ws')}/socket`);
    const socket = open();
    assert.equal(((await once(socket, 'message')) as [MessageEvent])[0].data, 'old');
    const closed = once(socket, 'close');
    type Api = BrowserApi<
      { word: DefinedFunction<'query', undefined, string> },
      { word: 'public' }
    >;
    let latest = '';
    test.after(
      connect<Api>(cluster.url).word.watch(undefined, (result) => {
        latest = result;
      }),
    );
    await eventually('the first result', async () => assert.equal(latest, 'old'));

    write('roles/word.ts', "export const word: string = 'new';");
    await reload();
    assert.equal(((await closed) as [{ code: number }])[0].code, 1001);
    assert.equal(((await once(open(), 'message')) as [MessageEvent])[0].data, 'new');
    await eventually('the new result', async () => assert.equal(latest, 'new'));
  });

  it('applies the guard of the new code, and forgets the old one', async () => {
    const api = `
const api = defineBrowserApi({
  name: 'guarded',
  role,
  authenticate: ({ query }) => ({ sub: query.user }),
  functions: { word: { guard: (_tx, user) => user.sub === word } },
});`;
    write('roles/role.ts', role('context.http.register(context.http.expose(api));') + api);
    const statusOf = async (user: string) =>
      (await cluster.request('POST', `/call/word?user=${user}`, {})).status;
    await reload();
    assert.deepEqual([await statusOf('old'), await statusOf('new')], [200, 403]);
    write('roles/word.ts', "export const word: string = 'new';");
    await reload();
    assert.deepEqual([await statusOf('old'), await statusOf('new')], [403, 200]);
  });

  it("runs an application's first mutation and first job", async () => {
    write(
      'roles/role.ts',
      `import { defineRole, job, mutation } from '@tonearm/runtime/role';
const greet = job({ name: 'greet', run: () => console.log('the job ran') });
const start = mutation({ by: () => 'key', run: (tx) => tx.enqueue(greet) });
export const role = defineRole({ name: 'words', jobs: [greet], functions: { start } });`,
    );
    await reload();
    assert.partialDeepStrictEqual(await cluster.request('POST', '/functions/words/start'), {
      status: 200,
    });
    await eventually('the job', async () => assert.match(cluster.main.log(), /^the job ran$/m));
  });

  const mistakes: readonly (readonly [string, string, string, RegExp])[] = [
    ['a syntax error', 'roles/word.ts', '\nexport const word = ;', /^roles\/word.ts:2: Expression/],
    [
      'a name declared twice',
      'roles/word.ts',
      "export const word: string = '';\n\nconst word = 1;",
      /^roles\/word.ts:3: Identifier 'word' has already been declared/,
    ],
    ['a missing export', 'roles/word.ts', 'export {};', /^roles\/role.ts:2: .* named 'word'/],
    ['a missing file', 'roles/word.ts', "export * from './no.ts';", /no\.ts' imported .*word\.ts$/],
    [
      'an error while loading',
      'roles/word.ts',
      "export const word = '';\nthrow new Error('broken');",
      /^roles\/word.ts:2: broken$/,
    ],
    ['an error in init', 'roles/role.ts', role('missing();'), /^roles\/role.ts:7: Role "words" /],
    [
      'a route that exists already',
      'roles/role.ts',
      role("context.http.register(async (app) => void app.get('/word', () => ''));"),
      /already declared/,
    ],
    [
      'a rejected config',
      'roles/role.ts',
      role('', "validateConfig() { throw new Error('no'); }"),
      /refuses the config: no/,
    ],
    ['an unknown dependency', 'roles/role.ts', role('', "dependencies: ['x']"), /depends on "x"/],
    ['an enabled role that is gone', 'main.ts', main(''), /"words" is enabled/],
  ];
  for (const [mistake, file, text, expected] of mistakes) {
    it(`reports ${mistake}, and keeps the old code serving`, async () => {
      write(file, text);
      const { status, body } = await reload();
      assert.equal(status, 500);
      assert.match((body as { message: string }).message, expected);
      assert.equal(await word(), 'old.');
      assert.equal((await cluster.request('GET', '/health/ready')).status, 200);
    });
  }

  it('reports that a new migration needs a restart', async () => {
    write('main.ts', main('role', "defineMigration({ name: '001_first', async up() {} })"));
    assert.match(JSON.stringify((await reload()).body), /001_first.* after a restart/);
  });

  it('needs the right `admin`, and is off by default', async () => {
    const anonymous = await fetch(`${cluster.url}/admin/roles/reload`, { method: 'POST' });
    assert.equal(anonymous.status, 401);
    await using instance = await startInstance({ roles: [] });
    const { body } = await instance.request('POST', '/admin/roles/reload');
    assert.match((body as { message: string }).message, /roles_reload_allowed/);
  });
});
