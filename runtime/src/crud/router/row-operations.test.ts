import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { systemClock } from '../../foundation/clock.ts';
import type { SpaceDefinition } from '../../roles/api/role-context.ts';
import { createSpace } from '../../sharding/spaces/space-access.ts';
import { tuplesOf } from '../../test-doubles/storages/crud-tuples.ts';
import { ShardedStorages } from '../../test-doubles/storages/sharded-storages.ts';
import type { RowRequests } from '../fast-path/row-requests.ts';
import type { CrudRouter } from './crud-router.ts';
import { type CrudRows } from './crud-rows.ts';
import { RowOperations } from './row-operations.ts';
import { SpaceRequests } from './space-requests.ts';
import { StorageCalls } from './storage-calls.ts';

const customers: SpaceDefinition = {
  name: 'customers',
  format: [
    { name: 'id', type: 'unsigned' },
    { name: 'bucket_id', type: 'unsigned' },
    { name: 'name', type: 'string' },
    { name: 'age', type: 'number', isNullable: true },
  ],
  indexes: [
    { name: 'pk', parts: ['id'] },
    { name: 'bucket_id', parts: ['bucket_id'], unique: false },
  ],
};

async function start(): Promise<{ storages: ShardedStorages; rows: CrudRouter['rows'] }> {
  const storages = await ShardedStorages.start([customers]);
  return { storages, rows: storages.crud.rows };
}

async function told(answer: Promise<CrudRows>): Promise<unknown> {
  const rows = await answer;
  return [rows.format.map(({ name }) => name).join(' '), tuplesOf(rows)];
}

const ALL = 'id bucket_id name age';

