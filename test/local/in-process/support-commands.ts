/** Tests `tonearm call`, `top` and `profile` against a real instance. */
import assert from 'node:assert/strict';
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { z } from 'zod';
import { buildProgram } from '../../../cli/src/program.ts';
import { connect } from '../../../runtime/src/client/index.ts';
import type {
  BusiestKeys,
  ClusterFunctions,
  LargestKeys,
} from '../../../runtime/src/internal/index.ts';
import {
  AppError,
  defineRole,
  defineSpace,
  mutation,
  mutationJob,
  query,
  type RoleContext,
} from '../../../runtime/src/roles/api/index.ts';
import { COOKIE, OneInstance } from '../../../runtime/src/testing/one-instance.ts';
import { eventually } from '../../support/wait-until.ts';

const issues = defineSpace({
  name: 'issue',
  fields: {
    team: 'string',
    id: 'unsigned',
    state: { type: 'string', schema: z.enum(['open', 'done']), storedAs: 'status' },
  },
  primaryKey: ['team', 'id'],
  shardingKey: ['team'],
  indexes: { by_state: ['team', 'state'] },
});
const settle = mutationJob({
  name: 'settle',
  input: z.string(),
  by: (team) => team,
  run: (tx, team) => void tx(issues).insert({ team, id: 1, state: 'done' }),
});
let context: RoleContext;
const app = defineRole({
  name: 'app.main',
  dependencies: ['crud-storage'],
  spaces: [issues],
  init(given) {
    context = given;
    // The commands must reach the built-in operations at these paths nevertheless.
    given.http.register(async (scope) => {
      for (const path of ['call', 'call/:name', 'top/busiest', 'top/largest', 'profile'])
        scope.all(`/admin/${path}`, async () => 'the role');
    });
  },
  jobs: [settle],
  functions: {
    plan: mutation({
      input: z.object({ team: z.string(), delayMs: z.number() }),
      by: ({ team }) => team,
      run: (tx, { team, delayMs }) => void tx.enqueue(settle, team, { delayMs }),
    }),
    add: mutation({
      input: issues.validator,
      by: ({ team }) => team,
      run: (tx, row) => tx(issues).insert(row),
    }),
    echo: query({ input: z.bigint(), by: (id) => id, run: (_tx, id) => id }),
    pay: query({
      by: () => 0,
      run() {
        throw new AppError('NO_FUNDS', { details: { balance: 3 } });
      },
    }),
    crawl: query({
      input: z.string(),
      by: (team) => team,
      run(tx) {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60);
        tx(issues).select([], { first: 1 });
        return tx(issues).select([], { index: 'by_state' }).length;
      },
    }),
  },
});

const part = (name: string): object => ({ path: name, type: 'unsigned', is_nullable: false });
const visit = {
  ...{ engine: 'vinyl', is_local: false, temporary: false, sharding_key: ['site'] },
  format: ['site', 'id', 'bucket_id'].map((name) => ({
    name,
    type: 'unsigned',
    is_nullable: false,
  })),
  indexes: [
    { name: 'primary', type: 'TREE', unique: true, parts: [part('site'), part('id')] },
    { name: 'bucket_id', type: 'TREE', unique: false, parts: [part('bucket_id')] },
  ],
};

type Top = ClusterFunctions & { readonly busiest: BusiestKeys; readonly largest: LargestKeys };

