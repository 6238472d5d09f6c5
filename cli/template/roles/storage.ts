import { defineRole, mutation, query } from '@tonearm/runtime/role';
import { z } from 'zod';
import * as schema from '../schema.ts';

/** Stores the spaces of schema.ts. Each function runs on the replica set that has the rows of its `by` key. */
export const storage = defineRole({
  name: 'app.roles.storage',
  // This lets clients, the Web UI and `tonearm import` use the rows too.
  dependencies: ['crud-storage'],
  spaces: Object.values(schema),

  functions: {
    addNote: mutation({
      input: schema.notes.validator,
      by: 'id',
      run: (tx, note) => tx(schema.notes).insert(note),
    }),
    findNote: query({
      input: z.string(),
      by: (id) => id,
      run: (tx, id) => tx(schema.notes).get(id),
    }),
  },
});
