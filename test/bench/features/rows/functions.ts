/** Mutations and queries, called by the Node client. */
import { randomUUID } from 'node:crypto';
import { atMost } from '../../comparison.ts';
import * as data from '../data.ts';
import type { Effect } from '../effect.ts';
import {
  ADDS_BALANCE,
  aDraft,
  aLargeOwner,
  anAccount,
  aSmallOwner,
  type Caller,
  failing,
  functionCalls,
  hasRows,
  INSERTS_DRAFT,
  isRowOf,
  type Operation,
  reading,
  STAMPS_BALANCE,
  writing,
} from '../operations.ts';
import type { Row } from '../row.ts';
import { inClient, redis, tarantool, through } from '../transports.ts';

const { FEW, idOf, LARGE, ownerOf, SMALL, times } = data;
const STORAGE = ['storage'] as const;
const SCANS = { callers: 16 };
const THOUSAND_LINES = data.linesOf(1000);
const ITEMS = data.allItems();

function besideTarantool(operation: Operation<Caller>): Pick<Row, 'measure' | 'baseline'> {
  return { measure: inClient(operation), baseline: tarantool(operation) };
}

const sumOfPrices = (items: readonly { readonly price: number }[]): number =>
  items.reduce((sum, { price }) => sum + price, 0);
const equals = (expected: number) => (result: unknown) => result === expected;
const stamps = (space: string, field = 'revision'): Effect => ({ kind: 'stamps', space, field });
const anItem = (at: number) => ({ ...aSmallOwner(at), n: at % 97 });
const twentyItems = (at: number) => ({
  ...aSmallOwner(at),
  ns: times(20, (each) => (at + 37 * each) % SMALL.rows),
});
const isAllPrices = equals(sumOfPrices(ITEMS));
const ALL_ITEMS = { callers: 1, units: ITEMS.length };

const aScore = (at: number) => ({ ...aLargeOwner(at), n: (7 * at) % LARGE.rows });
const isRank = (rank: unknown, at: number): boolean => rank === LARGE.rows - 1 - aScore(at).n;
const rank = inClient(reading('rank', aScore, isRank));
const PRICES = Uint16Array.from(ITEMS, ({ price }) => price).sort();
const DEARER = times(1000, (price) => PRICES.length - 1 - PRICES.lastIndexOf(price));

const ARCHIVED = SMALL.count * SMALL.rows;
const allArchived = (name: 'archivedInAll' | 'archivedInSlices'): Row['measure'] =>
  inClient(reading(name, () => undefined, equals(ARCHIVED), { callers: 1, units: ARCHIVED }));

