/** Tests config files, their history and the resulting events, through the REST API of a real instance. */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { z } from 'zod';
import {
  configDiffSchema,
  configFilesSchema,
  configHistorySchema,
  configOutcomeSchema,
} from '../../contract/admin/config-files.ts';
import { eventPageSchema } from '../../contract/admin/events.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import { type Answer, COOKIE, OneInstance } from '../../testing/one-instance.ts';

const applied: unknown[] = [];
const limits = defineRole({
  name: 'limits',
  config: z.object({ max: z.int().min(1).default(5), note: z.string().optional() }).optional(),
  applyConfig: (_context, config) => void applied.push(config),
  onPatch(_context, { next }) {
    if (next['forbidden'] !== undefined) throw new Error('not this one');
    return next['original'] === undefined ? undefined : { copy: next['original'] };
  },
});
const database = defineRole<{ password: string } | undefined>({
  name: 'database',
  validateConfig(next) {
    if (next?.password.startsWith('bad') === true) throw new Error(`cannot use ${next.password}`);
  },
});

type Files = Readonly<Record<string, string | null>>;

let instance: OneInstance;
const tokens = new Map<string, string>();

before(async () => {
  instance = await OneInstance.start([limits, database], ['limits', 'database']);
  for (const role of ['viewer', 'editor', 'admin']) {
    const { body } = await instance.request('POST', '/admin/auth/tokens', { name: role, role });
    tokens.set(role, (body as { token: string }).token);
  }
});
after(() => instance[Symbol.asyncDispose]());

async function call(role: string, url: string, body?: object, method = 'POST'): Promise<Answer> {
  const headers = {
    authorization: `Bearer ${tokens.get(role)}`,
    'content-type': 'application/json',
  };
  const sent = body && { method, body: JSON.stringify(body) };
  const response = await fetch(`${instance.url}${url}`, { headers, ...sent });
  const isJson = response.headers.get('content-type')?.includes('json') === true;
  return { status: response.status, body: await (isJson ? response.json() : response.text()) };
}

function apply(files: Files, options: object = {}): Promise<Answer> {
  const list = Object.entries(files).map(([path, content]) => ({ path, content }));
  return call('editor', '/admin/config/files', { files: list, ...options });
}

async function commit(files: Files, options: object = {}) {
  const { status, body } = await apply(files, options);
  assert.equal(status, 200, JSON.stringify(body));
  return configOutcomeSchema.parse(body);
}

const read = async (query = '', role = 'viewer') =>
  configFilesSchema.parse((await call(role, `/admin/config/files${query}`)).body);
const contents = async (query = '', role = 'viewer'): Promise<Files> =>
  Object.fromEntries((await read(query, role)).files.map((file) => [file.path, file.content]));
const events = async (query = '', role = 'viewer') =>
  eventPageSchema.parse((await call(role, `/admin/events${query}`)).body);
const said = ({ body }: Answer): string => JSON.stringify(body);

