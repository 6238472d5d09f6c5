/** Consumes and watches streams from outside a real instance, through the client and over HTTP. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { Client } from '../../client/client.ts';
import { connect } from '../../client/connect.ts';
import { decimal } from '../../net/core/values/decimal.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import { stream } from '../../roles/api/define-stream.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import { type StartedInstance, startInstance } from '../../testing/start-instance.ts';

const spaceOf = (name: string) =>
  defineSpace({
    name,
    fields: { id: 'string', price: 'decimal' },
    primaryKey: ['id'],
    shardingKey: ['id'],
  });
const names = ['client', 'loop', 'http', 'granted', 'watched', 'revoked'] as const;
const streams = names.map((name) => stream({ name, spaces: [spaceOf(name)], from: 'now' }));
const role = defineRole({
  name: 'shop',
  dependencies: ['crud-storage', 'crud-router'],
  spaces: [...names, 'copied'].map(spaceOf),
  streams: [...streams, stream({ name: 'copied', spaces: [spaceOf('copied')] })],
});
type Space = ReturnType<typeof spaceOf>;
const WAIT = { waitMs: 30_000 };

interface Reply {
  readonly events: readonly Record<string, unknown>[];
  readonly handle: string | null;
}

describe('a consumer outside the cluster', () => {
  let one: StartedInstance;
  let client: Client;
  before(async () => {
    one = await startInstance({ roles: [role] });
    client = await connect({ ...one, timeoutMs: 30_000 });
  });
  after(async () => {
    await client.close();
    await one.stop();
  });

  const put = (space: string, id: string, price = '1.50') =>
    client.space(spaceOf(space)).replace({ id, price: decimal(price) });
  async function post(path: string, body: object): Promise<Reply> {
    const { status, body: reply } = await one.request('POST', `/streams/${path}`, body);
    assert.equal(status, 200, JSON.stringify(reply));
    return reply as Reply;
  }

  it('gets exact values, again after a release, and not after an acknowledgement', async () => {
    const changes = client.stream<Space>('client');
    const waiting = changes.read(WAIT);
    await put('client', 'tea');
    const first = await waiting;
    assert.equal(String(first?.events[0]?.after?.price), '1.50');
    assert.equal(await changes.read(), undefined);
    await first?.release();
    const second = await changes.read(WAIT);
    assert.deepEqual(second?.events, first?.events);
    await second?.acknowledge();
    await second?.release();
    assert.equal(await changes.read(), undefined);
  });

  it('loses no event when its handler throws, and stops at a signal', async () => {
    const changes = client.stream<Space>('loop');
    await put('loop', 'tea');
    await assert.rejects(
      changes.consume(() => Promise.reject(new Error('The sink is down.'))),
      /The sink is down/,
    );
    const stop = new AbortController();
    const keys: unknown[] = [];
    const handler = (events: readonly { key: unknown }[]): void => {
      keys.push(...events.map(({ key }) => key));
      stop.abort();
    };
    await changes.consume(handler, { signal: stop.signal });
    assert.deepEqual(keys, [['tea']]);
    assert.equal(await changes.read(), undefined);
  });

  it('is told about an unknown stream, an invalid option and a foreign handle', async () => {
    await assert.rejects(
      client.stream('clint').consume(() => undefined),
      { code: 'NOT_FOUND', message: /client/ },
    );
    await assert.rejects(client.stream('client').read({ batchSize: 0 }), { field: 'batchSize' });
    await put('client', 'mug');
    const { handle } = await post('client/read', WAIT);
    for (const given of [handle, 'text']) {
      const reply = await one.request('POST', '/streams/http/acknowledge', { handle: given });
      assert.partialDeepStrictEqual(reply, { status: 400, body: { field: 'handle' } });
    }
  });

  it("gets Debezium's envelope over HTTP", async () => {
    await put('http', 'tea');
    await put('http', 'tea', '2.00');
    await client.space(spaceOf('http')).delete('tea');
    const { events, handle } = await post('http/read', { ...WAIT, format: 'debezium' });
    const [old, changed] = ['1.50', '2.00'].map((price) => ({ id: 'tea', price }));
    const source = { connector: 'tonearm', name: 'http', table: 'http', snapshot: 'false' };
    assert.partialDeepStrictEqual(events, [
      { op: 'c', before: null, after: old, source: { ...source, number: 1 } },
      { op: 'u', before: old, after: changed, source: { ...source, number: 2 } },
      { op: 'd', before: changed, after: null, source: { ...source, number: 3 } },
    ]);
    await post('http/acknowledge', { handle });
    assert.deepEqual(await post('http/read', {}), { events: [], handle: null });
  });

  it('gets the start of a copy as a Debezium message, and never as a truncate', async () => {
    await put('copied', 'tea');
    const { events } = await post('copied/read', { ...WAIT, format: 'debezium' });
    assert.deepEqual(new Set(events.map(({ op }) => op)), new Set(['c', 'm', 'r']));
    const { message, source } = events.find(({ op }) => op === 'm') as {
      message: { content: string };
      source: { bucket: number };
    };
    assert.deepEqual(JSON.parse(atob(message.content)), { table: 'copied', bucket: source.bucket });
  });

  it('needs the grant for its stream, which no wider grant implies', async () => {
    const widest = { name: 'widest', password: 'secret', grants: { execute: ['tonearm.*'] } };
    assert.equal((await one.request('POST', '/admin/database-users', widest)).status, 400);
    const users = { wide: ['*', 'tonearm.jobs.*'], sink: ['tonearm.stream.granted'] };
    for (const [name, execute] of Object.entries(users)) {
      const user = { name, password: 'secret', grants: { read: ['*'], execute } };
      assert.equal((await one.request('POST', '/admin/database-users', user)).status, 201);
    }
    const statusOf = async (user: string, path: string): Promise<number> => {
      const headers = { authorization: `Basic ${btoa(`${user}:secret`)}` };
      const response = await fetch(`${one.url}/streams/${path}`, { method: 'POST', headers });
      await response.arrayBuffer();
      return response.status;
    };
    assert.equal(await statusOf('sink', 'granted/read'), 200);
    for (const action of ['read', 'acknowledge', 'release', 'watch']) {
      assert.equal(await statusOf('wide', `granted/${action}`), 403);
      assert.equal(await statusOf('sink', `http/${action}`), 403);
    }
    await put('granted', 'tea');
    await using wide = await connect({ ...one, user: 'wide', password: 'secret' });
    await using sink = await connect({ ...one, user: 'sink', password: 'secret' });
    const denied = { code: 'UNAUTHORIZED', message: /'tonearm\.stream\.\w+' is denied/ };
    await assert.rejects(wide.stream('granted').read(), denied);
    await assert.rejects(sink.stream('http').read(), denied);
    await assert.rejects(wide.call('crud.select', ['_stream_log:granted']), /Read access/);
    const batch = await sink.stream('granted').read(WAIT);
    assert.equal(batch?.events.length, 1);
    await batch.acknowledge();
  });

  it('gets no events from a read that was waiting when its grant was revoked', async () => {
    const user = { name: 'former', password: 'secret', grants: { execute: ['tonearm.stream.*'] } };
    assert.equal((await one.request('POST', '/admin/database-users', user)).status, 201);
    await using former = await connect({ ...one, user: user.name, password: user.password });
    const overHttp = fetch(`${one.url}/streams/revoked/read`, {
      method: 'POST',
      headers: {
        authorization: `Basic ${btoa('former:secret')}`,
        'content-type': 'application/json',
      },
      body: JSON.stringify(WAIT),
    });
    const ended = assert.rejects(former.stream('revoked').read(WAIT), { code: 'UNAUTHORIZED' });
    await former.stream('revoked').read();
    assert.ok((await one.request('DELETE', '/admin/database-users/former')).status < 300);
    await put('revoked', 'tea');
    await ended;
    const response = await overHttp;
    assert.ok([401, 403].includes(response.status), await response.text());
    assert.equal((await client.stream('revoked').read(WAIT))?.events.length, 1);
  });

  it('keeps its events while a watcher sees each of them once', async () => {
    const watch = async (): Promise<unknown[]> =>
      (await post('watched/watch', { watcher: 'w' })).events.map(({ number }) => number);
    await put('watched', 'tea');
    assert.deepEqual([await watch(), await watch()], [[1], []]);
    await put('watched', 'tea');
    const batch = await client.stream('watched').read(WAIT);
    assert.equal(batch?.events.length, 2);
    await batch.acknowledge();
    await put('watched', 'tea');
    assert.deepEqual([await watch(), await watch()], [[2, 3], []]);
  });
});
