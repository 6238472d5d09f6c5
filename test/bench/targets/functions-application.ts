/**
 * Implements the same functions as `functions.lua`. The role is named `bench.employees`, because every measured instance
 * is configured to enable a role of that name.
 */
import { runCluster } from '@tonearm/runtime';
import {
  AppError,
  defineRole,
  defineSpace,
  mutation,
  query,
  queryAll,
} from '@tonearm/runtime/role';
import { z } from 'zod';

const wallets = defineSpace({
  name: 'wallet',
  fields: { customer_id: 'string', balance: 'unsigned', orders: 'unsigned' },
  primaryKey: ['customer_id'],
  shardingKey: ['customer_id'],
});

const orders = defineSpace({
  name: 'order',
  fields: { customer_id: 'string', number: 'unsigned', amount: 'unsigned', placed_at: 'unsigned' },
  primaryKey: ['customer_id', 'number'],
  shardingKey: ['customer_id'],
});

const input = z.object({ customer_id: z.string(), amount: z.int().positive() });

const deposit = mutation({
  input,
  by: 'customer_id',
  run(tx, { customer_id, amount }) {
    tx(wallets).replace({ customer_id, balance: amount, orders: 0 });
    return [customer_id];
  },
});

const checkout = mutation({
  input,
  by: 'customer_id',
  run(tx, { customer_id, amount }, { now }) {
    if (tx(wallets).getOrThrow(customer_id).balance < amount)
      throw new AppError('INSUFFICIENT_FUNDS', { status: 409 });
    const wallet = tx(wallets).update(customer_id, [
      ['-', 'balance', amount],
      ['+', 'orders', 1],
    ]);
    tx(orders).insert({ customer_id, number: wallet.orders, amount, placed_at: now });
    return [customer_id, wallet.orders, wallet.balance];
  },
});

const HISTORY = 1000;
const REGULARS = 50;
const byCustomer = { input, by: 'customer_id' } as const;

const fill = mutation({
  ...byCustomer,
  run(tx, { customer_id }, { now }) {
    for (let number = 1; number <= HISTORY; number++)
      tx(orders).insert({ customer_id, number, amount: 1, placed_at: now });
    tx(wallets).update(customer_id, [['=', 'orders', HISTORY]]);
    return [customer_id];
  },
});

/** Each order of a history has the amount 1, so a sum shows whether a scan has seen every row. */
function checked(customer: string, found: number, expected: number): [string, number] {
  if (found !== expected) throw new Error(`The scan found ${found} rows, and not ${expected}.`);
  return [customer, found];
}

const balance = query({
  ...byCustomer,
  run: (tx, { customer_id }) => [customer_id, tx(wallets).getOrThrow(customer_id).balance],
});

const latest = query({
  ...byCustomer,
  run(tx, { customer_id }) {
    const rows = tx(orders).select([], { order: 'desc', first: 10 });
    checked(customer_id, rows.length, 10);
    return [customer_id, rows];
  },
});

const spent = query({
  ...byCustomer,
  run(tx, { customer_id }) {
    let sum = 0;
    for (const order of tx(orders).pairs()) sum += order.amount;
    return checked(customer_id, sum, HISTORY);
  },
});

const paged = query({
  ...byCustomer,
  run(tx, { customer_id }) {
    let sum = 0;
    for (const order of tx(orders).page([], { first: HISTORY }).rows) sum += order.amount;
    return checked(customer_id, sum, HISTORY);
  },
});

function revenue(sliced: boolean) {
  return queryAll({
    input,
    sliced,
    run(tx) {
      let sum = 0;
      for (const order of tx(orders).pairs()) sum += order.amount;
      return sum;
    },
    merge(sums, { customer_id }) {
      const total = sums.reduce((a, b) => a + b, 0);
      return checked(customer_id, total, REGULARS * HISTORY);
    },
  });
}

const shop = defineRole({
  name: 'bench.employees',
  spaces: [wallets, orders],
  functions: {
    deposit,
    checkout,
    fill,
    balance,
    latest,
    spent,
    paged,
    revenue: revenue(false),
    sliced: revenue(true),
  },
});

await runCluster({ appName: 'bench', roles: [shop] });