describe('config files', () => {
  const first = {
    'limits.yml': '# Per customer.\r\nmax: 10 # agreed\r\nnote: {__file: mail/en/welcome.txt}\r\n',
    'mail/en/welcome.txt': 'Hello: [\n',
    'mail/sender.yml': 'name: shop\n',
  };

  it('keep folders, text and comments across a restart, and give roles the included files', async () => {
    await commit(first, { message: 'first files' });
    await instance.stop();
    await instance.run();
    await instance.comesTo('RolesConfigured');
    assert.deepEqual(await contents(), first);
    assert.deepEqual(applied.at(-1), { max: 10, note: 'Hello: [\n' });
    assert.equal((await commit(first)).isApplied, false);
  });

  it('have a history with authors, a diff and a rollback', async () => {
    const { version } = await read();
    await commit(
      { 'mail/sender.yml': 'name: store\n', 'mail/en/welcome.txt': 'Hi\n', extra: 'x' },
      { message: 'why' },
    );
    const [latest] = configHistorySchema.parse(
      (await call('viewer', '/admin/config/history')).body,
    ).versions;
    assert.deepEqual(
      [latest?.version, latest?.author, latest?.message, latest?.files],
      [version + 1, 'token:editor', 'why', ['extra', 'mail/en/welcome.txt', 'mail/sender.yml']],
    );
    const { changes } = configDiffSchema.parse((await call('viewer', '/admin/config/diff')).body);
    assert.deepEqual(changes.at(-1), {
      path: 'mail/sender.yml',
      change: 'changed',
      diff: '--- a/mail/sender.yml\n+++ b/mail/sender.yml\n@@ -1,1 +1,1 @@\n-name: shop\n+name: store\n',
    });
    assert.deepEqual(await contents(`?version=${version}`), first);

    assert.equal((await call('editor', '/admin/config/rollback', { version })).status, 200);
    assert.deepEqual(await contents(), first);
    assert.equal((await read()).version, version + 2);
    assert.equal((await call('editor', '/admin/config/rollback', { version: 999 })).status, 404);
  });

  it('say whether a rollback to a version would change a file', async () => {
    const { body } = await call('viewer', '/admin/config/history?extended=true');
    const newest = configHistorySchema.parse(body).versions.slice(0, 3);
    assert.deepEqual(
      newest.map(({ canRollBack }) => canRollBack),
      [false, true, false],
    );
  });

  it('are replaced by one document, after a dry run whose base must still be active', async () => {
    const document = 'limits: { max: 3 }\nnote: hello\n';
    const { version, checksum, changes } = await commit({}, { document, dryRun: true });
    assert.ok(changes.some((one) => one.path === 'mail/sender.yml' && one.change === 'removed'));
    assert.deepEqual(await contents(), first);
    await commit({ extra: 'theirs' });
    const stale = await apply({}, { document, base: { version, checksum } });
    assert.match(JSON.stringify(stale.body), /CONFIG_STALE_BASE/);
    await commit({}, { document });
    assert.deepEqual(await contents(), { 'limits.yml': 'max: 3\n', note: 'hello' });
    assert.equal((await apply({}, { document: 'topology: {}' })).status, 400);
  });

  it('keep the users when they are rolled back to before there were any', async () => {
    assert.equal((await call('editor', '/admin/config/rollback', { version: 1 })).status, 200);
    assert.deepEqual(await contents(), {});
    await commit(first);
  });

  it('are validated by a dry run, which changes nothing', async () => {
    const { version } = await read();
    const outcome = await commit({ 'limits.yml': 'max: 11\n' }, { dryRun: true });
    assert.deepEqual([outcome.isApplied, outcome.changes.length], [false, 1]);
    assert.match(
      said(await apply({ 'limits.yml': 'max: 0\n' }, { dryRun: true })),
      /sections.limits.max/,
    );
    assert.equal((await read()).version, version);
  });

  const levels = Array.from({ length: 30 }, (_, n) => `a${n + 1}: &a${n + 1} [*a${n}, *a${n}]`);
  const bomb = ['a0: &a0 x', ...levels].join('\n');
  const rejected: readonly (readonly [Files, RegExp, object?])[] = [
    [{ 'a.yml': bomb }, /aliases expand beyond the limit of 2000000 characters/],
    [{ 'schema.yml': bomb }, /aliases expand beyond the limit of 2000000 characters/],
    [{ 'a.yml': 'a: 1\na: 2\n' }, /a key appears twice at line 2/],
    [{ big: 'x'.repeat(2 ** 20 + 1) }, /the limit is 1048576/],
    [{ '../a': 'x' }, /invalid path/],
    [{ 'topology.yml': '{}' }, /belongs to the system/],
    [{ 'tonearm.origins.yml': null }, /belongs to the system/],
    [{ limits: 'text' }, /would be the same section/],
    [{ mail: 'text' }, /which is a file/],
    [{ 'mail/en/welcome.txt': null }, /includes .*, which does not exist/],
    [{ 'a.yml': '{__file: users_acl.yml}' }, /does not exist/],
    [{ forbidden: 'x' }, /onPatch of role .*limits.* not this one/],
    [{ a: 'x' }, /CONFIG_STALE_BASE/, { base: { version: 1, checksum: 'old' } }],
  ];
  for (const [files, reason, options] of rejected) {
    it(`reject ${Object.keys(files).join()} with ${reason.source}, and stay unchanged`, async () => {
      const before = await read();
      assert.match(said(await apply({ ...files, good: 'yes' }, options)), reason);
      assert.deepEqual(await read(), before);
    });
  }

  it('include what onPatch adds in the same version, and can be pruned', async () => {
    const { changes } = await commit({ original: 'text' });
    assert.deepEqual(
      changes.map((change) => change.path),
      ['copy', 'original'],
    );
    await commit(first, { prune: true });
    assert.deepEqual(await contents(), first);
  });

  it('drop the comments of a section that another route has changed', async () => {
    await call('editor', '/admin/config', { sections: { limits: { max: 7 } } }, 'PATCH');
    assert.equal((await contents())['limits.yml'], 'max: 7\n');
    assert.equal((await events('?kind=config&limit=1')).events[0]?.actor, 'token:editor');
  });

  it('are applied again on request, without a new version', async () => {
    const [count, { version }] = [applied.length, await read()];
    assert.deepEqual((await call('editor', '/admin/config/reapply', {})).body, {
      reapplied: ['one'],
    });
    assert.deepEqual([applied.length, (await read()).version], [count + 1, version]);
    assert.equal(
      (await call('editor', '/admin/config/reapply', { instances: ['two'] })).status,
      400,
    );
  });

  it('expose the JSON Schemas of the roles', async () => {
    const { schemas } = (await call('viewer', '/admin/config/schemas')).body as {
      schemas: { section: string; schema: { required?: string[]; properties: { max: object } } }[];
    };
    const { schema } = schemas.find(({ section }) => section === 'limits')!;
    assert.partialDeepStrictEqual(schema.properties.max, {
      type: 'integer',
      minimum: 1,
      default: 5,
    });
    assert.equal(schema.required, undefined);
  });
});

