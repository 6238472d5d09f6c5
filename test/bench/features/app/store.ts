/**
 * The storage roles of the measured application. All functions share one process, because V8 optimizes the runtime for
 * a lone function in ways that no real application enjoys.
 */
import {
  AppError,
  defineRole,
  externalJob,
  job,
  mutation,
  mutationJob,
  query,
  queryAll,
  type ReadTransaction,
  reference,
  stream,
} from '@tonearm/runtime/role';
import { z } from 'zod';
import { itemOf } from '../data.ts';
import { mergeSurveys, surveyOf } from '../effect.ts';
import * as spaces from './spaces.ts';

const { account, archive, article, cart, contact, draft, invoice, item, score, tariff } = spaces;

const id = z.object({ id: z.string() });
const owner = z.object({ owner: z.string() });
const byId = { input: id, by: 'id' } as const;
const byOwner = { input: owner, by: 'owner' } as const;
const byItem = { input: owner.extend({ n: z.int() }), by: 'owner' } as const;
const byItems = { input: owner.extend({ ns: z.array(z.int()) }), by: 'owner' } as const;
const byAward = { input: spaces.award.validator, by: 'owner' } as const;
const byPair = { input: id.extend({ to: z.string() }), by: 'id' } as const;

const ADD_ONE = [['+', 'balance', 1]] as const;
const DAY_MS = 86_400_000;

const sum = (parts: readonly number[]): number => parts.reduce((all, part) => all + part, 0);

function sumOfPrices(tx: ReadTransaction): number {
  let total = 0;
  for (const row of tx(item).pairs()) total += row.price;
  return total;
}

function archivedRows(tx: ReadTransaction): number {
  return Array.from(tx(archive).pairs()).length;
}

/** The number of jobs and stream events that this instance has handled. */
let handled = 0;

function countHandled(more: number): void {
  handled += more;
}

const task = job({ name: 'task', input: id, run: () => countHandled(1) });
const timer = job({ name: 'timer', input: id, run: () => undefined });
export const outsideTask = externalJob({ name: 'outside-task', input: id });
const credit = mutationJob({
  name: 'credit',
  ...byId,
  run(tx, input) {
    tx(account).update(input.id, ADD_ONE);
    countHandled(1);
  },
});

export const rewriteItems = mutationJob({
  name: 'rewrite-items',
  forEach: item,
  run(tx, row) {
    tx(item).update([row.owner, row.n], [['=', 'price', row.price]]);
    countHandled(1);
  },
});

