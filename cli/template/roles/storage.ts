import { defineRole } from '@tonearm/runtime/role';
import * as schema from '../schema.ts';

/** Stores the rows. The leader creates each space of schema.ts, and followers get it by replication. */
export const storage = defineRole({
  name: 'app.roles.storage',
  dependencies: ['crud-storage'],

  async applyConfig(context, _config, { isLeader }) {
    if (!isLeader) return;
    for (const space of Object.values(schema)) await context.createSpace(space);
  },
});
