/** The shop example, with a mutation that writes many orders of one customer at once. */
import { runCluster } from '@tonearm/runtime';
import { defineRole, mutation } from '@tonearm/runtime/role';
import { z } from 'zod';
import { api } from '../../../examples/shop/roles/api.ts';
import { shop } from '../../../examples/shop/roles/shop.ts';
import { orders } from '../../../examples/shop/roles/spaces.ts';

const fill = mutation({
  input: z.object({ customer_id: z.string(), count: z.int() }),
  by: (input) => input.customer_id,
  run(tx, { customer_id, count }, { now }) {
    const lines = [{ sku: 'tea', quantity: 1, price: 450 }];
    for (let number = 1; number <= count; number++)
      tx(orders).insert({ customer_id, number, lines, total: number, placed_at: now });
  },
});

const storage = defineRole({
  name: 'app.roles.storage',
  dependencies: ['app.roles.shop'],
  functions: { fill },
});

await runCluster({ appName: 'shop', roles: [shop, api, storage] });
