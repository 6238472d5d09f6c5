/** Reads the formats for Flink and Kafka Connect from a real instance. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { defineRole } from '../../roles/api/define-role.ts';
import { stream } from '../../roles/api/define-stream.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { type StartedInstance, startInstance } from '../../testing/start-instance.ts';

const counterSpace = (name: string) =>
  defineSpace({
    name,
    fields: { owner: 'string', id: 'unsigned', count: 'unsigned' },
    primaryKey: ['owner', 'id'],
    shardingKey: ['owner'],
  });
const counters = ['first', 'second'].map(counterSpace);
const cleared = counterSpace('cleared');
const prices = defineSpace({
  name: 'price',
  fields: { id: 'unsigned', amount: 'decimal', since: 'datetime', tags: 'array' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const role = defineRole({
  name: 'shop',
  dependencies: ['crud-storage', 'crud-router'],
  spaces: [...counters, cleared, prices],
  streams: [
    stream({ name: 'counters', spaces: counters }),
    stream({ name: 'cleared', spaces: [cleared] }),
    stream({ name: 'flink', spaces: [prices] }),
    stream({ name: 'connect', spaces: [prices] }),
  ],
});

interface Counter {
  readonly owner: string;
  readonly id: number;
  readonly count: number;
}

interface Reply {
  readonly events: readonly {
    readonly op: string;
    readonly before: Counter | null;
    readonly after: Counter | null;
    readonly source: { readonly table: string };
  }[];
  readonly handle: string | null;
}

describe("Debezium's formats for other programs", () => {
  let one: StartedInstance;
  before(async () => {
    one = await startInstance({ roles: [role] });
  });
  after(() => one.stop());

  async function post(path: string, body: object): Promise<Reply> {
    const { status, body: reply } = await one.request('POST', path, body);
    assert.equal(status, 200, JSON.stringify(reply));
    return reply as Reply;
  }
  const format = 'debezium-json';
  const read = (name: string, options = {}) =>
    post(`/streams/${name}/read`, { format, ...options });
  const replace = (space: string, object: object) =>
    post('/crud/replace_object', { space, object });

  it('insert each row once, although rows change before and during the first copy', async () => {
    const random = new SeededRandom(7);
    const draw = (limit: number): number => Math.floor(random.fraction() * limit);
    const [stored, sink] = [new Map<string, Counter>(), new Map<string, Counter>()];
    const keyOf = (space: string, { owner, id }: Counter): string => `${space} ${owner} ${id}`;
    let count = 0;
    const change = async (): Promise<void> => {
      const space = draw(2) === 0 ? 'first' : 'second';
      const row = { owner: `owner${draw(2)}`, id: draw(25), count: count++ };
      if (draw(4) > 0) {
        await replace(space, row);
        stored.set(keyOf(space, row), row);
      } else {
        await post('/crud/delete', { space, key: [row.owner, row.id] });
        stored.delete(keyOf(space, row));
      }
    };
    while (count < 100) await change();
    const ops = new Set<string>();
    for (;;) {
      const { events, handle } = await read('counters', { batchSize: 6 });
      if (handle === null) break;
      for (let more = count < 200 ? 4 : 0; more > 0; more--) await change();
      const isReleased = draw(5) === 0;
      await post(`/streams/counters/${isReleased ? 'release' : 'acknowledge'}`, { handle });
      for (const { op, before: old, after: row, source } of isReleased ? [] : events) {
        const key = keyOf(source.table, (row ?? old) as Counter);
        assert.deepEqual(old, sink.get(key) ?? null, `${op} ${key}`);
        if (row === null) sink.delete(key);
        else sink.set(key, row);
        ops.add(op);
      }
    }
    assert.deepEqual(sink, stored);
    assert.deepEqual(ops, new Set(['r', 'c', 'u', 'd']));
  });

  it('stop at a later clear, unless the consumer skips it', async () => {
    await replace('cleared', { owner: 'ada', id: 1, count: 1 });
    await post('/streams/cleared/acknowledge', { handle: (await read('cleared')).handle });
    await post('/crud/truncate', { space: 'cleared' });
    await replace('cleared', { owner: 'ada', id: 2, count: 1 });
    const { body } = await one.request('POST', '/streams/cleared/read', { format });
    assert.match(JSON.stringify(body), /STATE_FORBIDS.*tonearm stream drop cleared/);
    const { events } = await read('cleared', { onClear: 'skip' });
    assert.deepEqual(
      events.map(({ op, after: row }) => [op, row?.id]),
      [['c', 2]],
    );
    assert.equal((await one.request('DELETE', '/admin/streams/cleared')).status, 200);
    assert.deepEqual(
      (await read('cleared')).events.map(({ op }) => op),
      ['r'],
    );
  });

  it('write values as their readers expect them', async () => {
    const row = { id: 7, amount: '-1.29', since: '2026-01-01T10:00:00.5+03:00', tags: ['tea', 1] };
    await replace('price', row);
    assert.partialDeepStrictEqual((await read('flink')).events, [
      { op: 'r', after: { ...row, since: '2026-01-01 07:00:00.5Z' } },
    ]);
    const amount = { scale: 2, value: '/38=' };
    const converted = { id: 7, amount, since: '2026-01-01T07:00:00.5Z', tags: '["tea",1]' };
    assert.partialDeepStrictEqual((await read('connect', { format: 'debezium-connect' })).events, [
      {
        key: { schema: { fields: [{ field: 'id', optional: false }] }, payload: { id: 7 } },
        value: {
          schema: { name: 'connect.price.Envelope' },
          payload: { op: 'r', after: converted },
        },
      },
    ]);
  });
});
