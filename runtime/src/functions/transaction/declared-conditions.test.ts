/** Tests conditions on a declared space whose fields were renamed or added, in typed crud and in `tx`. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { crudContext } from '../../crud/router/crud-context.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import type { ConditionOf } from '../../roles/api/spaces/row-types.ts';
import { typedSpace } from '../../roles/api/spaces/typed-space.ts';
import type { SpaceReader } from '../../roles/api/transaction.ts';
import { compareShapes } from '../../schema/spaces/core/compare-shapes.ts';
import { wantedShape } from '../../schema/spaces/wanted-shape.ts';
import { withFields } from '../../storage/core/spaces/altered-format.ts';
import { ShardedStorages } from '../../test-doubles/storages/sharded-storages.ts';
import { CallMeter } from './call-meter.ts';
import { openTransaction } from './local-space.ts';

const base = { name: 'user', primaryKey: ['id'], shardingKey: ['id'] } as const;
const place = { type: 'map', schema: z.object({ city: z.string() }) } as const;
const uuids = { type: 'array', of: 'uuid' } as const;
const old = defineSpace({
  ...base,
  fields: { id: 'unsigned', place, keys: uuids },
  indexes: { city: ['place.city'], card: { parts: ['keys[*]'], unique: 'per-replica-set' } },
});
const users = defineSpace({
  ...base,
  fields: {
    id: 'unsigned',
    address: { ...place, storedAs: 'place' },
    cards: { ...uuids, storedAs: 'keys' },
    points: { type: 'unsigned', default: 5 },
    roles: { type: 'array', of: 'string', default: ['guest'] },
  },
  indexes: { city: ['address.city'], card: { parts: ['cards[*]'], unique: 'per-replica-set' } },
});

const card = (number: number): string => `00000000-0000-4000-8000-0000000000a${number}`;
const slow = { timeoutMs: 60_000 };

type Query = readonly [
  conditions: readonly ConditionOf<typeof users>[],
  options: { readonly index?: 'city' | 'card'; readonly order?: 'asc' | 'desc' },
  ids: readonly number[],
];

const queries: readonly Query[] = [
  [[['in', 'address.city', ['Rome', 'Bern']]], {}, [3, 1, 4]],
  [[['!=', 'address.city', 'Bern']], { index: 'city', order: 'desc' }, [4, 1, 2]],
  [[['in', 'cards[*]', [card(8), card(2).toUpperCase(), card(1)]]], {}, [1, 2]],
  [[['>', 'card', card(1)]], { order: 'desc' }, [1, 2, 3]],
  [[['!=', 'cards[*]', card(8)]], {}, [2, 3, 4]],
  [[['in', 'points', [5, 6]]], { order: 'desc' }, [3, 2, 1]],
  [[['!=', 'points', 5]], {}, [4]],
  [[['=', 'roles[*]', 'guest']], { index: 'card' }, [1, 2, 3]],
  [[['!=', 'roles[*]', 'guest']], {}, [4]],
];

async function start(sets: number) {
  const storages = await ShardedStorages.start([old], { sets });
  const crud = crudContext(storages.crud);
  const rows = [
    { id: 1, place: { city: 'Rome' }, keys: [card(8), card(1)] },
    { id: 2, place: { city: 'Oslo' }, keys: [card(2), card(7)] },
    { id: 3, place: { city: 'Bern' }, keys: [card(3)] },
  ];
  await typedSpace(crud, old).insertMany(rows, slow);
  const { fields } = compareShapes(wantedShape(old), wantedShape(users));
  for (const { storage } of storages.sets)
    await storage.write((changes) => changes.alterSpace('user', withFields(old.format, fields)));
  const space = typedSpace(crud, users);
  await space.insert({ id: 4, address: { city: 'Rome' }, cards: [], points: 9, roles: [] }, slow);
  return { storages, space };
}

const ids = (rows: readonly { readonly id: unknown }[]): unknown[] => rows.map(({ id }) => id);

describe('conditions on renamed fields and on fields with a default', () => {
  it('select and page in typed crud', async () => {
    const { space } = await start(2);
    for (const [conditions, order, expected] of queries) {
      const options = { ...order, ...slow };
      const rows = await space.select(conditions, options);
      assert.deepEqual(ids(rows), expected, JSON.stringify(conditions));
      const rest = await space.select(conditions, { ...options, after: rows[0] });
      const { next: after } = await space.page(conditions, { ...options, first: 1 });
      const page = after && (await space.page(conditions, { ...options, first: 9, after }));
      assert.deepEqual([rest, page ? page.rows : []], [rows.slice(1), rows.slice(1)]);
    }
  });

  it('select, page and look up in a transaction', async () => {
    const { storages } = await start(1);
    await storages.sets[0]?.storage.read((engine) => {
      const call = { fn: 'r.f', keyed: undefined, mayWrite: false, meter: new CallMeter() };
      const space: SpaceReader<typeof users> = openTransaction(engine, call)(users);
      for (const [conditions, options, expected] of queries) {
        assert.deepEqual(ids(space.select(conditions, options)), expected);
        const { next: after } = space.page(conditions, { ...options, first: 1 });
        const rest =
          after === null ? [] : space.page(conditions, { ...options, first: 9, after }).rows;
        assert.deepEqual(ids(rest), expected.slice(1));
      }
      assert.equal(space.getBy('card', card(7))?.id, 2);
    });
  });
});
