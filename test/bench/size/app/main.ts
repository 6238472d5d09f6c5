import { runCluster } from '@tonearm/runtime';
import { historyOf } from './history.ts';

await runCluster({ appName: 'size', roles: [historyOf(process.env)] });
