import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { decode } from '../../../../net/core/msgpack/decode.ts';
import { encode } from '../../../../net/core/msgpack/encode.ts';
import { DateTime } from '../../../../net/core/values/datetime.ts';
import { decimal } from '../../../../net/core/values/decimal.ts';
import { BUCKET_SPACE, bucketFormat, bucketIndexes } from '../../buckets/bucket-row.ts';
import { sameTotal, type TotalOptions, totalOptions } from '../../spaces/total-definition.ts';
import { engineStats } from '../engine-stats.ts';
import { MemoryEngine } from '../memory-engine.ts';
import type { MemoryTransaction } from '../memory-transaction.ts';
import type { Total } from './total.ts';
import { findTotalDifferences } from './total-differences.ts';

const at = (text: string) => DateTime.parse(text) as DateTime;
const monthly = {
  name: 'monthly',
  by: ['customer', { field: 'at', per: 'month' }],
  sum: ['quantity', 'amount'],
  indexes: [{ name: 'top', parts: ['at', 'amount'] }],
} as const;
const format = [
  { name: 'id', type: 'unsigned' },
  { name: 'bucket_id', type: 'unsigned' },
  { name: 'customer', type: 'string' },
  { name: 'at', type: 'datetime', isNullable: true },
  { name: 'quantity', type: 'unsigned', isNullable: true },
  { name: 'amount', type: 'decimal', isNullable: true },
] as const;
const [JANUARY, FEBRUARY] = [at('2027-01-01'), at('2027-02-01')];

function write<T>(engine: MemoryEngine, work: (tx: MemoryTransaction) => T): T {
  const tx = engine.begin();
  try {
    const result = work(tx);
    tx.commit();
    return result;
  } catch (error) {
    tx.rollback();
    throw error;
  }
}

function withEvents(memoryBytes?: number): MemoryEngine {
  const engine = new MemoryEngine({ memoryBytes });
  write(engine, (tx) => {
    tx.createSpace('events', { format });
    tx.createIndex('events', { name: 'primary', parts: ['id'] });
    tx.createIndex('events', { name: 'bucket_id', parts: ['bucket_id'], unique: false });
    tx.createTotal('events', monthly);
  });
  return engine;
}

test('a transaction reads its own writes in a total, and a group without rows disappears', () => {
  const engine = withEvents();
  write(engine, (tx) => {
    tx.insert('events', [1, 7, 'ann', at('2027-01-09T10:00:00Z'), 2, decimal('1.50')]);
    tx.insert('events', [2, 7, 'ann', at('2027-02-01T00:30:00+01:00'), 3, decimal('10.40')]);
    tx.insert('events', [3, 7, 'ann', FEBRUARY, null, decimal('-0.1')]);
    tx.insert('events', [4, 7, 'ann']);
    assert.deepEqual(tx.select('events.monthly', ['ann']), [
      ['ann', null, 1, 0, decimal('0'), 7],
      ['ann', JANUARY, 2, 5, decimal('11.90'), 7],
      ['ann', FEBRUARY, 1, 0, decimal('-0.1'), 7],
    ]);
    tx.delete('events', [3]);
    tx.update('events', [1], [['+', 'quantity', 10]]);
    assert.equal(tx.get('events.monthly', ['ann', FEBRUARY]), undefined);
    assert.deepEqual(tx.max('events.monthly', [], 'top'), [
      'ann',
      JANUARY,
      2,
      15,
      decimal('11.90'),
      7,
    ]);
    assert.equal(tx.count('events.monthly'), 2);
    assert.deepEqual(
      tx.spaces().map(({ name }) => name),
      ['events'],
    );
    assert.deepEqual(tx.space('events.monthly')?.totalOf?.space, 'events');
  });
  assert.deepEqual(findTotalDifferences(engine), []);
  const follower = new MemoryEngine();
  follower.apply(engine.rows.take().payload);
  assert.equal(
    write(follower, (tx) => tx.count('events.monthly')),
    2,
  );
  assert.deepEqual(findTotalDifferences(follower), []);
});

test('sums are wider than their fields, and are exact again once the large rows have gone', () => {
  write(withEvents(), (tx) => {
    const sums = () => tx.get('events.monthly', ['ann', null])?.slice(3, 5);
    const add = (id: number, quantity: number | bigint, amount: string) =>
      tx.insert('events', [id, 7, 'ann', null, quantity, decimal(amount)]);
    add(1, 1, '0.25');
    add(2, 2n ** 53n, '9e37');
    assert.deepEqual(sums(), [2n ** 53n + 1n, decimal(`9${'0'.repeat(37)}`)]);
    add(3, 2n ** 64n - 1n, '9e37');
    assert.deepEqual(sums(), [decimal(String(2n ** 64n + 2n ** 53n)), 1.8e38]);
    tx.delete('events', [2]);
    tx.delete('events', [3]);
    assert.deepEqual(sums(), [1, decimal('0.25')]);
  });
});