const readRows: readonly Row[] = [
  {
    name: 'fn-get',
    about: 'a query with one get',
    ...besideTarantool(functionCalls.get),
    goal: atMost(2),
  },
  {
    name: 'fn-get-many-20',
    about: 'getMany of 20 keys',
    ...besideTarantool(reading('getMany', twentyItems, hasRows(20, SMALL))),
  },
  {
    name: 'fn-in-20',
    about: 'a select with `in` and 20 values',
    measure: inClient(reading('among', twentyItems, hasRows(20, SMALL))),
    baseline: 'fn-get-many-20',
    compares: STORAGE,
    goal: atMost(3),
  },
  {
    name: 'fn-last-10',
    about: "a key's last ten rows",
    ...besideTarantool(reading('last', aLargeOwner, hasRows(10, LARGE))),
  },
  {
    name: 'fn-status-10',
    about: "a key's last ten rows with a status, by a secondary index",
    measure: inClient(reading('lastPaid', aLargeOwner, hasRows(10, LARGE))),
    baseline: 'fn-last-10',
    compares: STORAGE,
    goal: atMost(1.4),
  },
  {
    name: 'fn-range-10',
    about: 'ten rows between two bounds',
    measure: inClient(
      reading('between', (at) => ({ ...aLargeOwner(at), n: at % 900 }), hasRows(10, LARGE)),
    ),
    baseline: 'fn-last-10',
    compares: STORAGE,
  },
  {
    name: 'fn-page-first',
    about: 'the first page of 20 rows',
    measure: inClient(
      reading('page', aLargeOwner, (page, at) =>
        hasRows(20, LARGE)((page as { rows: unknown }).rows, at),
      ),
    ),
    baseline: 'fn-last-10',
  },
  {
    name: 'fn-page-later',
    about: 'the second page of 20 rows',
    measure: through(async ({ store }) => {
      const pages = await Promise.all(times(LARGE.count, (at) => store.page(aLargeOwner(at))));
      return (at: number) =>
        store.page({ ...aLargeOwner(at), after: pages[at % LARGE.count]?.next ?? '' });
    })({ run: async (secondPage, at) => (await secondPage(at)).rows.at(-1)?.n === 39 }),
    baseline: 'fn-page-first',
  },
  {
    name: 'fn-list-100',
    about: 'a query that returns 100 rows',
    ...besideTarantool(functionCalls.list),
  },
  {
    name: 'fn-list-output',
    about: '100 rows through an `output` schema',
    measure: inClient(reading('listWithOutput', aSmallOwner, hasRows(100, SMALL))),
    baseline: 'fn-list-100',
  },
  {
    name: 'fn-typed-list',
    about: '100 rows with two decimals, a datetime and a UUID each',
    measure: inClient(reading('listInvoices', aSmallOwner, hasRows(100, SMALL), SCANS)),
    baseline: 'fn-list-100',
    compares: STORAGE,
    goal: atMost(3.2),
  },
  {
    name: 'fn-typed-compare',
    about: 'comparing two decimals in each of 100 rows',
    measure: inClient(reading('countAboveFee', aSmallOwner, equals(100), SCANS)),
    baseline: 'fn-list-100',
    compares: STORAGE,
  },
  {
    name: 'fn-nested-get',
    about: 'a get of a row with nested maps and 20 lines',
    measure: inClient(
      reading(
        'getCart',
        (at) => ({ id: idOf(at, FEW) }),
        (row, at) => isRowOf(row, idOf(at, FEW)),
      ),
    ),
    baseline: 'fn-get',
  },
  {
    name: 'fn-count-1000',
    about: "counting a key's 1,000 rows",
    ...besideTarantool(reading('count', aLargeOwner, equals(1000))),
  },
  {
    name: 'fn-count-index',
    about: 'counting 100 of them by a secondary index',
    ...besideTarantool(reading('countPaid', aLargeOwner, equals(100))),
  },
  {
    name: 'fn-rank',
    about: "a rank among a key's 1,000 rows",
    measure: rank,
    baseline: 'fn-get',
    compares: STORAGE,
    goal: atMost(2),
  },
  {
    name: 'fn-rank-redis',
    about: 'the same beside ZREVRANK',
    measure: rank,
    baseline: redis({
      run: async (connection, at) => {
        const { owner, n } = aScore(at);
        return isRank(await connection.zrevrank(owner, n), at);
      },
    }),
  },
  {
    name: 'fn-filter-1000',
    about: 'finding ten of them without an index',
    ...besideTarantool(reading('filter', aLargeOwner, hasRows(10, LARGE), SCANS)),
  },
  {
    name: 'fn-sum-1000',
    about: 'adding them up with `pairs`',
    ...besideTarantool(
      reading(
        'total',
        aLargeOwner,
        equals(sumOfPrices(data.itemsOf({ ...LARGE, count: 1 }))),
        SCANS,
      ),
    ),
  },
  {
    name: 'fn-all-10',
    about: 'a queryAll of ten rows from each replica set',
    ...besideTarantool(
      reading(
        'cheapest',
        () => undefined,
        (rows) => Array.isArray(rows) && rows.length === 10,
      ),
    ),
  },
  {
    name: 'fn-rank-all',
    about: 'a rank among about 40,000 rows of all keys, by a queryAll',
    measure: inClient(
      reading(
        'rankInAll',
        (at) => at % 1000,
        (count, at) => count === DEARER[at % 1000],
      ),
    ),
    baseline: 'fn-all-10',
  },
  {
    name: 'fn-all-sum',
    about: 'one row of a queryAll that adds up a space',
    ...besideTarantool(reading('totalOfAll', () => undefined, isAllPrices, ALL_ITEMS)),
  },
  {
    name: 'fn-all-sliced',
    about: 'the same with `sliced`',
    measure: inClient(reading('totalInSlices', () => undefined, isAllPrices, ALL_ITEMS)),
    baseline: 'fn-all-sum',
  },
  {
    name: 'fn-disk-get',
    about: 'a get in a disk space, or in vinyl',
    ...besideTarantool(
      reading('getArchived', anItem, (row, at) => isRowOf(row, ownerOf(SMALL, at))),
    ),
  },
  {
    name: 'fn-disk-list',
    about: '100 rows from a disk space, or from vinyl',
    ...besideTarantool(reading('listArchived', aSmallOwner, hasRows(100, SMALL), SCANS)),
    goal: atMost(1.5),
  },
  {
    name: 'fn-disk-all',
    about: 'one row of a queryAll that scans a disk space',
    measure: allArchived('archivedInAll'),
    baseline: 'fn-all-sum',
  },
  {
    name: 'fn-disk-all-sliced',
    about: 'the same with `sliced`',
    measure: allArchived('archivedInSlices'),
    baseline: 'fn-disk-all',
  },
  {
    name: 'fn-reference-get',
    about: 'a get in a reference space',
    measure: inClient(
      reading(
        'quote',
        (at) => ({ id: idOf(at), sku: `sku-${at % data.TARIFFS}` }),
        (row, at) => isRowOf(row, `sku-${at % data.TARIFFS}`),
      ),
    ),
    baseline: 'fn-get',
  },
];