describe('the support commands', () => {
  const folder = mkdtempDisposableSync(path.join(tmpdir(), 'tonearm-support-'));
  const cookie = path.join(folder.path, 'cookie');
  const logged: unknown[] = [];
  let one: OneInstance;
  before(async () => {
    const log = (...entry: unknown[]): void => void logged.push(entry);
    const logger = { debug: log, info: log, warn: log, error: log, child: () => logger };
    one = await OneInstance.start({ roles: [app], logger }, [app.name]);
    await context.admin.setSchema(JSON.stringify({ spaces: { visit } }));
    writeFileSync(cookie, COOKIE);
  });
  after(async () => {
    await one[Symbol.asyncDispose]();
    folder.remove();
  });

  async function tonearm(...args: readonly string[]): Promise<string> {
    const lines: string[] = [];
    const line = (text = ''): void => void lines.push(text);
    const program = buildProgram({ line, problem: line, bold: String, dim: String });
    await program.parseAsync([...args, '--url', one.url, '--cookie-file', cookie], {
      from: 'user',
    });
    return lines.join('\n');
  }
  const top = async (): Promise<Top> =>
    JSON.parse(await tonearm('top', '-o', 'json', '--seconds=120')) as Top;
  const row = (id: number, state = 'open'): string =>
    JSON.stringify({ team: 'acme-inc', id, state });

  it('call validates the input, keeps its digits, and applies an idempotency key once', async () => {
    assert.match(
      await tonearm('call'),
      /^app\.main\/add +mutation +\{team: string, id: .*state: string\}$/m,
    );
    for (const name of ['app.main/add', 'app.main.add'])
      assert.deepEqual(
        JSON.parse(await tonearm('call', name, row(1), '--idempotency-key=k')),
        JSON.parse(row(1)),
      );
    assert.equal(await tonearm('call', 'app.main/echo', '9007199254740993'), '"9007199254740993"');
    await assert.rejects(tonearm('call', 'app.main/add', row(2, 'Done')), /state/);
    await assert.rejects(tonearm('call', 'app.main/add', 'acme-inc'), /must be JSON.*\nIn a shell/);
    await assert.rejects(tonearm('call', 'app.main/ad'), /no mutation or query "ad"/);
    await assert.rejects(tonearm('call', 'main/add'), /Did you mean app\.main\/add/);
    await assert.rejects(tonearm('call', 'app.main/pay'), /NO_FUNDS[^]*"balance": 3/);
    await assert.rejects(tonearm('call', 'add'), /ROLE\/FUNCTION/);
    await tonearm('call', 'app.main/add', row(2));
    assert.match(await tonearm('events'), /admin +POST \/admin\/call\/app\.main\.add$/m);
  });

  it('lets a viewer run only queries, and audits both attempts', async () => {
    const viewer = context.admin.as({ name: 'vera', role: 'viewer', via: 'password' });
    await assert.rejects(viewer.runFunction('app.main.add', { input: row(3) }), {
      code: 'FORBIDDEN',
    });
    assert.deepEqual(await viewer.runFunction('app.main.crawl', { input: '"acme-inc"' }), {
      result: 2,
    });
    const { events } = await context.admin.listEvents({ actor: 'vera' });
    assert.deepEqual(
      events.map(({ details }) => `${details['function']} ${details['outcome']}`).toSorted(),
      ['app.main.add FORBIDDEN', 'app.main.crawl ok'],
    );
    assert.match(
      await tonearm('events', '--actor=vera', '--function=app.main/crawl'),
      /^TIME.*\n.*admin\.read +vera +admin\.runFunction \[.*function: app\.main\.crawl.*\]$/,
    );
  });

  it('top names the key and the index of a slow call', async () => {
    assert.match(
      await tonearm('top', '--seconds=0'),
      /app\.main\.crawl +"acme-inc" .* by_state of issue/,
    );
  });

  it('top counts the crud calls and the rows of a disk space from a YAML schema', async () => {
    await using client = await connect({
      addresses: `127.0.0.1:${one.port}`,
      user: 'admin',
      password: COOKIE,
      timeoutMs: 60_000,
    });
    await context.crud.insertMany(
      'visit',
      Array.from({ length: 700 }, (_, id) => [id < 600 ? 7 : id, id, null]),
      { timeoutMs: 60_000 },
    );
    const crud = (name: string, ...args: unknown[]): Promise<unknown> =>
      client.call(`crud.${name}`, ['visit', ...args]);
    // Calls with and without options take different paths, and so does the first select.
    for (const options of [[], [{ fields: ['id'] }]]) {
      await crud('insert', [8, 1, null], ...options);
      await Promise.all([1, 2].map((id) => crud('get', [8, id], ...options)));
      for (const operator of ['=', '>'])
        await crud('select', [[operator, 'site', 8]], { first: 5 });
      await crud('delete', [8, 1], ...options);
    }
    const { busiest, largest } = await top();
    assert.partialDeepStrictEqual(
      busiest.keys.find(({ key }) => key === '8'),
      {
        key: '8',
        calls: 10,
        sources: ['crud visit'],
        replicaSet: 'set',
      },
    );
    assert.partialDeepStrictEqual(largest.keys.slice(0, 2), [
      { key: '7', rows: 600, spaces: ['visit'] },
      { key: '"acme-inc"', rows: 2, spaces: ['issue'] },
    ]);
  });

  it('keeps keys out of the log, events and metrics, and from a caller who may not read rows', async () => {
    const [events, metrics] = await Promise.all(
      ['/admin/events', '/metrics'].map((url) => one.request('GET', url)),
    );
    assert.match(JSON.stringify(metrics), /crawl/);
    assert.doesNotMatch(JSON.stringify([logged, events, metrics]), /acme-inc/);
    const outsider = context.admin.as({ name: 'service', role: null, via: 'password' });
    for (const name of ['getBusiestKeys', 'getLargestKeys', 'getFunctionStats'] as const)
      await assert.rejects(outsider[name](), { code: 'FORBIDDEN' });
  });

  it("call waits for a mutation's jobs, and fails if they are not done in time", async () => {
    const plan = (team: string, delayMs: number, ...more: string[]): Promise<string> =>
      tonearm(
        'call',
        'app.main/plan',
        JSON.stringify({ team, delayMs }),
        '--wait-for=mutationJobs',
        ...more,
      );
    await plan('soon', 300);
    assert.equal(await tonearm('call', 'app.main/crawl', '"soon"'), '1');
    await assert.rejects(
      plan('late', 3_600_000, '--timeout=1'),
      /JOB_STILL_RUNNING[^]*"applied": true/,
    );
    await assert.rejects(
      tonearm('call', 'app.main/echo', '1', '--wait-for=copies'),
      /only for mutations/,
    );
  });

  it('a profile ends with its caller, which is not logged as a failure', async () => {
    const record = (seconds: number, signal: AbortSignal | null = null): Promise<Response> =>
      fetch(`${one.url}/admin/profile`, {
        method: 'POST',
        headers: {
          ...{ authorization: `Basic ${btoa(`admin:${COOKIE}`)}`, 'tonearm-built-in': 'true' },
          'content-type': 'application/json',
        },
        body: JSON.stringify({ instance: 'one', seconds }),
        signal,
      });
    const from = logged.length;
    const caller = new AbortController();
    // One of the two is rejected, which shows that the other is recording.
    const both = [record(120, caller.signal), record(120, caller.signal)];
    assert.match(await (await Promise.race(both)).text(), /already recording/);
    caller.abort();
    await Promise.allSettled(both);
    await eventually('the end of the recording', async () => {
      assert.match(await (await record(0.01)).text(), /^\{"profile":/);
    });
    assert.doesNotMatch(JSON.stringify(logged.slice(from)), /failed/);
  });

  it('profile saves the samples of an instance', async () => {
    const file = path.join(folder.path, 'one.cpuprofile');
    await tonearm('profile', 'one', file, '--seconds=1');
    assert.match(readFileSync(file, 'utf8'), /^\{"nodes":\[.*"samples":\[\d.*"timeDeltas"/);
    await assert.rejects(tonearm('profile', 'two', file), /no instance "two"/);
  });
});
