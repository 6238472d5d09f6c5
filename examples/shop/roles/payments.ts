/**
 * A payment between two customers in one transaction. Unlike `transfer`, it fails if the recipient does not exist, and needs
 * no refund. It has a role of its own, so that a shop without it can use every failover mode.
 */
import { AppError, defineRole, mutation } from '@tonearm/runtime/role';
import { wallets } from './spaces.ts';
import { payment } from './transfers.ts';

const receive = mutation({
  input: payment,
  by: 'to',
  run(tx, { to, amount }) {
    tx(wallets).update(to, [['+', 'balance', amount]]);
  },
});

const pay = mutation({
  input: payment,
  by: 'from',
  run(tx, input) {
    const { from, amount } = input;
    const { balance } = tx(wallets).getOrThrow(from);
    if (balance < amount)
      throw new AppError('INSUFFICIENT_FUNDS', { status: 409, details: { balance, amount } });
    tx.call(receive, input);
    return tx(wallets).update(from, [['-', 'balance', amount]]);
  },
});

export const payments = defineRole({
  name: 'app.roles.payments',
  spaces: [wallets],
  functions: { pay },
  steps: { receive },
});
