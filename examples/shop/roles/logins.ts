/** Stores the customers' password hashes. No browser may call these functions, so none of them is exposed. */
import { defineRole, defineSpace, mutation, query } from '@tonearm/runtime/role';
import { z } from 'zod';
import { customers, wallets } from './spaces.ts';

const WELCOME_CENTS = 5000;

const passwords = defineSpace({
  name: 'password',
  fields: { customer_id: 'string', salt: 'varbinary', hash: 'varbinary' },
  primaryKey: ['customer_id'],
  shardingKey: ['customer_id'],
});

const signUp = mutation({
  input: passwords.validator,
  by: 'customer_id',
  run(tx, input) {
    const { customer_id } = input;
    tx(customers).insert({ customer_id, name: customer_id });
    tx(wallets).insert({ customer_id, balance: WELCOME_CENTS });
    tx(passwords).insert(input);
  },
});

const passwordOf = query({
  input: z.string(),
  by: (customer_id) => customer_id,
  run: (tx, customer_id) => tx(passwords).get(customer_id),
});

export const logins = defineRole({
  name: 'app.roles.logins',
  dependencies: ['app.roles.shop'],
  spaces: [passwords],
  functions: { signUp, passwordOf },
});
