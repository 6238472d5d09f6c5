/** Stores the benchmarks' space as a sharded one. If CAPTURED names one of the two spaces, a stream captures that space. */
import { runCluster } from '@tonearm/runtime';
import { defineRole, defineSpace, stream } from '@tonearm/runtime/role';
import { employee } from './employee-space.ts';

const spaces = [employee, { ...employee, name: 'other' }].map((space) => defineSpace(space));
const captured = spaces.filter(({ name }) => name === process.env['CAPTURED']);
/** Nothing consumes the stream, so its backlog must hold all events of a round. */
const BACKLOG_BYTES = 2 * 1024 ** 3;

const employees = defineRole({
  name: 'bench.employees',
  dependencies: ['vshard-storage'],
  streams: captured.map((space) =>
    stream({ name: 'changes', spaces: [space], from: 'now', backlogBytes: BACKLOG_BYTES }),
  ),
  async applyConfig(context, _config, { isLeader }) {
    if (isLeader) for (const space of spaces) await context.createSpace(space);
  },
});

await runCluster({ appName: 'bench', roles: [employees] });
