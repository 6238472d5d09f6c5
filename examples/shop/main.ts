import { runCluster } from '@tonearm/runtime';
import { mirror } from './mirror/role.ts';
import { api } from './roles/api.ts';
import { logins } from './roles/logins.ts';
import { payments } from './roles/payments.ts';
import { shop } from './roles/shop.ts';
import { storefront } from './roles/storefront.ts';

await runCluster({ appName: 'shop', roles: [shop, payments, api, mirror, logins, storefront] });