test('rows of one key in two buckets form two groups, and each is hidden with its bucket', () => {
  write(withEvents(), (tx) => {
    tx.insert('events', [1, 7, 'ann', null, 1]);
    tx.insert('events', [2, 8, 'ann', null, 2]);
    const quantities = (options = {}) =>
      tx.select('events.monthly', ['ann', null], options).map((group) => group[3]);
    const found = () => tx.get('events.monthly', ['ann', null])?.[3];
    assert.deepEqual(quantities(), [1, 2]);
    assert.deepEqual(quantities({ after: tx.min('events.monthly') }), [2]);
    tx.seen = 8;
    assert.equal(found(), 2);
    tx.seen = 0;
    tx.createSpace(BUCKET_SPACE, { format: bucketFormat });
    for (const index of bucketIndexes) tx.createIndex(BUCKET_SPACE, index);
    tx.insert(BUCKET_SPACE, [7, 'sent', 2]);
    assert.deepEqual([quantities(), found(), tx.count('events.monthly')], [[2], 2, 1]);
    tx.insert(BUCKET_SPACE, [8, 'receiving', 2]);
    assert.deepEqual([quantities(), found(), tx.count('events.monthly')], [[], undefined, 0]);
  });
});

test('reading a total counts as reading its source, which acknowledgements and live queries follow', () => {
  write(withEvents(), (tx) => {
    tx.select('events.monthly', []);
    assert.deepEqual(tx.touchedNames, ['events']);
  });
});

test('a total follows the name and the wider types of its source', () => {
  const engine = withEvents();
  write(engine, (tx) => {
    tx.insert('events', [1, 7, 'ann', null, 1]);
    tx.renameSpace('events', 'usage');
    tx.alterSpace(
      'usage',
      format.map((field) =>
        field.name === 'quantity'
          ? { ...field, type: 'integer' }
          : field.name === 'customer'
            ? { ...field, isNullable: true }
            : field,
      ),
    );
    tx.insert('usage', [2, 7, null, null, -4]);
    assert.equal(tx.get('usage.monthly', [null, null])?.[3], -4);
    assert.equal(tx.space('events.monthly'), undefined);
    const source = tx.space('usage')!;
    assert.ok(
      sameTotal(
        tx.createTotal('usage', { ...totalOptions(source, source.totals![0]!), ifNotExists: true }),
        source.totals![0]!,
      ),
    );
  });
  assert.deepEqual(findTotalDifferences(engine), []);
});

test('what would break a total is rejected', () => {
  const engine = withEvents();
  const rejects = (work: (tx: MemoryTransaction) => unknown, error: object) =>
    assert.throws(() => write(engine, work), error);
  const changes: readonly ((tx: MemoryTransaction, name: string) => unknown)[] = [
    (tx, name) => tx.insert(name, []),
    (tx, name) => tx.replace(name, []),
    (tx, name) => tx.upsert(name, [], []),
    (tx, name) => tx.update(name, ['nobody', null], []),
    (tx, name) => tx.delete(name, ['nobody', null]),
    (tx, name) => tx.truncate(name),
    (tx, name) => tx.dropSpace(name),
    (tx, name) => tx.renameSpace(name, 'other'),
    (tx, name) => tx.alterSpace(name, []),
    (tx, name) => tx.createIndex(name, { name: 'more', parts: ['count'] }),
    (tx, name) => tx.dropIndex(name, 'top'),
    (tx, name) => tx.createTotal(name, { name: 'more', by: ['count'] }),
  ];
  for (const change of changes)
    rejects((tx) => change(tx, 'events.monthly'), { code: 'NOT_SUPPORTED', message: /is a total/ });
  rejects((tx) => tx.createSpace('events.monthly', { format }), { code: 'SCHEMA_CONFLICT' });
  rejects((tx) => tx.createTotal('events', { name: 'monthly', by: ['id'], ifNotExists: true }), {
    code: 'SCHEMA_CONFLICT',
  });
  rejects((tx) => tx.dropIndex('events', 'bucket_id'), { message: /drop that total first/ });
  const widened = format.map((field) =>
    field.name === 'amount' ? ({ ...field, type: 'number' } as const) : field,
  );
  rejects((tx) => tx.alterSpace('events', widened), {
    field: 'events.format[5]',
    message: /"amount".*"monthly"/,
  });

  write(engine, (tx) =>
    tx.alterSpace('events', [
      ...format,
      { name: 'ratio', type: 'number', isNullable: true },
      { name: 'tags', type: 'array', isNullable: true },
    ]),
  );
  const misfits: readonly (readonly [Partial<TotalOptions>, string, RegExp])[] = [
    [{ by: [] }, '.by', /at least one/],
    [{ by: ['customer', 'colour'] }, '.by[1]', /no field "colour"/],
    [{ by: ['tags'] }, '.by[0]', /"tags" is of type array/],
    [{ by: [{ field: 'customer', per: 'day' }] }, '.by[0]', /datetime or milliseconds/],
    [{ by: [{ field: 'at', per: 'week' as 'day' }] }, '.by[0].per', /not "week"/],
    [{ by: [{ field: 'at', per: 'day', zone: 'Mars/Olympus' }] }, '.by[0].zone', /not a time zone/],
    [{ sum: ['ratio'] }, '.sum[0]', /"ratio".*drift/],
    [{ sum: ['quantity', 'quantity'] }, '', /two fields named "quantity"/],
    [{ indexes: [{ name: 'primary', parts: ['count'] }] }, '.indexes', /already has an index/],
    [{ indexes: [{ name: 'top', parts: ['count'], unique: true }] }, '.indexes.top', /not unique/],
  ];
  for (const [options, path, message] of misfits)
    rejects((tx) => tx.createTotal('events', { name: 't', by: ['customer'], ...options }), {
      field: `events.totals.t${path}`,
      message,
    });
});

