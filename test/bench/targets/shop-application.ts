/** The shop example, with the name of the storage role that `LocalCluster` enables. */
import { runCluster } from '@tonearm/runtime';
import { defineRole } from '@tonearm/runtime/role';
import { api } from '../../../examples/shop/roles/api.ts';
import { shop } from '../../../examples/shop/roles/shop.ts';

const storage = defineRole({ name: 'app.roles.storage', dependencies: ['app.roles.shop'] });

await runCluster({ appName: 'shop', roles: [shop, api, storage] });
