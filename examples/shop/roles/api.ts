/** A route for trusted services. It authenticates nobody, so do not enable this role where customers can reach it. */
import { defineRole } from '@tonearm/runtime/role';
import { z } from 'zod';
import { basket, shop } from './shop.ts';

export const api = defineRole({
  name: 'app.roles.api',

  init(context) {
    const store = context.call(shop);
    context.http.register(async (app) => {
      const schema = { params: z.object({ id: z.string() }), body: basket };
      app.post('/customers/:id/orders', { schema }, async ({ params, body, headers }, reply) => {
        const order = await store.checkout(
          { customer_id: params.id, items: body.items },
          { idempotencyKey: headers['idempotency-key']?.toString() },
        );
        return reply.code(201).send(order);
      });
    });
  },
});
