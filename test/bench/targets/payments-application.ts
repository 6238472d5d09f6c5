/** The shop with its payments, under the role names that `LocalCluster` enables. */
import { runCluster } from '@tonearm/runtime';
import { defineRole } from '@tonearm/runtime/role';
import { payments } from '../../../examples/shop/roles/payments.ts';
import { shop } from '../../../examples/shop/roles/shop.ts';

const api = defineRole({ name: 'app.roles.api', dependencies: ['vshard-router'] });

const storage = defineRole({
  name: 'app.roles.storage',
  dependencies: [shop.name, payments.name],

  init(context) {
    context.http.register(async (app) => {
      app.get('/unsettled', async () => ({
        intents: await context.space('_intent').count(),
        decisions: await context.space('_decision').count(),
      }));
    });
  },
});

await runCluster({ appName: 'shop', roles: [shop, payments, api, storage] });
