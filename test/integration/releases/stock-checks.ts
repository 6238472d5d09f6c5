/** Checks the reference space, path indexes, renamed field, awaited jobs and merge that `stock.ts` lists. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Client } from '@tonearm/runtime/client';
import { drafts, items } from '../../local/fixtures/releases/catalog/spaces.ts';
import { conflictsOf, mergeProgressOf } from '../../local/fixtures/releases/merge-records.ts';
import type { Shop } from '../../local/fixtures/releases/shop.ts';
import {
  catalogOf,
  DRAFTS,
  itemsOf,
  MERGED_SET,
  orderAll,
  ratesOf,
  type Stock,
} from '../../local/fixtures/releases/stock.ts';
import { ROUNDS } from '../../local/fixtures/releases/trade.ts';

const FIRST = { first: 100 };
const ORDERED = ROUNDS.reduce((sum, count) => sum + count, 0);
/** The items once the pending jobs have run. */
const SETTLED_ITEMS = [
  ...itemsOf(0).map((item) => ({ ...item, stock: ORDERED })),
  ...ROUNDS.flatMap((round) => itemsOf(round)),
];

async function assertOrdered(client: Client, round: number): Promise<void> {
  for (const result of await Promise.all(orderAll(client, round)))
    assert.deepEqual(result, { ordered: round });
}

async function assertStock(client: Client, stock: number): Promise<void> {
  for (const { sku } of itemsOf(0))
    assert.equal((await client.space(items).get(sku))?.stock, stock);
}

/** Repeats the calls whose jobs are pending, and resumes those jobs. */
export async function runPendingOrders(shop: Shop, client: Client): Promise<void> {
  await assertOrdered(client, 1);
  const calls = orderAll(client, 2, 3000);
  await Promise.all(calls.map((call) => assert.rejects(call, { code: 'JOB_STILL_RUNNING' })));
  await assertStock(client, 1);
  await shop.configure('jobs/resume', { name: 'restock' });
}

async function assertRates(client: Client): Promise<void> {
  const stored = new Map(ROUNDS.flatMap(ratesOf).map((rate) => [rate.currency, rate]));
  const assertCopies = async (expected: readonly object[]): Promise<void> => {
    for (const { sku } of SETTLED_ITEMS) {
      const rates = await catalogOf(client).ratesAt({ sku });
      assert.deepEqual(
        new Set(rates.filter(({ currency }) => currency !== 'load')),
        new Set(expected),
      );
    }
  };
  await assertCopies([...stored.values()]);
  const added = { currency: 'USD', cents: 7 };
  await catalogOf(client).setRate(added, { waitFor: 'copies' });
  await assertCopies([...stored.values(), added]);
}

async function assertPathIndexes(client: Client): Promise<void> {
  const space = client.space(items);
  const assertFinds = async (all: typeof SETTLED_ITEMS): Promise<void> => {
    assert.deepEqual(
      new Set(await space.select([['=', 'city', 'Köln']], FIRST)),
      new Set(all.filter(({ maker }) => maker.city === 'Köln')),
    );
    for (const tag of ['tea', 'round 0']) {
      assert.deepEqual(
        new Set(await space.select([['=', 'tag', tag]], FIRST)),
        new Set(all.filter(({ tags }) => tags.includes(tag))),
      );
    }
  };
  await assertFinds(SETTLED_ITEMS);
  const added = itemsOf(3)[0]!;
  await space.insert(added);
  await assertFinds([...SETTLED_ITEMS, added]);
}

async function assertRenamedField(client: Client): Promise<void> {
  const space = client.space(items);
  for (const item of SETTLED_ITEMS)
    assert.deepEqual(await space.select([['=', 'title', item.title]], FIRST), [item]);
  await space.update('tea-0', [['=', 'title', 'Green tea']]);
  assert.equal((await space.get('tea-0'))?.title, 'Green tea');
  assert.partialDeepStrictEqual(
    await client.call('crud.get', ['item', 'tea-0', { fields: ['label'] }]),
    {
      rows: [['Green tea']],
    },
  );
}

async function assertMerge(shop: Shop, client: Client, stock: Stock): Promise<void> {
  const space = client.space(drafts);
  assert.deepEqual(await space.get(DRAFTS.merged.id), DRAFTS.merged);
  assert.deepEqual(await space.get(DRAFTS.surviving.id), DRAFTS.surviving);
  assert.deepEqual(await mergeProgressOf(shop), stock.progress);
  const listed = await conflictsOf(shop);
  assert.partialDeepStrictEqual(listed, stock.conflicts);
  assert.partialDeepStrictEqual(listed, {
    total: 1,
    conflicts: [
      { reason: 'written', changes: [{ lost: DRAFTS.lost, surviving: DRAFTS.surviving }] },
    ],
  });
  const body = { replicaSet: MERGED_SET, side: 'lost' };
  const outcome = await shop.admin('repair/conflicts/resolve', { method: 'POST', body });
  assert.deepEqual(outcome, { resolved: 1, failed: [], unresolved: 0, next: null });
  assert.deepEqual(await space.get(DRAFTS.lost.id), DRAFTS.lost);
}

/** Runs the checks as subtests. `runPendingOrders` must have been called. */
export async function testStock(t: TestContext, shop: Shop, stock: Stock): Promise<void> {
  const client = await shop.connect();

  await t.test(
    'returns from a repeated awaited call once its jobs have run, each once',
    async () => {
      for (const round of ROUNDS) await assertOrdered(client, round);
      await assertStock(client, ORDERED);
    },
  );

  await t.test('has the reference rows on every storage, and copies a new one', () =>
    assertRates(client),
  );

  await t.test('finds stored and new rows through a nested and a multikey index', () =>
    assertPathIndexes(client),
  );

  await t.test('reads and writes the renamed field, and stores it under its first name', () =>
    assertRenamedField(client),
  );

  await t.test('has the merged row and the record of the merge, and resolves its conflict', () =>
    assertMerge(shop, client, stock),
  );
}