describe('the backup settings', () => {
  const path = 'tonearm.backup.yml';
  const settings = (folder: string): string =>
    JSON.stringify({
      destination: { kind: 'directory', path: `/dev/null/${folder}` },
      archive_wal: false,
    });

  it('cannot be set, redirected or removed by an editor, on any route', async () => {
    const { version } = await read();
    assert.equal((await apply({ [path]: settings('editor') })).status, 403);
    const files = [{ path, content: settings('admin') }];
    assert.equal((await call('admin', '/admin/config/files', { files })).status, 200);
    const graphql = (query: string): Promise<Answer> =>
      call('editor', '/admin/api', { query: `mutation { cluster { ${query} } }` });
    const answers = [
      await apply({ [path]: settings('editor') }),
      await apply({ [path]: settings('editor') }, { dryRun: true }),
      await apply({ [path]: null }),
      await apply({}, { prune: true }),
      await call('editor', '/admin/config/rollback', { version }),
      await call('editor', '/admin/config', {}, 'PUT'),
      await graphql(`config(sections: [{filename: "${path}", content: null}]) { filename }`),
      await graphql(`config_rollback(version: ${version}) { path }`),
    ];
    for (const answer of answers) assert.match(JSON.stringify(answer.body), /FORBIDDEN/);
    assert.match((await contents())[path] ?? '', /admin/);
    assert.equal((await call('admin', '/admin/config/rollback', { version })).status, 200);
  });
});

