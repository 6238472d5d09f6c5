import type { dataOperations } from '../../contract/operations/data.ts';
import { rowsAsText } from '../data/rows-as-text.ts';
import type { Implementations } from './implementation.ts';

export const dataImplementations: Implementations<typeof dataOperations> = {
  getSchema: (_, { schema }) => schema.text,
  setSchema: async ({ input, caller }, { schema }) => {
    await schema.apply(input, caller.name);
    return {};
  },
  checkSchema: ({ input }, { schema }) => schema.check(input),
  getMigrations: (_, { migrations }) => migrations(),
  describeApplication: ({ signal }, { application }) => application(signal),
  listSpaces: (_, { data }) => data.spaces(),
  readRows: async ({ input, noteAudit }, { data }) => {
    const space = await data.open(input);
    noteAudit({ key: () => space.keyOf(input.conditions) });
    return rowsAsText(space, input);
  },
};
