import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Account, BALANCE, PRICE } from '../targets/shop-store.ts';
import { Ledger } from './shop-ledger.ts';

function account(orders: number, paidFor = orders): Account {
  return { customer_id: 'ann', balance: BALANCE - paidFor * PRICE, orders };
}

describe("the ledger of the shop's benchmark", () => {
  it('requires exactly the confirmed orders, summed over all customers', () => {
    const ledger = new Ledger('Redis', 20);
    ledger.record(5, 0);
    assert.throws(() => ledger.check([account(10), account(14)]), /Redis stores 24 orders/);
    assert.throws(() => ledger.check([account(10), account(16)]), /Redis stores 26 orders/);
    ledger.check([account(10), account(15)]);
  });

  it('rejects wrong balances, even if their errors cancel out', () => {
    const ledger = new Ledger('Redis', 20);
    assert.throws(() => ledger.check([account(10, 9), account(10, 11)]), /ann has paid 4050/);
  });

  it('allows one more order for each abandoned checkout, which may arrive after a check', () => {
    const ledger = new Ledger('Redis', 0);
    ledger.record(10, 2);
    for (const orders of [10, 11, 12]) ledger.check([account(orders)]);
    assert.throws(() => ledger.check([account(13)]), /stores 13 orders/);
  });

  it('does not let abandoned checkouts hide an order that is lost later', () => {
    const ledger = new Ledger('Redis', 0);
    ledger.record(10, 2);
    ledger.check([account(12)]);
    ledger.record(10, 0);
    assert.throws(() => ledger.check([account(21)]), /should have 22 to 22/);
  });
});
