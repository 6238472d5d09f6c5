/** The application for the `overload` suite. Its mutation uses a fixed amount of CPU time, and writes one row. */
import { runCluster } from '@tonearm/runtime';
import { defineRole, defineSpace, mutation } from '@tonearm/runtime/role';
import { z } from 'zod';

const WORK_MICROS = 5000;

const wallets = defineSpace({
  name: 'wallet',
  fields: { id: 'unsigned', balance: 'unsigned' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});

function cpuMicros(): number {
  const { user, system } = process.threadCpuUsage();
  return user + system;
}

const storage = defineRole({
  name: 'app.roles.storage',
  spaces: [wallets],
  functions: {
    settle: mutation({
      input: z.int(),
      by: (id) => id,
      run(tx, id) {
        let balance = 0;
        for (const end = cpuMicros() + WORK_MICROS; cpuMicros() < end; ) balance++;
        tx(wallets).replace({ id, balance });
      },
    }),
  },
});

export type Storage = typeof storage;

const api = defineRole({ name: 'app.roles.api', dependencies: ['vshard-router'] });

await runCluster({ appName: 'employees', roles: [storage, api] });
