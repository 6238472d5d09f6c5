/** The role that runs `programs.ts` with `tx.call`. */
import {
  AppError,
  defineRole,
  defineSpace,
  mutation,
  mutationJob,
  query,
  queryAll,
  type ReadTransaction,
  type Transaction,
} from '@tonearm/runtime/role';
import { z } from 'zod';
import { type Order, orderSchema, PROGRAMS, type Seen, START } from './programs.ts';

const byKey = { primaryKey: ['key'], shardingKey: ['key'] } as const;
const wallets = defineSpace({
  name: 'wallet',
  fields: { key: 'string', balance: 'integer', name: { type: 'string', isNullable: true } },
  ...byKey,
});
const names = defineSpace({
  name: 'nickname',
  fields: { key: 'string', owner: 'string' },
  ...byKey,
});
const entries = defineSpace({
  name: 'journal',
  fields: { key: 'string', version: 'unsigned', order: 'unsigned' },
  primaryKey: ['key', 'version'],
  shardingKey: ['key'],
  totals: { perKey: { by: ['key'], sum: ['order'] } },
});

const posting = z.object({ key: z.string(), order: z.int(), amount: z.int() });
const claiming = z.object({ key: z.string(), order: z.int(), owner: z.string().nullable() });

/** It reads the version from a total, and `record` counts rows, so a wrong total or count breaks the serial order. */
function read(tx: ReadTransaction, key: string): Seen {
  const balance = tx(wallets).get(key)?.balance ?? START;
  return { key, version: tx(entries.totals.perKey).get(key)?.count ?? 0, balance };
}

function record(tx: Transaction, key: string, order: number): number {
  return tx(entries).insert({ key, version: tx(entries).count([['=', 'key', key]]) + 1, order })
    .version;
}

function post(tx: Transaction, { key, order, amount }: z.infer<typeof posting>): Seen {
  const first = { key, balance: START + amount };
  const { balance } = tx(wallets).upsert(first, [['+', 'balance', amount]]);
  if (balance < 0) throw new AppError('NO_FUNDS');
  return { key, version: record(tx, key, order), balance };
}

const steps = {
  read: query({ input: z.string(), by: (key) => key, run: read }),
  post: mutation({ input: posting, by: 'key', run: post }),
  own: mutation({
    input: claiming,
    by: 'key',
    run(tx, { key, order, owner }): Seen {
      if (owner === null) tx(names).delete(key);
      else if (tx(names).get(key) === undefined) tx(names).insert({ key, owner });
      else throw new AppError('NAME_TAKEN');
      return { key, version: record(tx, key, order), balance: 0 };
    },
  }),
};

function execute(tx: Transaction, input: Order): readonly Seen[] {
  const { home, id: order } = input;
  return PROGRAMS[input.kind](
    {
      read: (key) => tx.call(steps.read, key),
      post: (key, amount) =>
        key === home
          ? post(tx, { key, order, amount })
          : tx.call(steps.post, { key, order, amount }),
      setName(name) {
        const { balance = START, name: former = null } = tx(wallets).get(home) ?? {};
        tx(wallets).replace({ key: home, balance, name });
        record(tx, home, order);
        return former;
      },
      claim: (key) => tx.call(steps.own, { key, order, owner: home }),
      release: (key) => tx.call(steps.own, { key, order, owner: null }),
    },
    input,
  );
}

const later = mutationJob({
  name: 'execute',
  input: orderSchema,
  by: 'home',
  backoff: { firstMs: 200, maxMs: 2000 },
  run: (tx, order) => void execute(tx, order),
});

export const bank = defineRole({
  name: 'bank',
  spaces: [wallets, names, entries],
  steps,
  jobs: [later],
  functions: {
    execute: mutation({ input: orderSchema, by: 'home', run: execute }),
    enqueue: mutation({
      input: orderSchema,
      by: 'home',
      run(tx, order): readonly Seen[] {
        tx.enqueue(later, order);
        return [];
      },
    }),
    look: query({ input: orderSchema, by: 'home', run: (tx, order) => [read(tx, order.home)] }),
    books: queryAll({
      run: (tx) => ({
        wallets: tx(wallets).select(),
        names: tx(names).select(),
        entries: tx(entries).select(),
      }),
      merge: (parts) => ({
        wallets: parts.flatMap((part) => part.wallets),
        names: parts.flatMap((part) => part.names),
        entries: parts.flatMap((part) => part.entries),
      }),
    }),
  },
});
