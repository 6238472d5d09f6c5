import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import { systemClock } from '../../foundation/clock.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import type { SpaceDefinition } from '../../roles/api/role-context.ts';
import { parseConditions } from '../../storage/core/conditions.ts';
import { tuplesOf } from '../../test-doubles/storages/crud-tuples.ts';
import { ShardedStorages } from '../../test-doubles/storages/sharded-storages.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import type { CrudOptions } from '../core/call-options.ts';
import type { SelectRequest, SelectResult } from '../core/storage-messages.ts';
import type { CrudRouter } from './crud-router.ts';
import { SCANNED_ROWS_MAX } from './scan-requests.ts';
import { SelectOperations } from './select-operations.ts';
import { SpaceRequests } from './space-requests.ts';
import type { StorageCall, StorageCalls } from './storage-calls.ts';

const BUCKETS = 30;
const SETS = 3;

const goods: SpaceDefinition = {
  name: 'goods',
  format: [
    { name: 'id', type: 'unsigned' },
    { name: 'bucket_id', type: 'unsigned' },
    { name: 'price', type: 'unsigned' },
  ],
  indexes: [
    { name: 'pk', parts: ['id'] },
    { name: 'bucket_id', parts: ['bucket_id'], unique: false },
    { name: 'price', parts: ['price'], unique: false },
  ],
};

async function start(rows: number): Promise<{ storages: ShardedStorages; crud: CrudRouter }> {
  const storages = await ShardedStorages.start([goods], { sets: SETS, bucketCount: BUCKETS });
  const crud = storages.crud;
  for (let id = 1; id <= rows; id++) await crud.rows.put('insert', 'goods', [id, null, id % 5], {});
  return { storages, crud };
}

async function select(
  crud: CrudRouter,
  conditions: unknown,
  options: CrudOptions = {},
): Promise<readonly Tuple[]> {
  return tuplesOf(await crud.selects.select('goods', parseConditions(conditions), options));
}

function ids(rows: readonly Tuple[]): readonly unknown[] {
  return rows.map(([id]) => id);
}

describe('pages with the option `index`', () => {
  const conditions = [['>=', 'price', 3]];
  const byPrice = { name: 'price', parts: ['price'], unique: false };

  it('keep their order if a better index is created between them', async () => {
    const { storages, crud } = await start(12);
    for (const { storage } of storages.sets)
      await storage.write((transaction) => transaction.dropIndex('goods', 'price'));
    const options = { first: 2, index: true } as const;
    const page = await crud.selects.select('goods', parseConditions(conditions), options);
    assert.deepEqual([page.index, ids(tuplesOf(page))], ['pk', [3, 4]]);
    for (const { storage } of storages.sets)
      await storage.write((transaction) => transaction.createIndex('goods', byPrice));
    assert.equal(
      (await crud.selects.explain('goods', parseConditions(conditions), {})).index,
      'price',
    );
    const after = tuplesOf(page).at(-1);
    assert.deepEqual(ids(await select(crud, conditions, { after, index: page.index })), [8, 9]);
  });

  it('are rejected if their index was dropped', async () => {
    const { storages, crud } = await start(12);
    const [after] = await select(crud, conditions, { first: 1, index: 'price' });
    for (const { storage } of storages.sets)
      await storage.write((transaction) => transaction.dropIndex('goods', 'price'));
    const next = select(crud, conditions, { after, index: 'price' });
    await assert.rejects(next, { code: 'REQUEST_INVALID', field: 'index' });
  });
});

