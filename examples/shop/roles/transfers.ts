/**
 * A transfer between two customers that takes no lock, because the debit enqueues the credit. Each takes effect exactly
 * once, and the money is always in one wallet or in one job. `payments.ts` does the same in one transaction.
 */
import { AppError, mutation, mutationJob } from '@tonearm/runtime/role';
import { z } from 'zod';
import { wallets } from './spaces.ts';

export const payment = z.strictObject({
  from: z.string().min(1),
  to: z.string().min(1),
  amount: z.int().positive(),
});

export const refund = mutationJob({
  name: 'refund',
  input: payment,
  by: 'from',
  run: (tx, { from, amount }) => tx(wallets).update(from, [['+', 'balance', amount]]),
});

export const credit = mutationJob({
  name: 'credit',
  input: payment,
  by: 'to',
  run(tx, input) {
    if (tx(wallets).get(input.to) === undefined) tx.enqueue(refund, input);
    else tx(wallets).update(input.to, [['+', 'balance', input.amount]]);
  },
});

export const transfer = mutation({
  input: payment,
  by: 'from',
  run(tx, input) {
    const { from, amount } = input;
    const { balance } = tx(wallets).getOrThrow(from);
    if (balance < amount)
      throw new AppError('INSUFFICIENT_FUNDS', { status: 409, details: { balance, amount } });
    tx.enqueue(credit, input);
    return tx(wallets).update(from, [['-', 'balance', amount]]);
  },
});
