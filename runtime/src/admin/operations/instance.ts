import { statusFor } from '../../contract/instance-status.ts';
import type { instanceOperations } from '../../contract/operations/instance.ts';
import { runAdminFunction } from '../run-admin-function.ts';
import type { Implementations } from './implementation.ts';

export const instanceImplementations: Implementations<typeof instanceOperations> = {
  getStatus: async ({ input }, { admin }) => {
    const status = statusFor(await admin.status(input.of), input.extended);
    return input.membership ? status : { ...status, membership: [] };
  },
  takeSnapshot: async (_, { admin }) => (await admin.snapshot()) as Record<string, unknown>,
  reseed: async ({ input }, { admin }) => (await admin.reseed(input)) as Record<string, unknown>,
  listRoles: (_, { admin }) => ({ roles: admin.roles() }),
  reloadRoles: (_, { reload }) => reload.run(),
  prepareReload: ({ input }, { reload }) => reload.prepare(input.id),
  commitReload: ({ input }, { reload }) => reload.commit(input.id),
  abortReload: ({ input }, { reload }) => reload.abort(input.id),
  listFunctions: (_, { functions }) => ({ functions: functions.list() }),
  getFunction: ({ params }, { functions }) => functions.describe(params.name),
  callFunction: ({ params, input, caller, signal, openOutput }, { functions }) => {
    const call = functions.prepare(params.name, input.args);
    const context = { caller: caller.name, signal: signal ?? new AbortController().signal };
    return runAdminFunction((print) => call({ ...context, print }), openOutput?.());
  },
};
