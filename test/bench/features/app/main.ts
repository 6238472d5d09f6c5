import { runCluster } from '@tonearm/runtime';
import { front } from './front.ts';
import { payments, store } from './store.ts';

await runCluster({ appName: 'features', roles: [store, payments, front] });
