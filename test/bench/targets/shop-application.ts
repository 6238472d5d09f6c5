/** The shop example, with a route that reads orders, and with the name of the storage role that `LocalCluster` enables. */
import { runCluster } from '@tonearm/runtime';
import { defineRole } from '@tonearm/runtime/role';
import { z } from 'zod';
import { api } from '../../../examples/shop/roles/api.ts';
import { shop } from '../../../examples/shop/roles/shop.ts';
import { ORDERS_PER_READ } from './shop-store.ts';

const storage = defineRole({ name: 'app.roles.storage', dependencies: ['app.roles.shop'] });

const apiWithReads = defineRole({
  ...api,

  async init(context, options) {
    await api.init?.(context, options);
    const store = context.call(shop);
    context.http.register(async (app) => {
      const schema = { params: z.object({ id: z.string() }) };
      app.get('/customers/:id/orders', { schema }, async ({ params }) => {
        const { rows } = await store.listOrders({ customer_id: params.id, first: ORDERS_PER_READ });
        return rows;
      });
    });
  },
});

await runCluster({ appName: 'shop', roles: [shop, apiWithReads, storage] });
