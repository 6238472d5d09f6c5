/**
 * Defines one job for a worker outside the cluster, and one with a handler inside it. The role is named
 * `bench.employees`, because every measured instance is configured to enable a role of that name.
 */
import { runCluster } from '@tonearm/runtime';
import { defineRole, externalJob, job } from '@tonearm/runtime/role';
import { z } from 'zod';

const input = z.object({ dueAt: z.number() });
/** How long after its due time each handler has started, in milliseconds. */
const lateness: number[] = [];

const inside = job({
  name: 'inside',
  input,
  concurrency: 64,
  run: (_context, { dueAt }) => void lateness.push(Date.now() - dueAt),
});

const role = defineRole({
  name: 'bench.employees',
  jobs: [inside, externalJob({ name: 'outside', input })],
  rpc: { started: () => lateness.length, collect: () => lateness.splice(0) },
});

await runCluster({ appName: 'bench', roles: [role] });
