import type { supportOperations } from '../../contract/operations/support.ts';
import type { Implementations } from './implementation.ts';

export const supportImplementations: Implementations<typeof supportOperations> = {
  listApplicationFunctions: (_, { calls }) => ({ functions: calls.list() }),
  runFunction: async ({ caller, params, input, noteAudit }, { calls }) => {
    noteAudit({ isRead: calls.isQuery(params.function) });
    return { result: await calls.run(caller, params.function, input, noteAudit) };
  },
  getBusiestKeys: ({ input }, { runs }) => runs.busiestKeys(input.limit),
  getLargestKeys: ({ input, signal }, { largestKeys }) => largestKeys.find(input, signal),
  profileInstance: async ({ input, signal }, { profiles }) => ({
    profile: await profiles.of(input.instance, input.seconds, signal),
  }),
};
