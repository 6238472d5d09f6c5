import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import { z } from 'zod';
import type { Page } from '../../roles/api/pages.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import type { Transaction } from '../../roles/api/transaction.ts';
import { createSpace } from '../../sharding/spaces/space-access.ts';
import { EngineStorage } from '../../test-doubles/storages/engine-storage.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import type { CallKey } from '../core/call-key.ts';
import { CallMeter } from './call-meter.ts';
import { openTransaction } from './local-space.ts';

const orders = defineSpace({
  name: 'order',
  fields: { customer: 'string', id: 'unsigned', total: 'unsigned' },
  primaryKey: ['customer', 'id'],
  shardingKey: ['customer'],
  indexes: { total: ['total'], own_total: ['customer', 'total'], id_last: ['id', 'customer'] },
});
const ticketFields = {
  id: 'unsigned',
  owner: 'uuid',
  seats: { type: 'integer', schema: z.int().max(4), default: 1 },
} as const;
const ticketOptions = {
  name: 'ticket',
  primaryKey: { parts: ['id'], unique: 'per-replica-set' },
  shardingKey: ['owner'],
} as const;
const tickets = defineSpace({ ...ticketOptions, fields: ticketFields });
const newerTickets = defineSpace({
  ...ticketOptions,
  fields: { note: { type: 'string', isNullable: true }, ...ticketFields },
});
const rates = defineSpace({
  name: 'rate',
  fields: { id: 'string' },
  primaryKey: ['id'],
  shardingKey: 'none',
});

const ANN = '00000000-0000-4000-8000-00000000000a';
const BEN = '00000000-0000-4000-8000-00000000000b';
const wrongKey = { code: 'WRONG_SHARDING_KEY' };

