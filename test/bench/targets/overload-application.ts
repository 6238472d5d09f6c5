/** The application for the `overload` suite. Its mutation does a fixed amount of computing, and writes one row. */
import { runCluster } from '@tonearm/runtime';
import { defineRole, defineSpace, mutation } from '@tonearm/runtime/role';
import { z } from 'zod';

/** This many steps take about 5 ms. */
const STEPS = 3_000_000;

const wallets = defineSpace({
  name: 'wallet',
  fields: { id: 'unsigned', balance: 'unsigned' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});

const storage = defineRole({
  name: 'app.roles.storage',
  spaces: [wallets],
  functions: {
    settle: mutation({
      input: z.int(),
      by: (id) => id,
      run(tx, id) {
        let hash = id;
        for (let step = 0; step < STEPS; step++) hash = Math.imul(hash ^ step, 0x01000193);
        tx(wallets).replace({ id, balance: hash >>> 0 });
      },
    }),
  },
});

export type Storage = typeof storage;

const api = defineRole({ name: 'app.roles.api', dependencies: ['vshard-router'] });

await runCluster({ appName: 'employees', roles: [storage, api] });