describe('a section from a Secret', () => {
  let earlier: number;
  before(async () => {
    earlier = (await commit({ 'database.yml': 'password: hunter1 # soon a Secret\n' })).version;
    await instance.patch({ 'tonearm.origins': { database: 'Secret db' } });
    await instance.patch({ database: { password: 'hunter2' } });
  });

  it('is masked for everyone but admins, also in earlier versions', async () => {
    const views = [
      'config',
      'cluster-config',
      'cluster-config?secrets=shown',
      'config/files',
      'config/files?secrets=shown',
      `config/files?version=${earlier}`,
      'config/history',
      'events',
    ];
    for (const role of ['viewer', 'editor'])
      for (const view of views)
        assert.doesNotMatch(said(await call(role, `/admin/${view}`)), /hunter/, view);
    for (const range of ['', `?to=${earlier}`, '?from=0'])
      assert.doesNotMatch(said(await call('admin', `/admin/config/diff${range}`)), /hunter|scrypt/);
    assert.equal((await contents())['database.yml'], 'password: "******"\n');
    assert.equal(
      (await contents('?secrets=shown', 'admin'))['database.yml'],
      'password: hunter2\n',
    );
  });

  it('is masked in the error of a role', async () => {
    const answer = await instance.patch({ database: { password: 'bad-hunter3' } });
    assert.match(said(answer), /cannot use \*{6}"/);
  });

  it('cannot be edited or unmasked by an editor, and survives a round trip and a rollback', async () => {
    assert.match(said(await apply({ 'database.yml': 'password: x\n' })), /Secret db/);
    const sections = { 'tonearm.origins': null };
    assert.equal((await call('editor', '/admin/config', { sections }, 'PATCH')).status, 403);
    assert.equal((await commit(await contents(), { prune: true })).isApplied, false);
    const masked = { database: { password: '******' } };
    assert.equal((await call('editor', '/admin/config', masked, 'PUT')).status, 200);
    assert.equal(
      (await call('editor', '/admin/config/rollback', { version: earlier })).status,
      200,
    );
    assert.equal(
      (await contents('?secrets=shown', 'admin'))['database.yml'],
      'password: hunter2\n',
    );
  });
});

describe('events', () => {
  it('record who did what, and what was denied', async () => {
    await call('editor', '/admin/failover/resume', {});
    await call('viewer', '/admin/failover/pause', {});
    await call('nobody', '/admin/failover/pause', {});
    const page = await events('?kind=admin&limit=2');
    assert.deepEqual(
      page.events.map(({ actor, message }) => [actor, message]),
      [
        ['token:viewer', 'POST /admin/failover/pause failed: FORBIDDEN'],
        ['token:editor', 'POST /admin/failover/resume'],
      ],
    );
    const rest = await events(`?kind=admin&limit=1000&before=${page.next}`);
    assert.deepEqual(
      [...page.events, ...rest.events],
      (await events('?kind=admin&limit=1000')).events,
    );
    assert.equal((await call('viewer', '/admin/events?since=yesterday')).status, 400);
    for (const since of ['2020-01-31T12:00:00+01', '2020-01-31T12:00:00,5 UTC'])
      assert.deepEqual(
        await events(`?kind=admin&since=${encodeURIComponent(since)}`),
        await events('?kind=admin'),
      );
  });

  it("include the operator's events once, however often it reports them", async () => {
    const event = {
      id: 'rollout-1-0',
      time: new Date().toISOString(),
      kind: 'rollout.started',
      level: 'info',
      actor: 'operator',
      instance: '',
      message: 'A rolling update started',
      details: {},
    };
    const status = { namespace: 'n', cluster: 'c', instances: 1, templates: {}, conditions: [] };
    for (let n = 0; n < 2; n++)
      await instance.request('POST', '/admin/operator', { ...status, events: [event] });
    assert.deepEqual((await events('?kind=rollout')).events, [event]);
  });

  it("come with the operator's pod addresses, which must be IP addresses", async () => {
    const status = { namespace: 'n', cluster: 'c', instances: 1, templates: {}, conditions: [] };
    const report = async (address: string): Promise<number> => {
      const body = { ...status, addresses: { 'peer.invalid': address } };
      return (await instance.request('POST', '/admin/operator', body)).status;
    };
    assert.deepEqual(
      [await report('127.0.0.1'), await report('::1'), await report('a-name')],
      [200, 200, 400],
    );
  });

  it('are streamed from the last one that a client saw, until the instance stops', async () => {
    const [missed, seen] = (await events('?kind=config&limit=2')).events;
    const response = await fetch(`${instance.url}/admin/events/stream?kind=config`, {
      headers: { authorization: `Basic ${btoa(`admin:${COOKIE}`)}`, 'last-event-id': seen!.id },
    });
    const { version } = await commit({ streamed: 'yes' });
    await instance.stop();
    const ids = [...(await response.text()).matchAll(/^id: (.*)$/gm)].map(([, id]) => id);
    assert.deepEqual(ids, [missed!.id, `config-${version}-0000`]);
  });

  it('survive restarts, also after a crash in the middle of a line', async () => {
    appendFileSync(path.join(instance.workdir, 'events.jsonl'), '{"id":"hal');
    await instance.run();
    await instance.comesTo('RolesConfigured');
    await commit({ streamed: null }, { message: 'after the crash' });
    await instance.stop();
    await instance.run();
    const all = (await events('?limit=1000')).events;
    const messages = all.map(({ message }) => message).join('\n');
    assert.match(messages, /\(streamed\): after the crash$/m);
    assert.match(messages, /^one joined set$/m);
    assert.match(messages, /^one became the leader of set in term \d+$/m);
    assert.match(messages, /^one started again$/m);
    assert.equal(new Set(all.map(({ id }) => id)).size, all.length);
  });
});