const reads = {
  get: query({ ...byId, run: (tx, input) => tx(account).get(input.id) }),
  getOrThrow: query({ ...byId, run: (tx, input) => tx(account).getOrThrow(input.id) }),
  getItem: query({ ...byItem, run: (tx, { owner, n }) => tx(item).get([owner, n]) }),
  getMany: query({
    ...byItems,
    run: (tx, { owner, ns }) => tx(item).getMany(ns.map((n) => [owner, n] as const)),
  }),
  among: query({ ...byItems, run: (tx, { ns }) => tx(item).select([['in', 'n', ns]]) }),
  list: query({ ...byOwner, run: (tx) => tx(item).select() }),
  listWithOutput: query({
    ...byOwner,
    output: z.array(item.validator),
    run: (tx) => tx(item).select(),
  }),
  last: query({ ...byOwner, run: (tx) => tx(item).select([], { order: 'desc', first: 10 }) }),
  lastPaid: query({
    ...byOwner,
    run: (tx) => tx(item).select([['=', 'status', 'paid']], { order: 'desc', first: 10 }),
  }),
  between: query({
    ...byItem,
    run: (tx, { n }) =>
      tx(item).select([
        ['>=', 'n', n],
        ['<', 'n', n + 10],
      ]),
  }),
  filter: query({ ...byOwner, run: (tx) => tx(item).select([['=', 'title', 'Title 7']]) }),
  page: query({
    input: owner.extend({ after: z.string().optional() }),
    by: 'owner',
    run: (tx, { after }) => tx(item).page([], { first: 20, after }),
  }),
  count: query({ ...byOwner, run: (tx) => tx(item).count() }),
  countPaid: query({ ...byOwner, run: (tx) => tx(item).count([['=', 'status', 'paid']]) }),
  total: query({ ...byOwner, run: sumOfPrices }),
  listInvoices: query({ ...byOwner, run: (tx) => tx(invoice).select() }),
  countAboveFee: query({
    ...byOwner,
    run: (tx) =>
      tx(invoice)
        .select()
        .filter(({ amount, fee }) => amount > fee).length,
  }),
  getCart: query({ ...byId, run: (tx, input) => tx(cart).get(input.id) }),
  getArchived: query({ ...byItem, run: (tx, { owner, n }) => tx(archive).get([owner, n]) }),
  listArchived: query({ ...byOwner, run: (tx) => tx(archive).select([], { first: 100 }) }),
  archivedInAll: queryAll({ run: archivedRows, merge: sum }),
  archivedInSlices: queryAll({ sliced: true, run: archivedRows, merge: sum }),
  quote: query({
    input: id.extend({ sku: z.string() }),
    by: 'id',
    run: (tx, { sku }) => tx(tariff).get(sku),
  }),
  cheapest: queryAll({
    run: (tx) => tx(item).select([['>=', 'price', 50]], { first: 10 }),
    merge: (parts) => parts.flat().slice(0, 10),
  }),
  priceInAll: queryAll({
    input: byItem.input,
    watchEveryMs: 50,
    run: (tx, { owner, n }) => tx(item).get([owner, n]),
    merge: (parts) => parts.find((part) => part !== null),
  }),
  rank: query({ ...byItem, run: (tx, { n }) => tx(score).count([['>', 'points', n]]) }),
  rankInAll: queryAll({
    input: z.int(),
    run: (tx, price) => tx(item).count([['>', 'price', price]]),
    merge: sum,
  }),
  totalOfAll: queryAll({ run: sumOfPrices, merge: sum }),
  totalInSlices: queryAll({ sliced: true, run: sumOfPrices, merge: sum }),
};

const writes = {
  update: mutation({ ...byId, run: (tx, input) => void tx(account).update(input.id, ADD_ONE) }),
  replace: mutation({
    input: account.validator,
    by: 'id',
    run: (tx, row) => void tx(account).replace(row),
  }),
  insertAccount: mutation({
    input: account.validator,
    by: 'id',
    run: (tx, row) => void tx(account).insert(row),
  }),
  insert: mutation({
    ...byItem,
    run: (tx, { owner, n }) => void tx(draft).insert(itemOf(owner, n)),
  }),
  award: mutation({ ...byAward, run: (tx, row) => void tx(spaces.award).insert(row) }),
  awardByHand: mutation({
    ...byAward,
    run(tx, row) {
      const { owner, points } = tx(spaces.plainAward).insert(row);
      tx(spaces.awardSum).upsert({ owner, count: 1, points }, [
        ['+', 'count', 1],
        ['+', 'points', points],
      ]);
    },
  }),
  replaceMany: mutation({
    input: owner.extend({ price: z.int() }),
    by: 'owner',
    run(tx, { owner, price }) {
      for (let n = 0; n < 100; n++) tx(draft).replace({ ...itemOf(owner, n), price });
    },
  }),
  setPrice: mutation({
    input: byItem.input.extend({ price: z.int() }),
    by: 'owner',
    run: (tx, { owner, n, price }) => tx(item).update([owner, n], [['=', 'price', price]]).price,
  }),
  refuse: mutation({
    ...byId,
    run() {
      throw new AppError('INSUFFICIENT_FUNDS', { status: 409 });
    },
  }),
  countLines: mutation({
    input: id.extend({ lines: z.array(spaces.line) }),
    by: 'id',
    run: (_tx, { lines }) => lines.length,
  }),
  putInvoice: mutation({
    input: invoice.validator,
    by: 'owner',
    run: (tx, row) => void tx(invoice).insert(row),
  }),
  putCart: mutation({
    input: cart.validator,
    by: 'id',
    run: (tx, row) => void tx(cart).replace(row),
  }),
  putArticle: mutation({
    input: article.validator,
    by: 'id',
    run: (tx, row) => void tx(article).replace(row),
  }),
  putContact: mutation({
    input: contact.validator,
    by: 'id',
    run: (tx, row) => void tx(contact).replace(row),
  }),
  updateArchived: mutation({
    ...byItem,
    run: (tx, { owner, n }) => void tx(archive).update([owner, n], [['+', 'price', 1]]),
  }),
  putTariffs: mutation({
    input: z.array(tariff.validator),
    by: reference,
    run(tx, rows) {
      for (const row of rows) tx(tariff).replace(row);
    },
  }),
};