test('full memory rejects new groups and totals on a leader, but no delete, rollback, follower or recovery', () => {
  const memoryBytes = 2 * 1024 * 1024;
  const engine = withEvents(memoryBytes);
  // The rows all keep their size when they get a customer of their own, so only the total grows.
  const customer = (id: number) => String(id).padStart(200, '0');
  write(engine, (tx) => {
    for (let id = 0; id < 3500; id++) tx.insert('events', [id, 7, customer(0)]);
  });
  let split = 0;
  assert.throws(
    () => {
      for (; ; split++) write(engine, (tx) => tx.replace('events', [split, 7, customer(split)]));
    },
    { code: 'MEMORY_FULL' },
  );
  assert.ok(split > 1000 && split < 3500, `${split} groups fit`);
  assert.throws(
    () => write(engine, (tx) => tx.createTotal('events', { name: 'more', by: ['customer'] })),
    { code: 'MEMORY_FULL' },
  );
  const undone = engine.begin();
  for (let id = 0; id < 3500; id++) undone.delete('events', [id]);
  undone.rollback();
  const { payload } = engine.rows.take();
  const [follower, recovered] = [1, 2].map(
    () => new MemoryEngine({ memoryBytes: memoryBytes / 2 }),
  ) as [MemoryEngine, MemoryEngine];
  follower.apply(payload);
  recovered.beginLoad();
  recovered.apply(payload);
  recovered.endLoad();
  assert.deepEqual([engine, follower, recovered].flatMap(findTotalDifferences), []);
  assert.deepEqual(
    engineStats(engine).spaces.map(({ name, rows }) => [name, rows]),
    [
      ['events', 3500],
      ['events.monthly', split],
    ],
  );

  write(engine, (tx) => {
    for (let id = 0; id < 3500; id++) if (id % 10 !== 0) tx.delete('events', [id]);
  });
  while (engine.collectGarbage());
  assert.ok(engine.memory.arena.usedBytes <= memoryBytes / 4, 'the groups were compacted too');
  assert.deepEqual(findTotalDifferences(engine), []);
});

test('the checker finds a total that differs from its rows', () => {
  const engine = withEvents();
  write(engine, (tx) => tx.insert('events', [1, 7, 'ann', null, 1]));
  const { totals } = engine.catalog.byName('events');
  for (const customer of ['ann', 'bob'])
    (totals?.find('monthly') as Total | undefined)?.add(encode([2, 7, customer, null, 1]), 0);
  assert.deepEqual(findTotalDifferences(engine), [
    'events.monthly: group ["ann",null,"7"] is 2, 2, 0, 7, but should be 1, 1, 0',
    'events.monthly: group ["bob",null,"7"] is 1, 1, 0, 7, but should be absent',
  ]);
});

test('the recorded rows of the WAL and of a snapshot are still written and read in the same way', () => {
  const engine = withEvents();
  write(engine, (tx) => {
    tx.insert('events', [1, 7, 'ann', at('2027-01-09T23:30:00Z'), 2, decimal('1.50')]);
    tx.createTotal('events', {
      name: 'daily',
      by: ['customer', { field: 'at', per: 'day', zone: 'Europe/Berlin' }],
      sum: ['amount'],
      indexes: [
        {
          name: 'named',
          parts: [
            { field: 'customer', collation: 'unicode_ci' },
            { field: 'at', excludeNull: true },
          ],
        },
      ],
    });
    tx.dropTotal('events', 'monthly');
  });
  const written = encode([
    engine.rows.take().payload.slice(),
    engine.scan(undefined, 10_000).payload.slice(),
  ]);
  const recorded = new Uint8Array(
    readFileSync(`${import.meta.dirname}/testdata/total-rows.msgpack`),
  );
  assert.deepEqual(new Uint8Array(written), recorded);
  for (const payload of decode(recorded) as Uint8Array[]) {
    const opened = new MemoryEngine();
    opened.beginLoad();
    opened.apply(payload);
    opened.endLoad();
    assert.equal(opened.catalog.find('events.monthly'), undefined);
    assert.deepEqual(
      write(opened, (tx) => tx.select('events.daily', ['ANN'], { index: 'named' })),
      [['ann', at('2027-01-09T23:00:00Z'), 1, decimal('1.50'), 7]],
    );
  }
});
