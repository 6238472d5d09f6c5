import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { pageIn } from '../../client/crud-results.ts';
import { callCrudByName } from '../../crud/router/crud-calls.ts';
import { crudContext } from '../../crud/router/crud-context.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import type { Value } from '../../net/core/values/values.ts';
import { ShardedStorages } from '../../test-doubles/storages/sharded-storages.ts';
import type { Crud } from './crud.ts';
import { selectPage } from './crud-pages.ts';
import { defineSpace } from './spaces/define-space.ts';

const goods = defineSpace({
  name: 'goods',
  fields: { id: 'unsigned', price: 'unsigned' },
  primaryKey: ['id'],
  shardingKey: ['id'],
  indexes: { price: ['price'] },
});

describe('a page of crud', () => {
  it('takes its order from the select, and asks for the plan only if a router does not report that', async (t) => {
    const storages = await ShardedStorages.start([goods]);
    const crud = crudContext(storages.crud);
    await crud.insertMany(
      'goods',
      [1, 2, 3, 4, 5].map((id) => ({ id, price: 10 - id })),
    );
    const explain = t.mock.fn(crud.explain.bind(crud));
    const remote = (omitted: object): Crud['select'] =>
      (async (...given: readonly unknown[]) => {
        const { values } = await callCrudByName(storages.crud, 'select', given);
        const result = decode(encode(values[0] as Value)) as object;
        return pageIn([{ ...result, ...omitted }]).rows;
      }) as Crud['select'];
    const cursors = new Set<string | null>();
    for (const [select, explained] of [
      [crud.select.bind(crud), 0],
      [remote({}), 0],
      [remote({ sort_fields: undefined }), 1],
    ] as const) {
      const page = (after: string | null) =>
        selectPage({ select, explain }, 'goods', [['>', 'price', 0]], { first: 3, after });
      const first = await page(null);
      const second = await page(first.next);
      const ids = [...first.rows, ...second.rows].map((row) => row['id']);
      assert.deepEqual([ids, second.next], [[5, 4, 3, 2, 1], null]);
      assert.equal(explain.mock.callCount(), explained);
      cursors.add(first.next);
    }
    assert.equal(cursors.size, 1);
  });
});