const backgroundWork = {
  enqueueTask: mutation({ ...byId, run: (tx, input) => void tx.enqueue(task, input) }),
  enqueueOutside: mutation({ ...byId, run: (tx, input) => void tx.enqueue(outsideTask, input) }),
  enqueueCredit: mutation({ ...byPair, run: (tx, { to }) => void tx.enqueue(credit, { id: to }) }),
  setTimer: mutation({
    ...byId,
    run: (tx, input) => tx.enqueue(timer, input, { delayMs: DAY_MS }),
  }),
  cancelTimer: mutation({
    input: id.extend({ job: z.string() }),
    by: 'id',
    run: (tx, input) => tx.cancel(input.job),
  }),
  updateHandled: mutation({
    ...byId,
    run: (tx, input) => void tx(spaces.handledAccount).update(input.id, ADD_ONE),
  }),
  updateConsumed: mutation({
    ...byId,
    run: (tx, input) => void tx(spaces.consumedAccount).update(input.id, ADD_ONE),
  }),
};

/** These tell the suite what the other functions have done. */
const checks = {
  handled: queryAll({ run: () => handled, merge: sum }),
  survey: queryAll({
    input: z.object({ space: z.string(), field: z.string() }),
    run(tx, { space, field }) {
      const found = [...spaces.shardedSpaces, spaces.award.totals.owners].find(
        ({ name }) => name === space,
      );
      if (found === undefined) throw new Error(`There is no sharded space ${space}.`);
      return surveyOf(tx(found).pairs(), field);
    },
    merge: mergeSurveys,
  }),
};

/** `LocalCluster` enables the role of this name on its storages. */
export const store = defineRole({
  name: 'app.roles.storage',
  dependencies: ['crud-storage', 'expiration', 'sharded_queue.storage'],
  spaces: [...spaces.shardedSpaces, tariff],
  functions: { ...reads, ...writes, ...backgroundWork, ...checks },
  jobs: [task, timer, outsideTask, credit, rewriteItems],
  streams: [
    stream({
      name: 'handled',
      spaces: [spaces.handledAccount],
      from: 'now',
      run: (_context, events) => countHandled(events.length),
    }),
    stream({ name: 'consumed', spaces: [spaces.consumedAccount], from: 'now' }),
  ],
});

const addOne = mutation({
  ...byId,
  run: (tx, input) => void tx(account).update(input.id, ADD_ONE),
});

/** Steps change how a whole vshard group serves calls, so this role is enabled only for the rows that need it. */
export const payments = defineRole({
  name: 'app.roles.payments',
  dependencies: [store.name],
  steps: { addOne },
  functions: {
    pay: mutation({
      ...byPair,
      run(tx, input) {
        tx(account).update(input.id, ADD_ONE);
        tx.call(addOne, { id: input.to });
      },
    }),
  },
});