const writeRows: readonly Row[] = [
  {
    name: 'fn-update',
    about: 'a mutation with one update',
    ...besideTarantool(functionCalls.update),
    goal: atMost(2),
  },
  {
    name: 'fn-idempotent',
    about: 'the same with an idempotency key',
    measure: inClient(
      writing('update', anAccount, { effect: ADDS_BALANCE }, () => ({
        idempotencyKey: randomUUID(),
      })),
    ),
    baseline: 'fn-update',
  },
  {
    name: 'fn-insert',
    about: 'a mutation with one insert',
    ...besideTarantool(
      writing('insert', (at) => ({ owner: aDraft(at).owner, n: at }), { effect: INSERTS_DRAFT }),
    ),
  },
  {
    name: 'fn-replace',
    about: "a replace, with the space's validator as the input schema",
    ...besideTarantool(writing('replace', (at) => data.accountOf(at), { effect: STAMPS_BALANCE })),
  },
  {
    name: 'fn-write-100',
    about: 'one of 100 replaces in a mutation',
    ...besideTarantool(
      writing('replaceMany', (at) => ({ ...aSmallOwner(at), price: at }), {
        ...{ callers: 16, units: 100 },
        effect: stamps('draft', 'price'),
      }),
    ),
  },
  {
    name: 'fn-input-1000',
    about: 'one of 1,000 objects in an input',
    ...besideTarantool(
      reading('countLines', (at) => ({ id: idOf(at), lines: THOUSAND_LINES }), equals(1000), {
        callers: 8,
        units: 1000,
      }),
    ),
  },
  {
    name: 'fn-typed-insert',
    about: 'an insert of two decimals, a datetime and a UUID',
    measure: inClient(
      writing('putInvoice', (at) => data.invoiceOf(aDraft(at).owner, at), {
        effect: { ...INSERTS_DRAFT, space: 'invoice' },
      }),
    ),
    baseline: 'fn-insert',
  },
  {
    name: 'fn-nested-put',
    about: 'a replace of a row with nested maps and 20 validated lines',
    measure: inClient(writing('putCart', (at) => data.cartOf(at), { effect: stamps('cart') })),
    baseline: 'fn-replace',
  },
  {
    name: 'fn-text-put',
    about: 'a replace of a row with 10 KB of text',
    measure: inClient(writing('putArticle', data.articleOf, { effect: stamps('article') })),
    baseline: 'fn-replace',
  },
  {
    name: 'fn-indexed-put',
    about: 'a replace with a default, a collated index and a multikey index',
    measure: inClient(writing('putContact', data.contactOf, { effect: stamps('contact') })),
    baseline: 'fn-replace',
  },
  {
    name: 'fn-disk-update',
    about: 'an update in a disk space, or in vinyl',
    ...besideTarantool(
      writing('updateArchived', anItem, {
        effect: { kind: 'adds', space: 'archive', field: 'price' },
      }),
    ),
  },
  {
    name: 'fn-reference-put',
    about: 'changing one of 10,000 reference rows, and reading a copy',
    measure: through((bed) => bed.store)({
      callers: 1,
      async run(store, at) {
        await store.putTariffs([{ sku: 'sku-0', price: at }]);
        return (await store.quote({ id: idOf(at), sku: 'sku-0' }))?.price === at;
      },
    }),
    baseline: 'fn-update',
  },
];

const errorRows: readonly Row[] = [
  {
    name: 'fn-app-error',
    about: 'a mutation that throws an AppError',
    measure: inClient(functionCalls.refuse),
    baseline: 'fn-update',
    goal: atMost(2.3),
  },
  {
    name: 'fn-not-found',
    about: 'getOrThrow of a missing row',
    measure: inClient(failing('getOrThrow', (at) => ({ id: `missing-${at}` }), 'NOT_FOUND')),
    baseline: 'fn-get',
  },
  {
    name: 'fn-duplicate',
    about: 'an insert of an existing key',
    measure: inClient(failing('insertAccount', (at) => data.accountOf(at), 'DUPLICATE_KEY')),
    baseline: 'fn-replace',
  },
  {
    name: 'fn-invalid',
    about: 'an input that fails its schema',
    measure: inClient(failing('update', (at) => ({ id: at }), 'REQUEST_INVALID')),
    baseline: 'fn-update',
  },
];

export const functionRows: readonly Row[] = [...readRows, ...writeRows, ...errorRows];
