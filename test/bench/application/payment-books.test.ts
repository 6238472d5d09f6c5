import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { Payment } from '../targets/banks.ts';
import { BALANCE } from '../targets/shop-store.ts';
import { PaymentBooks } from './payment-books.ts';

it('the books of payments notice half of a payment, and allow for an unknown outcome', async () => {
  const books = new PaymentBooks(2);
  const wallets = [1, 2].map((number) => ({ customer_id: `customer-${number}`, balance: BALANCE }));
  const add = (customer: string, amount: number): void => {
    wallets.find(({ customer_id }) => customer_id === customer)!.balance += amount;
  };
  const pay = async ({ from, to, amount }: Payment): Promise<void> => {
    add(from, -amount);
    add(to, amount);
  };
  await books.payAtRandom(pay);
  books.check(wallets);
  assert.throws(() => books.check(wallets.slice(1)), /customer-1 has undefined/);

  let credit = (): void => undefined;
  await books.payAtRandom(async ({ from, to, amount }) => {
    add(from, -amount);
    credit = () => add(to, amount);
  });
  assert.throws(() => books.check(wallets), /^Error: 1 wallets are wrong/);
  credit();
  books.check(wallets);

  const unknown = Object.assign(new Error('No reply.'), { code: 'OUTCOME_UNKNOWN' });
  await assert.rejects(
    books.payAtRandom((payment) => pay(payment).then(() => Promise.reject(unknown))),
  );
  books.check(wallets);

  add('customer-1', 1000);
  add('customer-2', -1000);
  assert.throws(() => books.check(wallets), /^Error: 2 wallets are wrong/);
});

it('the books of payments expect no effect of a rejected payment', async () => {
  const books = new PaymentBooks(2);
  await assert.rejects(books.payAtRandom(() => Promise.reject(new Error('Rejected.'))));
  books.check([1, 2].map((number) => ({ customer_id: `customer-${number}`, balance: BALANCE })));
});
