import { type Identity, requireRight } from '../../auth/core/identity.ts';
import type { ConfigApi } from './config-api.ts';

/** Checks the rights of `caller`, and makes them the author. Files cannot reach the sections that need an admin. */
export function configFor(caller: Identity, api: ConfigApi): ConfigApi {
  const author = caller.name;
  return {
    files: async (options) => {
      if (options?.showSecrets === true) requireRight(caller, 'admin', 'Reading secrets');
      return api.files(options);
    },
    apply: async (changes) => {
      requireRight(caller, 'write', 'Changing the config');
      return api.apply({ ...changes, author });
    },
    rollback: async (version, options) => {
      requireRight(caller, 'write', 'Rolling the config back');
      return api.rollback(version, { ...options, author });
    },
    forceReapply: async (instances) => {
      requireRight(caller, 'write', 'Reapplying the config');
      return api.forceReapply(instances);
    },
    history: () => api.history(),
    diff: (range) => api.diff(range),
    schemas: () => api.schemas(),
  };
}
