/** Typed crud in the Node client. */
import { atMost } from '../../comparison.ts';
import { accountOf, allItems, idOf, LARGE, ownerOf, SMALL, times } from '../data.ts';
import {
  ADD_ONE,
  ADDS_BALANCE,
  aDraft,
  crudCalls,
  failsWith,
  functionCalls,
  hasRows,
  INSERTS_DRAFT,
  STAMPS_BALANCE,
  writing,
} from '../operations.ts';
import type { Row } from '../row.ts';
import { inClientCrud, tarantool } from '../transports.ts';

const BATCH = 1000;
const SERVERS = ['router', 'storage'] as const;
const PRICES = allItems().map(({ price }) => price);
const TOTAL = PRICES.reduce((sum, price) => sum + price);
const FROM_500 = PRICES.filter((price) => price >= 500).length;

const ofSmallOwner = (at: number) => [['=', 'owner', ownerOf(SMALL, at)]] as const;

export const crudRows: readonly Row[] = [
  {
    name: 'crud-get',
    about: 'a get',
    measure: inClientCrud(crudCalls.get),
    baseline: tarantool(functionCalls.get),
    compares: SERVERS,
  },
  {
    name: 'crud-get-timeout',
    about: 'a get with `timeoutMs`',
    measure: inClientCrud({
      run: async ({ account }, at) =>
        (await account.get(idOf(at), { timeoutMs: 5000 }))?.id === idOf(at),
    }),
    baseline: 'crud-get',
    goal: atMost(1.6),
  },
  {
    name: 'crud-get-fields',
    about: 'a get with `fields`',
    measure: inClientCrud({
      run: async ({ account }, at) =>
        (await account.get(idOf(at), { fields: ['tier'] }))?.tier === 'basic',
    }),
    baseline: 'crud-get',
  },
  {
    name: 'crud-get-many',
    about: 'one of 100 keys in getMany',
    measure: inClientCrud({
      callers: 4,
      units: 100,
      async run({ account }, at) {
        const ids = times(100, (each) => idOf(100 * at + each));
        const rows = await account.getMany(ids);
        return ids.every((id, each) => rows[each]?.id === id);
      },
    }),
    baseline: 'crud-get',
  },
  {
    name: 'crud-insert',
    about: 'an insert',
    measure: inClientCrud({
      effect: INSERTS_DRAFT,
      run: async ({ draft }, at) => (await draft.insert(aDraft(at))).n === at,
    }),
    baseline: tarantool(writing('insert', aDraft, { effect: INSERTS_DRAFT })),
    compares: SERVERS,
  },
  {
    name: 'crud-replace',
    about: 'a replace',
    measure: inClientCrud({
      effect: STAMPS_BALANCE,
      run: async ({ account }, at) => (await account.replace(accountOf(at))).balance === at,
    }),
    baseline: 'crud-insert',
    goal: atMost(1.3),
  },
  {
    name: 'crud-update',
    about: 'an update',
    measure: inClientCrud(crudCalls.update),
    baseline: 'crud-insert',
  },
  {
    name: 'crud-upsert',
    about: 'an upsert of an existing row',
    measure: inClientCrud({
      effect: ADDS_BALANCE,
      run: ({ account }, at) => account.upsert(accountOf(at), ADD_ONE).then(() => true),
    }),
    baseline: 'crud-insert',
  },
  {
    name: 'crud-insert-delete',
    about: 'an insert, or the delete of its row',
    measure: inClientCrud({
      units: 2,
      effect: { ...INSERTS_DRAFT, amount: 0 },
      async run({ draft }, at) {
        const { owner, n } = await draft.insert(aDraft(at));
        return (await draft.delete([owner, n]))?.n === at;
      },
    }),
    baseline: 'crud-insert',
  },
  {
    name: 'crud-duplicate',
    about: 'an insert of an existing key',
    measure: inClientCrud({
      run: ({ account }, at) => failsWith('DUPLICATE_KEY', account.insert(accountOf(at))),
    }),
    baseline: 'crud-insert',
  },
  {
    name: 'crud-replace-many',
    about: 'one of 1,000 rows in replaceMany',
    measure: inClientCrud({
      callers: 2,
      units: BATCH,
      effect: STAMPS_BALANCE,
      async run({ account }, at) {
        const rows = times(BATCH, (each) => accountOf(BATCH * at + each, at));
        return (await account.replaceMany(rows)).rows.length === BATCH;
      },
    }),
    baseline: 'crud-insert',
  },
  {
    name: 'crud-select-key',
    about: "a key's first ten rows",
    measure: inClientCrud(crudCalls.select),
    baseline: 'fn-last-10',
  },
  {
    name: 'crud-select-100',
    about: "a key's 100 rows",
    measure: inClientCrud({
      run: async ({ item }, at) => hasRows(100, SMALL)(await item.select(ofSmallOwner(at)), at),
    }),
    baseline: 'fn-list-100',
  },
  {
    name: 'crud-select-range',
    about: 'ten rows of a range on both replica sets',
    measure: inClientCrud({
      async run({ item }, at) {
        const rows = await item.select([['>=', 'price', at % 900]], { first: 10 });
        return rows.length === 10 && rows[0]?.price === at % 900;
      },
    }),
    baseline: 'fn-all-10',
  },
  {
    name: 'crud-page',
    about: "a key's first page of 20 rows",
    measure: inClientCrud({
      async run({ item }, at) {
        const { rows, next } = await item.page(ofSmallOwner(at), { first: 20 });
        return next !== null && hasRows(20, SMALL)(rows, at);
      },
    }),
    baseline: 'fn-page-first',
    goal: atMost(2.5),
  },
  {
    name: 'crud-pairs',
    about: 'one row of `pairs` over a space',
    measure: inClientCrud({
      callers: 1,
      units: PRICES.length,
      async run({ item }) {
        let total = 0;
        for await (const { price } of item.pairs()) total += price;
        return total === TOTAL;
      },
    }),
    baseline: 'fn-all-sum',
  },
  {
    name: 'crud-count-key',
    about: "counting a key's 1,000 rows",
    measure: inClientCrud({
      callers: 16,
      run: async ({ item }, at) =>
        (await item.count([['=', 'owner', ownerOf(LARGE, at)]])) === LARGE.rows,
    }),
    baseline: 'fn-count-1000',
  },
  {
    name: 'crud-count-range',
    about: 'counting a range of about 20,000 rows',
    measure: inClientCrud({
      callers: 2,
      run: async ({ item }) =>
        (await item.count([['>=', 'price', 500]], { timeoutMs: 30_000 })) === FROM_500,
    }),
    baseline: tarantool({
      callers: 2,
      run: async (call) => (await call('countFromPrice', 500)) === FROM_500,
    }),
    compares: SERVERS,
  },
];
