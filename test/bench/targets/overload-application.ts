/** The application for the `overload` suite. Its mutation does a fixed amount of computing, and writes one row. */
import { pbkdf2Sync } from 'node:crypto';
import { runCluster } from '@tonearm/runtime';
import { defineRole, defineSpace, mutation } from '@tonearm/runtime/role';
import { z } from 'zod';

/**
 * This many rounds take about 5 ms, or 40 ms on a CPU without SHA instructions. The cost of a loop in JavaScript would
 * change as V8 optimizes it.
 */
const ROUNDS = 33_000;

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
        const hash = pbkdf2Sync(String(id), 'salt', ROUNDS, 4, 'sha256');
        tx(wallets).replace({ id, balance: hash.readUInt32LE() });
      },
    }),
  },
});

export type Storage = typeof storage;

const api = defineRole({ name: 'app.roles.api', dependencies: ['vshard-router'] });

await runCluster({ appName: 'employees', roles: [storage, api] });
