/** Tests reads of a space that only one of two replica sets has migrated. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import type { Crud } from '../../roles/api/crud.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import type { SpaceDefinition } from '../../roles/api/spaces/space-definition.ts';
import { typedSpace } from '../../roles/api/spaces/typed-space.ts';
import { createSpaceIn } from '../../sharding/spaces/space-access.ts';
import { ShardedStorages } from '../../test-doubles/storages/sharded-storages.ts';
import { crudContext } from './crud-context.ts';

function goods(fields: object): SpaceDefinition {
  const keys = { primaryKey: ['id'], shardingKey: ['id'] };
  return defineSpace({ name: 'goods', fields: { id: 'unsigned', ...fields }, ...keys } as never);
}

const old = goods({ price: 'unsigned', stock: 'unsigned' });
const BUCKETS = [1, 3000];
const patient = { timeoutMs: 60_000 };

/** Recreates the space on one replica set, with one row whose ID is the number of that set. */
async function remake(storages: ShardedStorages, at: number, space: SpaceDefinition, row: object) {
  const { storage } = storages.sets[at] ?? assert.fail();
  const values: Record<string, unknown> = { id: at, bucket_id: BUCKETS[at], ...row };
  const tuple = space.format.map(({ name }) => values[name] ?? null);
  await storage.write((rows) => {
    rows.dropSpace('goods');
    createSpaceIn(rows, space);
    rows.insert('goods', tuple);
  });
}

async function start(next: SpaceDefinition, row: object) {
  const storages = await ShardedStorages.start([old]);
  const crud = crudContext(storages.crud);
  for (const at of [0, 1]) await remake(storages, at, old, { price: 100, stock: 7 });
  await crud.select('goods', []);
  await remake(storages, 0, next, row);
  return { storages, crud };
}

/** Starts every read that spans replica sets, through crud or through the given declaration. */
function readsOf(crud: Crud, space: SpaceDefinition | undefined): Promise<unknown>[] {
  const typed = space && (typedSpace(crud, space as never) as unknown as Record<string, Read>);
  const call = (name: keyof Crud, first: unknown): unknown =>
    typed === undefined
      ? (crud[name] as Read)('goods', first, patient)
      : typed[name]?.(first, patient);
  const rows = call('pairs', []) as AsyncIterator<unknown, unknown>;
  const others = [
    call('select', []),
    call('count', []),
    call('min', undefined),
    call('max', undefined),
  ];
  return [...(others as Promise<unknown>[]), rows.next().then(({ value }) => value)];
}

type Read = (...args: unknown[]) => unknown;

describe('a read while only one replica set has remade a space', () => {
  const changes: [change: string, fields: object, row: object][] = [
    ['a renamed field', { cost: 'unsigned', stock: 'unsigned' }, { cost: 100, stock: 7 }],
    ['another type', { price: 'string', stock: 'unsigned' }, { price: '1.00', stock: 7 }],
    ['swapped fields', { stock: 'unsigned', price: 'unsigned' }, { price: 100, stock: 7 }],
    ['a removed field', { stock: 'unsigned' }, { stock: 7 }],
    [
      'a required field',
      { price: 'unsigned', stock: 'unsigned', size: 'unsigned' },
      { price: 100, stock: 7, size: 1 },
    ],
  ];
  for (const [change, fields, row] of changes)
    it(`waits for the other one after ${change}`, async () => {
      const next = goods(fields);
      const { storages, crud } = await start(next, row);
      const reads = [...readsOf(crud, undefined), ...readsOf(crud, next)];
      assert.equal(await Promise.race([...reads, setTimeout(60, 'waiting')]), 'waiting');
      await remake(storages, 1, next, row);
      const declared = BUCKETS.map((_, id) => ({ id, ...row }));
      const stored = declared.map((own) => ({ ...own, bucket_id: BUCKETS[own.id] }));
      const expected = [stored, declared].flatMap((rows) => [rows, 2, rows[0], rows[1], rows[0]]);
      assert.deepEqual(await Promise.all(reads), expected);
    });
});