describe('single-row operations', () => {
  it('find the replica set of the row by its key', async () => {
    const { rows, storages } = await start();
    await rows.put('insert', 'customers', [1, null, 'Ann', 23], {});
    await rows.put('replace', 'customers', { id: 3, name: 'Bob' }, {});
    const counts = await Promise.all(
      storages.sets.map(({ storage }) => storage.read((reader) => reader.count('customers'))),
    );
    assert.deepEqual(counts, [1, 1]);
    assert.deepEqual(await told(rows.get('customers', 3, {})), [ALL, [[3, 2804, 'Bob', null]]]);
  });

  it('retry with the original row, even if the caller has modified its object since', async () => {
    const { storages, rows: usual } = await start();
    await usual.get('customers', 1, {});
    const send: RowRequests['send'] = (_request, receiver) => {
      queueMicrotask(() => receiver.repeat(1000, undefined));
      return true;
    };
    const requests = new SpaceRequests(storages.crud.spaces, systemClock);
    const calls = new StorageCalls(storages.router);
    const rows = new RowOperations({
      requests,
      calls,
      fastPath: { send } as RowRequests,
      isTraced: undefined,
    });
    const row = { id: 1, name: 'Ann' };
    const written = rows.put('insert', 'customers', row, {});
    row.name = 'Bob';
    assert.deepEqual(await told(written), [ALL, [[1, 477, 'Ann', null]]]);
  });

  type Step = (rows: CrudRouter['rows']) => Promise<CrudRows>;
  const steps: readonly (readonly [string, Step, unknown])[] = [
    [
      'insert a tuple, and fill in its bucket',
      (rows) => rows.put('insert', 'customers', [1, null, 'Ann'], {}),
      [ALL, [[1, 477, 'Ann']]],
    ],
    [
      'insert an object',
      (rows) =>
        rows.put('insert', 'customers', { id: 2, name: 'Bob' }, { fields: ['name', 'age'] }),
      ['name age', [['Bob', null]]],
    ],
    [
      'return no row with noReturn',
      (rows) => rows.put('replace', 'customers', [2, null, 'Bob', 5], { noReturn: true }),
      [ALL, []],
    ],
    ['get a row', (rows) => rows.get('customers', 2, {}), [ALL, [[2, 401, 'Bob', 5]]]],
    ['get a missing row', (rows) => rows.get('customers', [9], {}), [ALL, []]],
    [
      'update a row',
      (rows) => rows.update('customers', 2, [['+', 'age', 1]], {}),
      [ALL, [[2, 401, 'Bob', 6]]],
    ],
    [
      'update a missing row, which is not an error',
      (rows) => rows.update('customers', 9, [['+', 'age', 1]], {}),
      [ALL, []],
    ],
    [
      'upsert a row without returning it',
      (rows) => rows.upsert('customers', [2, null, 'x'], [['=', 'name', 'Bea']], {}),
      [ALL, []],
    ],
    [
      'delete a row, and return it',
      (rows) => rows.delete('customers', 2, {}),
      [ALL, [[2, 401, 'Bea', 6]]],
    ],
  ];
  it('give the expected results in a sequence of steps', async (test) => {
    const { rows } = await start();
    for (const [name, step, wanted] of steps) {
      await test.test(name, async () => assert.deepEqual(await told(step(rows)), wanted));
    }
  });

  const refused: readonly (readonly [string, Step, object])[] = [
    [
      'a duplicate key',
      (rows) => rows.put('insert', 'customers', [1, null, 'x'], {}),
      { code: 'DUPLICATE_KEY' },
    ],
    [
      'an unknown space',
      (rows) => rows.get('nothing', 1, {}),
      { code: 'SCHEMA_MISSING', details: { space: 'nothing' } },
    ],
    [
      'a key with the wrong number of parts',
      (rows) => rows.get('customers', [1, 2], {}),
      { code: 'TUPLE_INVALID' },
    ],
    [
      'an unknown group',
      (rows) => rows.get('customers', 1, { group: 'hot' }),
      { code: 'REQUEST_INVALID', field: 'vshard_router' },
    ],
    [
      'an unknown name in fields',
      (rows) => rows.get('customers', 1, { fields: ['x'] }),
      { code: 'REQUEST_INVALID', field: 'fields[0]' },
    ],
  ];
  for (const [name, step, wanted] of refused) {
    it(`reject ${name}`, async () => {
      const { rows } = await start();
      await rows.put('insert', 'customers', [1, null, 'Ann'], {});
      await assert.rejects(step(rows), wanted);
    });
  }

  it('use the current schema of a space that was recreated', async () => {
    const { rows, storages } = await start();
    await rows.put('insert', 'customers', [1, null, 'Ann'], {});
    for (const { storage } of storages.sets) {
      await storage.write((transaction) => transaction.dropSpace('customers'));
      const [id, bucket, name] = customers.format;
      await createSpace(storage, {
        ...customers,
        format: [name, id, bucket].flatMap((f) => f ?? []),
      });
    }
    const row = { id: 1, name: 'Ann' };
    const stored = await told(rows.put('insert', 'customers', row, {}));
    assert.deepEqual(stored, ['name id bucket_id', [['Ann', 1, 477]]]);
  });

  it('send nothing that is past a limit to a storage', async () => {
    const { rows, storages } = await start();
    await rows.put('insert', 'customers', [1, null, 'Ann'], {});
    const changes = (count: number) =>
      Array.from({ length: count }, () => ['=', 'age', 1] as const);
    await rows.update('customers', 1, changes(4000), {});
    for (const set of storages.sets) set.isDown = true;
    const options = { timeoutMs: 50 };
    await assert.rejects(rows.update('customers', 1, changes(4001), options), /at most 4000/);
    const large = [1, null, 'я'.repeat(2 ** 23)];
    await assert.rejects(rows.put('replace', 'customers', large, options), /the limit is 16777/);
    const batch = [{ row: large }, { row: [1, null, 'Ann'], operations: changes(4001) }];
    const { errors } = await storages.crud.many.write('upsert', 'customers', batch, options);
    assert.deepEqual(
      errors.map(({ code }) => code),
      ['TUPLE_INVALID', 'TUPLE_INVALID'],
    );
  });

  it('need only the replica set that owns the row', async () => {
    const { rows, storages } = await start();
    for (const set of storages.sets) {
      set.isDown = true;
      const id = set === storages.sets[0] ? 3 : 1;
      await rows.put('insert', 'customers', [id, null, 'Ann'], {});
      await assert.rejects(rows.get('customers', id === 1 ? 3 : 1, { timeoutMs: 50 }), {
        code: 'NO_LEADER',
      });
      set.isDown = false;
    }
  });
});