describe('select', () => {
  it('returns the rows of all replica sets in one order', async () => {
    const { crud } = await start(12);
    assert.deepEqual(ids(await select(crud, [['>=', 'price', 3]])), [3, 8, 4, 9]);
    assert.deepEqual(ids(await select(crud, [['<', 'id', 5]], { first: 3 })), [4, 3, 2]);
    assert.deepEqual(ids(await select(crud, null, { batchSize: 1 })).length, 12);
  });

  it('returns the page before a row in forward order, at any batch size', async () => {
    const { crud } = await start(12);
    for (const batchSize of [1, 2, 100]) {
      const page = await select(crud, null, { first: -8, after: [11], batchSize });
      assert.deepEqual(ids(page), [3, 4, 5, 6, 7, 8, 9, 10]);
    }
  });

  it('returns the requested fields, and those that the next page needs', async () => {
    const { crud } = await start(5);
    const found = await crud.selects.select('goods', parseConditions([['>', 'price', 2]]), {
      fields: ['price'],
    });
    assert.deepEqual(
      found.format.map(({ name }) => name),
      ['price', 'id'],
    );
    assert.deepEqual(tuplesOf(found), [
      [3, 3],
      [4, 4],
    ]);
    const page = { fields: ['price'], after: [3, 3] };
    assert.deepEqual(await select(crud, [['>', 'price', 2]], page), [[4, 4]]);
  });

  it('iterates over rows with pairs', async () => {
    const { crud } = await start(7);
    const seen: unknown[] = [];
    for await (const row of crud.selects.pairs('goods', [], { first: 6 }))
      seen.push(...ids(tuplesOf(row)));
    assert.deepEqual(seen, [1, 2, 3, 4, 5, 6]);
    const backwards = crud.selects.pairs('goods', [], { first: -1, after: [3] });
    await assert.rejects(backwards.next(), { code: 'REQUEST_INVALID', field: 'first' });
  });

  it('rejects a scan of too many rows, unless fullscan is set, but counts an index range of any size', async () => {
    const { crud, storages } = await start(0);
    const [{ storage } = assert.fail()] = storages.sets;
    await storage.write((transaction) => {
      for (let id = 0; id <= SCANNED_ROWS_MAX; id++) transaction.insert('goods', [id, 1, 0]);
    });
    const never = [['>', 'price', 5]];
    const all = [
      ['=', 'bucket_id', 1],
      ['>', 'id', 0],
    ];
    await assert.rejects(select(crud, [['>=', 'id', 0], ...never]), { field: 'fullscan' });
    const count = (conditions: unknown): Promise<number> =>
      crud.whole.count('goods', parseConditions(conditions), {});
    await assert.rejects(count([['!=', 'price', 5]]), { field: 'fullscan' });
    assert.equal(await count([['>=', 'price', 0]]), SCANNED_ROWS_MAX + 1);
    assert.equal(
      await count([
        ['>', 'id', -1],
        ['=', 'price', 0],
      ]),
      SCANNED_ROWS_MAX + 1,
    );
    assert.deepEqual(await select(crud, [['>=', 'id', 0], ...never], { fullscan: true }), []);
    assert.equal(await count(all), SCANNED_ROWS_MAX);
  });

  const hasty: readonly (readonly [string, CrudOptions, number])[] = [
    ['a request', { requestTimeoutMs: 200 }, 200],
    ['one of two followers', { preferReplica: true }, 500],
  ];
  for (const [whose, options, limitMs] of hasty) {
    it(`makes a storage respond before the timeout of ${whose}`, async () => {
      const { crud } = await start(0);
      const { spaces, stats } = crud;
      const asked: SelectRequest[] = [];
      const calls = {
        bucketCount: () => BUCKETS,
        owners: () => ['set'],
        isWhole: () => true,
        ofReplicaSet: async (_set: string, { request }: StorageCall) => {
          asked.push(request as SelectRequest);
          const result = { rows: new Uint8Array(), isLast: true, place: null, seen: 0 };
          return { answer: { kind: 'done', result }, cover: { count: BUCKETS, sum: 0 } };
        },
      } as unknown as StorageCalls;
      const requests = new SpaceRequests(spaces, systemClock);
      const selects = new SelectOperations({ requests, spaces, calls, stats });
      await selects.select('goods', [], { timeoutMs: 2000, ...options });
      const [{ patienceMs } = assert.fail()] = asked;
      assert.ok(patienceMs < limitMs, `${patienceMs} ms`);
    });
  }

  it('queries the new owners when a replica set has lost all its buckets', async () => {
    const { spaces, stats } = (await start(1)).crud;
    const asked: string[] = [];
    const result = { rows: new Uint8Array(), isLast: true, place: null, seen: 0 };
    const calls = {
      bucketCount: () => BUCKETS,
      isWhole: () => true,
      owners: () => [asked.length === 0 ? 'drained' : 'new'],
      ofReplicaSet: async (set: string) => {
        asked.push(set);
        return set === 'new'
          ? { answer: { kind: 'done', result }, cover: { count: BUCKETS, sum: 0 } }
          : { answer: { kind: 'refused', code: 'BUCKET_MOVING', message: '' }, cover: null };
      },
    } as unknown as StorageCalls;
    const clock = new SimulatedClock();
    const requests = new SpaceRequests(spaces, clock);
    const selected = new SelectOperations({ requests, spaces, calls, stats }).select(
      'goods',
      [],
      {},
    );
    await clock.advance(500);
    assert.deepEqual(asked, ['drained', 'new']);
    await selected;
  });

  it('rejects a result that is too large, forwards and backwards', async () => {
    const { spaces, stats } = (await start(0)).crud;
    const rows = encode([1, 1, 1, new Uint8Array(10 * 1024 * 1024)]);
    const result: SelectResult = { rows, isLast: false, place: null, seen: 1 };
    const cover = { count: BUCKETS, sum: 0 };
    const calls = {
      bucketCount: () => BUCKETS,
      owners: () => ['set'],
      isWhole: () => true,
      ofReplicaSet: async () => ({ answer: { kind: 'done', result }, cover }),
    } as unknown as StorageCalls;
    const requests = new SpaceRequests(spaces, systemClock);
    const selects = new SelectOperations({ requests, spaces, calls, stats });
    for (const options of [{ first: 13 }, { first: -13, after: [9, 1, 1] }])
      await assert.rejects(selects.select('goods', [], options), /take more than \d+ bytes/);
  });

  it('returns each row once while buckets move', async () => {
    const { crud, storages } = await start(40);
    const places = Array.from({ length: BUCKETS }, (_, at) => Math.floor(at / (BUCKETS / SETS)));
    const move = fc.record({
      /** The number of storage calls before the move starts. */
      wait: fc.nat({ max: 10 }),
      bucket: fc.nat({ max: BUCKETS - 1 }),
      by: fc.integer({ min: 1, max: SETS - 1 }),
    });
    const begin = ({ bucket, by }: { bucket: number; by: number }): AsyncGenerator<void, void> => {
      const from = places[bucket] ?? 0;
      places[bucket] = (from + by) % SETS;
      return storages.move(bucket + 1, from, places[bucket]);
    };
    const wanted = [1, 2, 3, 4].flatMap((price) =>
      Array.from({ length: 8 }, (_, at) => at * 5 + price),
    );
    const conditions = parseConditions([['>=', 'price', 1]]);
    const moves = fc.array(move, { maxLength: 6 });
    await fc.assert(
      fc.property(moves, fc.integer({ min: 1, max: 4 }), async (planned, batchSize) => {
        const steps = planned.flatMap((one) => {
          let moving: AsyncGenerator<void, void> | undefined;
          const go = async (): Promise<unknown> => (moving ??= begin(one)).next();
          return [...Array.from({ length: one.wait }, () => undefined), go, go, go];
        });
        storages.beforeCall = async () => {
          await steps.shift()?.();
        };
        const found = await crud.selects.select('goods', conditions, { batchSize });
        const count = await crud.whole.count('goods', conditions, {});
        while (steps.length > 0) await storages.beforeCall();
        assert.deepEqual([ids(tuplesOf(found)), count], [wanted, 32]);
      }),
      { numRuns: 200 },
    );
  });
});

describe('a select of one bucket', () => {
  for (const conditions of [[], [['>=', 'price', 0]]]) {
    it(`repeats no row of ${JSON.stringify(conditions)} if the space is altered between its batches`, async () => {
      const { storages, crud } = await start(150);
      const options = { bucketId: 2, batchSize: 1, fields: ['id'] };
      const expected = await select(crud, conditions, options);
      assert.ok(expected.length > 2);
      const format = [...goods.format, { name: 'note', type: 'string', isNullable: true } as const];
      const found: Tuple[] = [];
      for await (const row of crud.selects.pairs('goods', parseConditions(conditions), options)) {
        if (found.push(...tuplesOf(row)) !== 2) continue;
        for (const { storage } of storages.sets)
          await storage.write((transaction) => transaction.alterSpace('goods', format));
      }
      assert.deepEqual(found, expected);
    });
  }
});
