/** Calls every HTTP route as a token, and looks for the call in the audit log. */
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { appendFileSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { FastifyInstance } from 'fastify';
import { z } from 'zod';
import { Grants } from '../../auth/core/grants.ts';
import { declaredRight, needs } from '../../auth/route-rights.ts';
import type { ClusterEvent } from '../../contract/admin/events.ts';
import { MSGPACK } from '../../contract/operations/declaration.ts';
import { declarationOf, operationNames } from '../../contract/operations/table.ts';
import type { Logger } from '../../foundation/logger.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import type { AdminClient } from '../../roles/api/admin-client.ts';
import { defineRole, defineSpace, mutation, query, stream } from '../../roles/api/index.ts';
import { declaredAudit } from '../../server/http/audit-routes.ts';
import { OneInstance } from '../../testing/one-instance.ts';

/** The routes outside the table of operations that need no login, and show no rows. */
const PUBLIC_ROUTES = /^GET \/(admin|admin\/ui\/:name|health\/\w+|metrics)$/;
/** Add an operation here only if it changes nothing and can show no row or key. Otherwise declare `audit` or `reads`. */
const NOT_RECORDED = `
  getStatus listRoles listFunctions getFunction completeInConsole getTopology getClusterConfig downloadConfig
  getConfigFiles getConfigHistory diffConfig getConfigSchemas getChange getFailover getFailoverStatus
  getStateProviderStatus listVshardGroups getRebalancer getBucketMap getLargestBuckets planRebalance listDoubledBuckets
  getMerge getVerification listAside getSchema checkSchema getMigrations describeApplication listSpaces crudSchema
  crudRoutes getJobs getStreams listBackups getBackup getRestore listEvents streamEvents findKeyEvents getActivity
  getJobRuns getOperatorStatus getSession getOwnUser getAuthSettings listUsers getUser listTokens listDatabaseUsers
  getDatabaseUser getOpenApi listRoutes getUiSettings getUiPage listApplicationFunctions listBackupKeys getSsoSettings
  getSsoStatus startSsoLogin renewSsoSession createSsoLoginCode listExecuteGrants`;
/** These have events of another kind, or are the cluster's own steps. GraphQL's fields are recorded one by one. */
const RECORDED_OTHERWISE =
  'logIn logOut finishSsoLogin endSsoSession prepareChange commitChange abortChange reportOperatorStatus runGraphql';

const KEY = 'ada@example.com';
const wallets = defineSpace({
  name: 'wallet',
  fields: { id: 'string', coins: 'unsigned' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const keyed = { input: z.object({ id: z.string() }), by: ({ id }: { id: string }) => id };

describe('the audit log', () => {
  const routes = new Map<string, object | undefined>();
  const logged: string[] = [];
  let one: OneInstance;
  let admin: AdminClient;
  const leave = new AbortController();
  const bank = defineRole({
    name: 'bank',
    dependencies: ['crud-storage', 'crud-router'],
    spaces: [wallets],
    streams: [stream({ name: 'feed', spaces: [wallets] })],
    functions: {
      mint: mutation({ ...keyed, run: (tx, { id }) => tx(wallets).replace({ id, coins: 1 }) }),
      steal: mutation({ ...keyed, run: (tx) => tx(wallets).replace({ id: 'bob@x', coins: 1 }) }),
      balance: query({ ...keyed, run: (tx, { id }) => tx(wallets).get(id) }),
    },
    graphql: { schema: 'extend type Query { richest: String }', query: { richest: () => KEY } },
    init: (context) => {
      admin = context.admin;
      context.http.register(async (app) => {
        app.get('/own/:id', needs('read'), async () => ({}));
        app.delete('/own/:id', needs('write'), async () => ({}));
        app.put('/own/:id', () => Promise.reject(new Error('broken')));
        app.post('/own/slow', needs('write'), async (_request, reply) => {
          leave.abort();
          await new Promise((resolve) => reply.raw.once('close', resolve));
        });
      });
    },
  });

  before(async () => {
    const log = (fields: object, text: string): void => {
      const { error } = fields as { error?: Error };
      logged.push(JSON.stringify([text, fields, error?.message, error?.stack]));
    };
    const logger: Logger = { debug: log, info: log, warn: log, error: log, child: () => logger };
    const collect = (message: unknown): void =>
      void (message as { fastify: FastifyInstance }).fastify.addHook('onRoute', (route) => {
        const { method, url, config } = route;
        if (method !== 'HEAD' && !url.startsWith('/own/'))
          routes.set(`${String(method)} ${url}`, config);
      });
    subscribe('fastify.initialization', collect);
    try {
      one = await OneInstance.start({ roles: [bank], logger }, ['bank'], {
        audit_key_hashes: true,
      });
    } finally {
      unsubscribe('fastify.initialization', collect);
    }
  });
  after(() => one[Symbol.asyncDispose]());

  const sender =
    (authorization: string) => async (route: string, body?: object, signal?: AbortSignal) => {
      const [method = '', url = ''] = route.split(' ');
      const isBinary = body instanceof Uint8Array;
      const type = isBinary ? MSGPACK : 'application/json';
      const response = await fetch(one.url + url, {
        method,
        headers: { authorization, ...(body && { 'content-type': type }) },
        body: isBinary ? Uint8Array.from(body) : body ? JSON.stringify(body) : null,
        signal: signal ?? null,
      });
      return { status: response.status, text: await response.text() };
    };
  const tokenOf = async (name: string, role: 'viewer' | 'editor' | 'admin') =>
    sender(`Bearer ${(await admin.createToken({ name, role })).token}`);
  const eventsOf = async (actor: string): Promise<ClusterEvent[]> =>
    (await admin.listEvents({ actor, limit: 1000 })).events.toReversed();
  const linesOf = async (actor: string): Promise<string[]> =>
    (await eventsOf(actor)).map(({ kind, message }) => `${kind} ${message}`);
  const until = async (isDone: () => Promise<boolean>): Promise<void> => {
    for (let tries = 0; !(await isDone()); tries++) {
      assert.ok(tries < 1200, 'the entries did not appear');
      await sleep(50);
    }
  };

  it('knows of every route and operation how it is audited', () => {
    const undeclared = [...routes].filter(([route, config]) =>
      declaredRight(config) === undefined
        ? !PUBLIC_ROUTES.test(route)
        : declaredAudit(config) === undefined,
    );
    assert.deepEqual(undeclared, [], 'Put audited(…) into the config of these routes.');
    const silent = operationNames.filter((name) => {
      const { audit = false, reads } = declarationOf(name);
      return audit === false && reads === undefined;
    });
    assert.deepEqual(
      silent.toSorted(),
      `${NOT_RECORDED} ${RECORDED_OTHERWISE}`.trim().split(/\s+/).toSorted(),
      'Declare "audit" or "reads" for a new operation, or list it at the top of this file.',
    );
  });

  it('has one entry for a call of each route that declares it, even if the call is rejected', async () => {
    const send = await tokenOf('sweep', 'viewer');
    const expected: string[] = [];
    for (const [route, config] of routes) {
      const audit = declaredAudit(config);
      if (typeof audit !== 'object') continue;
      await send(route.replace(':name', 'feed'), {});
      expected.push(`${audit.kind} ${route}`);
    }
    const events = await eventsOf('token:sweep');
    assert.ok(expected.length > 25);
    assert.deepEqual(
      events.map(({ kind, details }) => `${kind} ${details['action']}`),
      expected,
    );
  });

  it('names the space or function of changes and reads, and finds them by key', async () => {
    const send = await tokenOf('ed', 'editor');
    const space = 'wallet';
    const byId = [['=', 'id', KEY]];
    await send('POST /functions/bank/mint', { id: KEY });
    await until(async () => (await eventsOf('token:ed')).length === 1);
    await send('POST /functions/bank/balance', { id: KEY });
    await send('POST /admin/call/bank.balance', { input: JSON.stringify({ id: KEY }) });
    await send('POST /crud/update', { space, key: KEY, operations: [['+', 'coins', 5]] });
    await send('POST /crud/insert_object', { space, object: { id: KEY, coins: 1 } });
    await send('POST /crud/select', { space, conditions: byId });
    await send('POST /admin/spaces/rows', { space, conditions: byId });
    await send('POST /admin/rows/select', encode([space, byId]));
    await send('POST /admin/keys/export', { key: KEY });
    const ofKey = [
      'admin.action POST /functions/bank/mint',
      'admin.read POST /functions/bank/balance',
      'admin.read POST /admin/call/bank.balance',
      'admin.action POST /crud/update on wallet',
      'admin.action POST /crud/insert_object on wallet failed: DUPLICATE_KEY',
      'admin.read POST /crud/select on wallet',
      'admin.read POST /admin/spaces/rows on wallet',
      'admin.read POST /admin/rows/select on wallet',
      'admin.read POST /admin/keys/export',
    ];
    await send('POST /crud/get', { space, key: 'another' });
    await send('POST /crud/insert_object_many', { space, objects: [{ id: KEY, coins: 1 }] });
    await send('POST /admin/rows/replace_many', encode([space, [[null, 'eve', 1]]]));
    await send('POST /admin/rows/insert_many', encode(['none', [[null, 'eve', 1]]]));
    await send('POST /admin/api', { query: '{ richest }' });
    assert.deepEqual(await linesOf('token:ed'), [
      ...ofKey,
      'admin.read POST /crud/get on wallet',
      'admin.action POST /crud/insert_object_many on wallet had failed rows',
      'admin.action POST /admin/rows/replace_many on wallet',
      'admin.action POST /admin/rows/insert_many on none failed: SCHEMA_MISSING',
      'admin.read query richest',
    ]);
    const found = await admin.findKeyEvents({ key: KEY, actor: 'token:ed' });
    assert.deepEqual(
      found.events.map(({ kind, message }) => `${kind} ${message}`),
      ofKey.toReversed(),
    );
    assert.equal(found.unhashedCalls, 4);
    assert.equal(found.isQuotaFull, false);
    assert.deepEqual(found.events.at(-1)?.details, {
      ...{ action: 'POST /functions/bank/mint', outcome: 'ok', operation: 'function', via: 'rest' },
      ...{ function: 'bank.mint', count: 1, keyHash: found.keyHash },
    });
  });

  it('files a query as a read and a mutation as a change, also if they are rejected', async () => {
    const { token } = await admin.createToken({ name: 'none', role: 'editor', grants: {} });
    for (const send of [await tokenOf('typo', 'editor'), sender(`Bearer ${token}`)])
      for (const name of ['balance', 'mint'])
        await send(`POST /admin/call/bank.${name}`, { input: '{' });
    for (const [actor, code] of Object.entries({ typo: 'REQUEST_INVALID', none: 'FORBIDDEN' }))
      assert.deepEqual(await linesOf(`token:${actor}`), [
        `admin.read POST /admin/call/bank.balance failed: ${code}`,
        `admin.action POST /admin/call/bank.mint failed: ${code}`,
      ]);
  });

  it('filters by space, function, instance and text, also in pages and streams', async () => {
    const send = await tokenOf('fay', 'editor');
    const { uuid, alias } = (await admin.getTopology()).servers[0]!;
    await send('POST /crud/len', { space: 'wallet' });
    await send('POST /admin/call/bank.steal', { input: '7' });
    await send(`PATCH /admin/topology/instances/${uuid}`, { zone: 'Far-North' });
    await send('POST /admin/rows/len', encode(['wallet']));
    const actor = 'token:fay';
    const found = async (query: Parameters<AdminClient['listEvents']>[0]): Promise<unknown[]> =>
      (await admin.listEvents({ kind: 'admin', actor, ...query })).events.map(
        ({ details, target }) => target ?? details['operation'],
      );
    assert.deepEqual(await found({ space: 'wallet' }), ['crudLen', 'crud.len']);
    assert.deepEqual(await found({ function: 'bank/steal' }), ['runFunction']);
    assert.deepEqual(await found({ search: `far-n ${alias}` }), [`zone: Far-North, ${alias}`]);
    assert.equal((await found({ instance: uuid! })).length, 4);
    assert.deepEqual(await found({ instance: 'another' }), []);
    const { next } = await admin.listEvents({ actor, space: 'wallet', limit: 1 });
    assert.deepEqual(await found({ space: 'wallet', before: next! }), ['crud.len']);

    const { token } = await admin.createToken({ name: 'tail' });
    const { body } = await fetch(`${one.url}/admin/events/stream?kind=admin&search=far-&limit=9`, {
      headers: { authorization: `Bearer ${token}` },
    });
    const parts = body!.pipeThrough(new TextDecoderStream());
    await send('POST /crud/len', { space: 'wallet' });
    await send(`PATCH /admin/topology/instances/${uuid}`, { zone: 'Far-South' });
    let text = '';
    for await (const part of parts) if ((text += part).includes('"target":"zone: Far-South')) break;
    assert.equal(text.match(/^data: /gm)?.length, 2, text);
  });

  it('lets a caller with grants search only what they see', async () => {
    const limited = admin.as({ name: 'sue', role: 'viewer', via: 'token', grants: new Grants({}) });
    const query = { kind: 'admin', actor: 'token:fay' };
    assert.deepEqual((await limited.listEvents({ ...query, search: 'Far-North' })).events, []);
    const { events } = await limited.listEvents({ ...query, search: 'PATCH' });
    assert.deepEqual(
      events.map(({ target }) => target),
      [undefined, undefined],
    );
  });

  it('has one entry for a polled read, and another for each other page', async () => {
    const send = await tokenOf('poll', 'viewer');
    const polled = ['/admin/top/busiest', '/admin/top/busiest?limit=99', '/own/1', '/own/2'];
    for (let round = 0; round < 3; round++) for (const route of polled) await send(`GET ${route}`);
    assert.deepEqual(
      (await eventsOf('token:poll')).map(({ details }) => details['action']),
      ['GET /admin/top/busiest', 'GET /admin/top/busiest', 'GET /own/:id', 'GET /own/:id'],
    );
  });

  it('shows a caller with grants no hash, and lets them search for none', async () => {
    const limited = admin.as({ name: 'sue', role: 'viewer', via: 'token', grants: new Grants({}) });
    await assert.rejects(limited.findKeyEvents({ key: KEY }), { code: 'FORBIDDEN' });
    assert.doesNotMatch(JSON.stringify(await limited.listEvents({ limit: 1000 })), /keyHash/);
  });

  it('records database users, and nobody without credentials', async () => {
    const user = { name: 'billing', password: 'a long password' };
    await admin.addDatabaseUser({ ...user, grants: { read: ['wallet'] } });
    const send = sender(`Basic ${btoa(`${user.name}:${user.password}`)}`);
    await send('POST /crud/get', { space: 'wallet', key: KEY });
    await send('POST /crud/delete', { space: 'wallet', key: KEY });
    assert.deepEqual(await linesOf('billing'), [
      'admin.read POST /crud/get on wallet',
      'admin.action POST /crud/delete on wallet failed: FORBIDDEN',
    ]);
    assert.equal((await sender('')('POST /crud/get', {})).status, 401);
    assert.deepEqual(await linesOf('anonymous'), []);
  });

  it("records a role's routes by their pattern, even if the caller disconnects", async () => {
    const send = await tokenOf('own', 'editor');
    await send(`GET /own/${KEY}`);
    await send(`DELETE /own/${KEY}`);
    await assert.rejects(send('POST /own/slow', {}, leave.signal));
    await until(async () => (await eventsOf('token:own')).length === 3);
    assert.deepEqual(await linesOf('token:own'), [
      'admin.read GET /own/:id',
      'admin.action DELETE /own/:id',
      'admin.action POST /own/slow failed: OUTCOME_UNKNOWN',
    ]);
  });

  it('counts repeats exactly through a restart, and keeps them out of the file of other events', async () => {
    const send = await tokenOf('busy', 'editor');
    for (let at = 0; at < 50; at++) await send('POST /functions/bank/mint', { id: `c${at}` });
    await one.stop();
    const file = path.join(one.workdir, 'events.jsonl');
    assert.doesNotMatch(readFileSync(file, 'utf8'), /admin\.read|"count"/);
    const details = { operation: 'restoreKey', key: KEY };
    const old = { id: 'old', time: '2026-01-01T00:00:00.000Z', kind: 'admin.action', details };
    const rest = { level: 'info', actor: 'old', instance: '', message: '' };
    appendFileSync(file, `${JSON.stringify({ ...old, ...rest })}\n`);
    await one.run();
    await one.comesTo('RolesConfigured');
    const events = await eventsOf('token:busy');
    assert.ok(events.length < 45);
    assert.equal(
      events.reduce((sum, { details: { count } }) => sum + Number(count), 0),
      50,
    );
    assert.deepEqual((await eventsOf('old'))[0]?.details, { operation: 'restoreKey' });
  });

  it('puts no key into an event, a file of events or a log line', async () => {
    const send = await tokenOf('root', 'admin');
    const { warnings: _warnings, ...saved } = await admin.exportKey({ key: KEY });
    await admin.restoreKey({ ...saved, expected: saved.copy.checksum });
    await send('POST /admin/keys/export-archived', { key: KEY, time: saved.time });
    assert.match((await send('POST /functions/bank/steal', { id: KEY })).text, /ada@.*bob@x/);
    assert.equal((await send(`PUT /own/${KEY}?also=${KEY}`)).status, 500);
    const listed = await admin.listEvents({ limit: 1000 });
    await one.stop();
    const files = ['events.jsonl', 'calls.jsonl'].map((name) =>
      readFileSync(path.join(one.workdir, name), 'utf8'),
    );
    const all = JSON.stringify([listed, files, logged]);
    for (const wanted of [/restoreKey/, /exportArchivedKey/, /called for the sharding key …/])
      assert.match(all, wanted);
    assert.doesNotMatch(all, /ada@|bob@x/);
  });
});
