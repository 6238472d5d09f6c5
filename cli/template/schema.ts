import { defineSpace } from '@tonearm/runtime/role';

/** Sharded by its primary key. The storage role creates it, and the types of its rows come from this format. */
export const notes = defineSpace({
  name: 'note',
  format: [
    { name: 'bucket_id', type: 'unsigned' },
    { name: 'id', type: 'string' },
    { name: 'text', type: 'string' },
  ],
  indexes: [
    { name: 'primary', parts: ['id'] },
    { name: 'bucket_id', parts: ['bucket_id'], unique: false },
  ],
});
