/** Requests of a router that knows a space as it was before it was changed. */
import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { parseConditions } from '../../core/crud/conditions.ts';
import type { SpaceDefinition } from '../../role/role-context.ts';
import { tuplesOf } from '../../testing/crud-tuples.ts';
import { ShardedStorages } from '../../testing/sharded-storages.ts';
import type { CrudRouter } from './crud-router.ts';
import { SCANNED_ROWS_MAX } from './scan-requests.ts';

const format: SpaceDefinition['format'] = [
  { name: 'id', type: 'unsigned' },
  { name: 'bucket_id', type: 'unsigned' },
  { name: 'price', type: 'unsigned' },
];
const goods: SpaceDefinition = {
  name: 'goods',
  format,
  indexes: [
    { name: 'pk', parts: ['id'] },
    { name: 'bucket_id', parts: ['bucket_id'], unique: false },
  ],
};

describe('a request for what a space has got since the router has read it [CRUD-47]', () => {
  let storages: ShardedStorages;
  let crud: CrudRouter;
  beforeEach(async () => {
    storages = await ShardedStorages.start([goods]);
    crud = storages.crud;
    await crud.rows.put('insert', 'goods', [1, null, 5], {});
    for (const { storage } of storages.sets) {
      await storage.write((transaction) => {
        transaction.createIndex('goods', { name: 'fresh', parts: ['price'], unique: false });
        transaction.alterSpace('goods', [
          ...format,
          { name: 'color', type: 'string', isNullable: true },
        ]);
      });
    }
  });

  const fresh = parseConditions([['=', 'fresh', 5]]);
  const red = { id: 2, price: 1, color: 'red' };
  const requests: Readonly<Record<string, () => Promise<unknown>>> = {
    'a select along the index': async () =>
      tuplesOf(await crud.selects.select('goods', fresh, {})).length,
    'a count along it': () => crud.whole.count('goods', fresh, {}),
    'its first row': async () =>
      tuplesOf(await crud.whole.border('min', 'goods', 'fresh', {})).length,
    'a plan with it': async () => {
      const { index } = await crud.selects.explain(
        'goods',
        parseConditions([['=', 'price', 5]]),
        {},
      );
      return Number(index === 'fresh');
    },
    'a row with the field': async () =>
      tuplesOf(await crud.rows.put('insert', 'goods', red, {})).length,
    'many rows with it': async () =>
      tuplesOf((await crud.many.write('insert', 'goods', [{ row: red }], {})).written).length,
    'the field of a row': async () =>
      tuplesOf(await crud.rows.get('goods', 1, { fields: ['color'] })).length,
  };
  for (const [name, request] of Object.entries(requests)) {
    it(`is answered: ${name}`, async () => assert.equal(await request(), 1));
  }

  it('is answered along the index that a long scan had been missing', async () => {
    const [{ storage } = assert.fail()] = storages.sets;
    await storage.write((transaction) => {
      for (let id = 10; id <= SCANNED_ROWS_MAX + 10; id++) transaction.insert('goods', [id, 1, 6]);
    });
    const price = parseConditions([['=', 'price', 5]]);
    assert.equal(tuplesOf(await crud.selects.select('goods', price, {})).length, 1);
    assert.equal((await crud.selects.explain('goods', price, {})).index, 'fresh');
  });

  it('is refused for what the space has not got either', async () => {
    const unknown = parseConditions([['=', 'stale', 5]]);
    await assert.rejects(crud.selects.select('goods', unknown, {}), { field: 'conditions[0]' });
    const rows = [{ row: red }, { row: { ...red, size: 1 } }];
    const { written, errors } = await crud.many.write('insert', 'goods', rows, {});
    assert.deepEqual([tuplesOf(written).length, errors.length], [1, 1]);
  });
});
