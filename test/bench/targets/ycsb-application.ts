/** The application of the suites `ycsb` and `disk`. Its one role creates the same space as `ycsb.lua` or `vinyl.lua`. */
import { runCluster } from '@tonearm/runtime';
import { defineRole, type SpaceDefinition } from '@tonearm/runtime/role';

const names = ['ycsb_key', ...Array.from({ length: 10 }, (_, index) => `field${index}`)];

const usertable: SpaceDefinition = {
  name: 'usertable',
  format: names.map((name) => ({ name, type: 'string' })),
  indexes: [{ name: 'primary', parts: ['ycsb_key'] }],
};

const onDisk: SpaceDefinition = {
  ...usertable,
  engine: 'disk',
  indexes: [
    ...usertable.indexes,
    ...['field0', 'field1'].map((name) => ({ name, parts: [name], unique: false })),
  ],
};

// The role is named `bench.employees` because `tonearm.ts` enables that name for every benchmark application.
const records = defineRole({
  name: 'bench.employees',

  async applyConfig(context, _config, { isLeader }) {
    if (isLeader) await context.createSpace(process.env['ENGINE'] === 'disk' ? onDisk : usertable);
  },
});

await runCluster({ appName: 'bench', roles: [records] });
