/** Counters that the `live` suite writes and watches. */
import { runCluster } from '@tonearm/runtime';
import { defineRole } from '@tonearm/runtime/role';
import { gauges } from '../../integration/fixtures/evolving/gauges.ts';

const storage = defineRole({ name: 'app.roles.storage', dependencies: ['gauges'] });
const api = defineRole({ name: 'app.roles.api', dependencies: ['vshard-router'] });

await runCluster({ appName: 'employees', roles: [gauges, storage, api] });
