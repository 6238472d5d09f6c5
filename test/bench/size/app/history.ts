/** The role of the suite `size`. The contents of a row follow from its key, so a storage can write and verify it by itself. */
import { createHash } from 'node:crypto';
import { defineRole, defineSpace, mutation, query } from '@tonearm/runtime/role';
import { z } from 'zod';

/** The load gives each customer the orders with a lower number. The steady writes use the higher numbers. */
export const LOADED_ORDERS = 100;
/** The size of a row without its text. */
const FIELD_BYTES = 20;
const TEXTS_BYTES = 4 * 1024 * 1024;

export type History = ReturnType<typeof historyOf>;

// eslint-disable-next-line @typescript-eslint/explicit-module-boundary-types -- The API infers the types of rows and functions.
export function historyOf({ ENGINE, ROW_BYTES, INDEXED }: NodeJS.ProcessEnv) {
  const length = Math.max(1, Number(ROW_BYTES) - FIELD_BYTES);
  // A backup compresses random hexadecimal digits to about half.
  const outputLength = TEXTS_BYTES / 2 + length;
  const texts = createHash('shake256', { outputLength }).digest('hex');
  const orders = defineSpace({
    name: 'order',
    engine: ENGINE === 'disk' ? 'disk' : 'memory',
    fields: {
      customer: 'unsigned',
      number: 'unsigned',
      reference: 'unsigned',
      amount: 'unsigned',
      text: 'string',
    },
    primaryKey: ['customer', 'number'],
    shardingKey: ['customer'],
    indexes: {
      reference: ['reference'],
      ...(INDEXED === 'true' && { amount: ['amount'] }),
    },
  });
  const orderOf = (customer: number, number: number) => {
    const serial = customer * LOADED_ORDERS + number;
    const reference = Math.imul(serial, 0x9e3779b1) >>> 0;
    const at = (serial * length) % TEXTS_BYTES;
    const text = texts.slice(at, at + length);
    return { customer, number, reference, amount: reference % 1_000_003, text };
  };
  return defineRole({
    name: 'history',
    dependencies: ['crud-storage'],
    spaces: [orders],
    functions: {
      put: mutation({
        input: z.object({ customer: z.int(), from: z.int(), count: z.int() }),
        by: ({ customer }) => customer,
        run(tx, { customer, from, count }) {
          for (let number = from; number < from + count; number++)
            tx(orders).replace(orderOf(customer, number));
        },
      }),
      /** Returns the numbers of the customer's orders that have the right contents. */
      intact: query({
        input: z.int(),
        by: (customer) => customer,
        run: (tx, customer) =>
          tx(orders)
            .select()
            .filter(({ number, reference, text }) => {
              const wanted = orderOf(customer, number);
              return reference === wanted.reference && text === wanted.text;
            })
            .map(({ number }) => number),
      }),
    },
  });
}