describe('the transaction of a function', () => {
  const storage = new EngineStorage();
  /**
   * Runs `work` in a function's transaction. All sharding keys get the same bucket here, so that only a comparison of
   * keys can tell them apart.
   */
  const run = <T>(
    key: CallKey | undefined,
    work: (tx: Transaction) => T,
    mayWrite = true,
  ): Promise<T> =>
    storage.write((engine) =>
      work(
        openTransaction(engine, {
          fn: 'r.f',
          keyed: key && { fn: 'r.f', key, bucketId: 7 },
          mayWrite,
          meter: new CallMeter(),
        }),
      ),
    );
  const random = new SeededRandom(1);
  const all = ['ada', 'bob', 'cy'].flatMap((customer) =>
    Array.from({ length: customer === 'bob' ? 1100 : 40 }, (_, id) => ({
      customer,
      id,
      total: random.integer(20),
    })),
  );

  before(async () => {
    for (const space of [orders, newerTickets, rates]) await createSpace(storage, space);
    for (const row of all) await run([row.customer], (tx) => tx(orders).insert(row));
    await run([ANN], (tx) => tx(newerTickets).insert({ id: 1, owner: ANN, note: 'aisle' }));
  });

  it("rejects every way to name another key's row, whether or not it exists", async () => {
    for (const customer of ['bob', 'nobody']) {
      const row = { customer, id: 1, total: 1 };
      const mistakes: ((tx: Transaction) => unknown)[] = [
        (tx) => tx(orders).get([customer, 1]),
        (tx) =>
          tx(orders).getMany([
            ['ada', 1],
            [customer, 1],
          ]),
        (tx) => tx(orders).insert(row),
        (tx) => tx(orders).replace(row),
        (tx) => tx(orders).upsert(row, []),
        (tx) => tx(orders).update([customer, 1], []),
        (tx) => tx(orders).delete([customer, 1]),
        (tx) => tx(orders).select([['=', 'customer', customer]]),
        (tx) => tx(orders).count([['<=', 'own_total', [customer]]]),
        (tx) => tx(orders).page([['=', 'id_last', [1, customer]]], { first: 1 }),
      ];
      for (const mistake of mistakes)
        await assert.rejects(run(['ada'], mistake), wrongKey, String(mistake));
    }
  });

  it('names the order of a sharding key whose parts are swapped', async () => {
    const seats = defineSpace({
      name: 'seat',
      fields: { hall: 'string', row: 'string', number: 'unsigned' },
      primaryKey: ['hall', 'row', 'number'],
      shardingKey: ['hall', 'row', 'number'],
    });
    await createSpace(storage, seats);
    const book = (tx: Transaction) => tx(seats).insert({ hall: 'east', row: 'f', number: 1 });
    const order = /the space's order \(hall, row, number\)/;
    await assert.rejects(run(['f', 'east', 1], book), order);
    await assert.rejects(run(['east', 1, 'f'], book), order);
    await assert.rejects(run(['west', 'f', 1], book), /"east"\. That row may be/);
    await run(['east', 'f', 1], book);
  });

  it('keeps a row from moving to another key', async () => {
    await assert.rejects(
      run([ANN], (tx) => tx(tickets).update(1, [['=', 'owner', BEN]])),
      /owner/,
    );
    assert.equal((await run([ANN], (tx) => tx(tickets).getOrThrow(1))).owner, ANN);
  });

  it("does not see or change another key's row through a primary key without the sharding key", async () => {
    assert.equal(await run([BEN], (tx) => tx(tickets).get(1)), undefined);
    assert.deepEqual(await run([BEN], (tx) => tx(tickets).select()), []);
    await assert.rejects(
      run([BEN], (tx) => tx(tickets).update(1, [['=', 'seats', 2]])),
      wrongKey,
    );
    await assert.rejects(
      run([BEN], (tx) => tx(tickets).replace({ id: 1, owner: BEN })),
      wrongKey,
    );
    await assert.rejects(
      run([BEN], (tx) => tx(tickets).delete(1)),
      wrongKey,
    );
  });

  it('explains a key of the wrong type, case or length', async () => {
    const owner = ANN.toUpperCase();
    await assert.rejects(
      run([owner], (tx) => tx(tickets).insert({ id: 2, owner })),
      /a UUID in lower case/,
    );
    await assert.rejects(
      run([owner], (tx) => tx(tickets).select()),
      /a UUID in lower case/,
    );
    await assert.rejects(
      run([5], (tx) => tx(orders).get(['5', 1])),
      /the same type/,
    );
    await assert.rejects(
      run([5], (tx) => tx(orders).count()),
      /the same type/,
    );
    await assert.rejects(
      run(['ada', 1], (tx) => tx(orders).count()),
      /one value for each/,
    );
  });

  it('rejects a write in a query, and a write to a space that is not sharded', async () => {
    await assert.rejects(
      run(['ada'], (tx) => tx(orders).delete(['ada', 1]), false),
      /Make it a mutation/,
    );
    await assert.rejects(
      run(['ada'], (tx) => tx(rates).insert({ id: 'x' })),
      /only one replica set/,
    );
    assert.deepEqual(await run(['ada'], (tx) => tx(rates).select()), []);
  });

  it('cannot get an index that would take the place of a field in conditions', () => {
    const declare = (total: readonly ('customer' | 'total')[]): unknown =>
      defineSpace({
        name: 'order',
        fields: { customer: 'string', total: 'unsigned' },
        primaryKey: ['customer'],
        shardingKey: ['customer'],
        indexes: { total: { parts: total as ['total'] } },
      });
    assert.throws(
      () => declare(['customer', 'total']),
      /indexes.total: .* such as "customer_total"/,
    );
    assert.doesNotThrow(() => declare(['total', 'customer']));
  });

  it('reports an update of a missing row', async () => {
    await assert.rejects(
      run(['ada'], (tx) => tx(orders).update(['ada', 999], [])),
      { code: 'NOT_FOUND' },
    );
  });

  it('keeps no invalid update, even if the function catches the error', async () => {
    await run([ANN], (tx) =>
      assert.throws(() => tx(tickets).update(1, [['+', 'seats', 9]]), { field: 'seats' }),
    );
    assert.equal((await run([ANN], (tx) => tx(tickets).getOrThrow(1))).seats, 1);
  });

  it('lets older code replace a row without erasing or seeing a newer field', async () => {
    const row = { id: 1, owner: ANN, seats: 1 };
    assert.deepEqual(await run([ANN], (tx) => tx(tickets).replace(row)), row);
    assert.equal((await run([ANN], (tx) => tx(newerTickets).getOrThrow(1))).note, 'aisle');
  });

  it('selects, counts and pages exactly the matching rows, in order', async () => {
    const columns = {
      primary: ['customer', 'id'],
      total: ['total', 'customer', 'id'],
      own_total: ['customer', 'total', 'id'],
      id_last: ['id', 'customer'],
    } as const;
    const tests = {
      '=': (a: number, b: number) => a === b,
      '<': (a: number, b: number) => a < b,
      '>=': (a: number, b: number) => a >= b,
    };
    const pick = <T>(items: readonly T[]): T => items[random.integer(items.length)]!;
    for (let round = 0; round < 120; round++) {
      const customer = pick(['ada', 'bob', 'cy', 'nobody', undefined]);
      const conditions = Array.from(
        { length: random.integer(3) },
        () =>
          [
            pick(['=', '<', '>='] as const),
            pick(['total', 'id'] as const),
            random.integer(20),
          ] as const,
      );
      const options = {
        index: pick(Object.keys(columns) as (keyof typeof columns)[]),
        order: pick(['asc', 'desc'] as const),
      };
      const sortKey = (row: (typeof all)[number]): string =>
        columns[options.index]
          .map((name) => String(row[name]).padStart(5, name === 'customer' ? '' : '0'))
          .join(' ');
      const expected = all
        .filter((row) => (customer ?? row.customer) === row.customer)
        .filter((row) =>
          conditions.every(([operator, field, value]) => tests[operator](row[field], value)),
        )
        .toSorted((a, b) => (sortKey(a) < sortKey(b) === (options.order === 'asc') ? -1 : 1));
      const first = 1 + random.integer(Math.max(3, expected.length));
      const found = await run(customer === undefined ? undefined : [customer], (tx) => {
        const space = tx(orders);
        const pages: Page<unknown>[] = [];
        do pages.push(space.page(conditions, { ...options, first, after: pages.at(-1)?.next }));
        while (pages.at(-1)?.next !== null);
        return {
          rows: space.select(conditions, options),
          count: space.count(conditions),
          paged: pages.flatMap(({ rows }) => rows),
          pages: pages.length,
        };
      });
      const pages = Math.max(1, Math.ceil(expected.length / first));
      const label = JSON.stringify({ customer, conditions, options, first });
      assert.deepEqual(
        found,
        { rows: expected, count: expected.length, paged: expected, pages },
        label,
      );
    }
  });

  it('has no default limit, and orders by the primary key', async () => {
    const bobs = all.filter(({ customer }) => customer === 'bob');
    assert.deepEqual(await run(['bob'], (tx) => tx(orders).select()), bobs);
  });

  it('pages a space whose primary key lacks the sharding key, in both directions', async () => {
    await run([BEN], (tx) => [5, 3, 4].map((id) => tx(tickets).insert({ id, owner: BEN })));
    for (const order of ['asc', 'desc'] as const) {
      const ids = await run([BEN], (tx) => {
        const one = tx(tickets).page([], { first: 2, order });
        const two = tx(tickets).page([], { first: 2, order, after: one.next });
        return [...one.rows, ...two.rows].map(({ id }) => id);
      });
      assert.deepEqual(ids, order === 'asc' ? [3, 4, 5] : [5, 4, 3]);
    }
  });

  it('rejects a damaged cursor, and that of another listing', async () => {
    const { next } = await run(['ada'], (tx) => tx(orders).page([], { first: 1 }));
    assert.match(next!, /^[\w-]+$/);
    const invalid = { code: 'REQUEST_INVALID', field: 'after' };
    for (const after of ['', 'x', '!!!', next!.slice(0, -2), `A${next}`])
      await assert.rejects(
        run(['ada'], (tx) => tx(orders).page([], { first: 1, after })),
        invalid,
      );
    await assert.rejects(
      run(['bob'], (tx) => tx(orders).page([], { first: 1, after: next })),
      invalid,
    );
    await assert.rejects(
      run(['ada'], (tx) => tx(orders).page([], { first: 1, after: next, order: 'desc' })),
      invalid,
    );
  });

  it('visits each row once, as it was, whatever the loop writes', async () => {
    const ids = Array.from({ length: 600 }, (_, id) => id);
    const customer = 'dee';
    await run([customer], (tx) => ids.map((id) => tx(orders).insert({ customer, id, total: id })));
    const totals = await run([customer], (tx) => {
      const seen: number[] = [];
      for (const { id, total } of tx(orders).pairs([], { index: 'own_total', first: 5000 })) {
        seen.push(total);
        tx(orders).update([customer, id], [['+', 'total', 1000]]);
      }
      return seen;
    });
    assert.deepEqual(totals, ids);

    const writes: ((tx: Transaction, id: number) => unknown)[] = [
      (tx, id) => tx(orders).insert({ customer, id: id + 10_000, total: 0 }),
      (tx, id) => tx(orders).replace({ customer, id: id + 20_000, total: 0 }),
      (tx, id) => tx(orders).upsert({ customer, id: id + 40_000, total: 0 }, []),
      (tx, id) => tx(orders).delete([customer, Math.abs(599 - id)]),
    ];
    for (const write of writes) {
      await run([customer], (tx) => {
        const expected = tx(orders).select();
        const seen: unknown[] = [];
        for (const row of tx(orders).pairs([], { first: 2 * expected.length })) {
          seen.push(row);
          write(tx, row.id);
        }
        assert.deepEqual(seen, expected, String(write));
      });
    }
  });

  it('lets a function delete the rows that it iterates over', async () => {
    const counts = await run(['bob'], (tx) => {
      let deleted = 0;
      for (const { id } of tx(orders).pairs())
        deleted += Number(tx(orders).delete(['bob', id]) !== undefined);
      return [deleted, tx(orders).count()];
    });
    assert.deepEqual(counts, [1100, 0]);
  });
});
