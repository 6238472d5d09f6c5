import { runCluster } from '@tonearm/runtime';
import { mirror } from './mirror/role.ts';
import { api } from './roles/api.ts';
import { shop } from './roles/shop.ts';

await runCluster({ appName: 'shop', roles: [shop, api, mirror] });
