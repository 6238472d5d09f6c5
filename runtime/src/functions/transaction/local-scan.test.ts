import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import type { Transaction } from '../../roles/api/transaction.ts';
import { createSpace } from '../../sharding/spaces/space-access.ts';
import { SimulatedRowDatabase } from '../../test-doubles/simulated/simulated-row-database.ts';
import { EngineStorage } from '../../test-doubles/storages/engine-storage.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { CallMeter } from './call-meter.ts';
import { openTransaction } from './local-space.ts';

const ROWS = 1200;
const customer = 'bob';

for (const engine of ['memory', 'disk'] as const) {
  const orders = defineSpace({
    name: 'order',
    engine,
    fields: { customer: 'string', id: 'unsigned', total: 'unsigned', day: 'unsigned' },
    primaryKey: ['customer', 'id'],
    shardingKey: ['customer'],
    indexes: { total: ['total'], own_day: ['customer', 'day', 'total'] },
  });

  describe(`the scans of a function in a ${engine} space`, async () => {
    const storage = new EngineStorage(undefined, new SimulatedRowDatabase());
    await createSpace(storage, orders);
    await storage.write((transaction) => {
      for (const name of ['ada', customer, 'cy']) {
        for (let id = 0; id < (name === customer ? ROWS : 50); id++)
          transaction.insert('order', [7, name, 2 * id, id % 100, id % 3]);
      }
    });
    const { rowCount } = storage.engine.takeBatch(1, 1);
    storage.engine.disk?.flush(rowCount);
    storage.engine.disk?.flush(rowCount);

    /** Runs `work` and rolls it back. */
    const run = <T>(work: (tx: Transaction, meter: CallMeter) => T): Promise<T> =>
      storage.read((transaction) => {
        const meter = new CallMeter();
        const keyed = { fn: 'r.f', key: [customer], bucketId: 7 };
        return work(
          openTransaction(transaction, { fn: 'r.f', keyed, mayWrite: true, meter }),
          meter,
        );
      });

    it('starts with the rows where their engine keeps them', () => {
      const inMemory = storage.engine.catalog.byName('order').size;
      assert.equal(inMemory, engine === 'disk' ? 0 : ROWS + 100);
    });

    it('loads no row into memory', async () => {
      const space = storage.engine.catalog.byName('order');
      const before = space.size;
      const found = await run((tx) => [tx(orders).select().length, space.size]);
      assert.deepEqual(found, [ROWS, before]);
    });

    it('looks at little more than the rows that it returns', async () => {
      const reads: readonly [number, (tx: Transaction) => number][] = [
        [10, (tx) => tx(orders).select([], { order: 'desc', first: 10 }).length],
        [5, (tx) => tx(orders).select([['>', 'id', 2000]], { first: 5 }).length],
        [
          5,
          (tx) =>
            tx(orders).select([
              ['=', 'customer', customer],
              ['>=', 'id', 2390],
            ]).length,
        ],
        [5, (tx) => tx(orders).select([['<', 'id', 10]]).length],
        [5, (tx) => tx(orders).select([['<', 'id', 99]], { order: 'desc', first: 5 }).length],
        [
          5,
          (tx) =>
            tx(orders).count([
              ['>', 'id', 1000],
              ['<=', 'id', 1010],
            ]),
        ],
        [1, (tx) => tx(orders).count([['=', 'id', 1000]])],
        [
          4,
          (tx) =>
            tx(orders).select(
              [
                ['=', 'total', 50],
                ['=', 'day', 1],
              ],
              { index: 'own_day' },
            ).length,
        ],
        [5, (tx) => tx(orders).page([['>', 'id', 2000]], { first: 5 }).rows.length],
      ];
      for (const [rows, read] of reads) {
        const [found, scanned] = await run((tx, meter) => [read(tx), meter.scannedRows] as const);
        assert.equal(found, rows, String(read));
        const least = engine === 'memory' && String(read).includes('.count(') ? 0 : rows;
        assert.ok(scanned >= least && scanned <= least + 1, `${scanned} rows: ${String(read)}`);
      }
    });

    it('does not read the rest of a loop because the loop writes', async () => {
      const writes: readonly ((tx: Transaction, id: number) => unknown)[] = [
        (tx, id) => tx(orders).delete([customer, id]),
        (tx, id) => tx(orders).delete([customer, 2 * ROWS - 2 - id]),
        (tx, id) => tx(orders).update([customer, id], [['+', 'total', 1]]),
        (tx, id) => tx(orders).insert({ customer, id: id + 10_000, total: 0, day: 0 }),
      ];
      for (const write of writes) {
        const scanned = await run((tx, meter) => {
          for (const { id } of tx(orders).pairs()) {
            write(tx, id);
            if (id === 2 * 29) break;
          }
          return meter.scannedRows;
        });
        assert.ok(scanned >= 30 && scanned <= 60, `${scanned} rows: ${String(write)}`);
      }
    });

    it('reports every batch to the meter, with the rows that do not match', async () => {
      const batches = await run((tx, meter) => {
        const seen: (readonly [rows: number, bytes: number])[] = [];
        meter.scanned = (rows, bytes) => void seen.push([rows, bytes]);
        assert.equal(tx(orders).select([['=', 'day', 0]]).length, ROWS / 3);
        return seen;
      });
      assert.equal(
        batches.reduce((sum, [rows]) => sum + rows, 0),
        ROWS,
      );
      assert.ok(batches.every(([rows, bytes]) => rows <= 256 && bytes > 0));
    });

    it('shows a loop the rows as they were, under random writes and inside another loop', async () => {
      const random = new SeededRandom(2);
      const write = (tx: Transaction): void => {
        const id = random.integer(random.pick([200, 2 * ROWS]));
        const row = { customer, id, total: random.integer(100), day: random.integer(3) };
        if (random.chance(0.4)) tx(orders).delete([customer, id]);
        else if (random.chance(0.5)) tx(orders).replace(row);
        else tx(orders).upsert(row, [['=', 'total', row.total]]);
      };
      const loop = (tx: Transaction, depth: number): void => {
        const conditions = random.pick([
          [['<', 'id', 200]],
          [['=', 'total', 7]],
          [['>', 'total', 90]],
          [
            ['=', 'day', 1],
            ['<', 'total', 30],
          ],
          [],
        ] as const);
        const options = {
          index: random.pick(['primary', 'total', 'own_day'] as const),
          order: random.pick(['asc', 'desc'] as const),
          first: 150,
        };
        const expected = tx(orders).select(conditions, options);
        const seen: unknown[] = [];
        for (const row of tx(orders).pairs(conditions, options)) {
          seen.push(row);
          for (let left = random.integer(6); left > 0; left--) write(tx);
          if (depth === 0 && seen.length === 20) loop(tx, 1);
        }
        assert.deepEqual(seen, expected, JSON.stringify([conditions, options]));
      };
      for (let round = 0; round < (engine === 'disk' ? 12 : 40); round++)
        await run((tx) => loop(tx, 0));
    });

    it('returns all rows of a range that the loop empties at once', async () => {
      const seen = await run((tx) => {
        const ids: number[] = [];
        for (const { id } of tx(orders).pairs()) {
          if (id === 0)
            for (const row of tx(orders).select()) tx(orders).delete([customer, row.id]);
          ids.push(id);
        }
        return ids;
      });
      assert.deepEqual(
        seen,
        Array.from({ length: ROWS }, (_, at) => 2 * at),
      );
    });

    it('cannot be continued after its transaction', async () => {
      const rows = await run((tx) => tx(orders).pairs()[Symbol.iterator]());
      assert.throws(() => rows.next(), /after it ends/);
    });
  });
}
