import { withoutUsers } from '../../auth/core/hide-users.ts';
import { requireRight } from '../../auth/core/identity.ts';
import { requireChangeLimits } from '../../config/core/change-limits.ts';
import { withoutSecrets } from '../../config/core/secrets.ts';
import type { ClusterConfig, Sections } from '../../contract/cluster-config.ts';
import { configOperations } from '../../contract/operations/config.ts';
import { parseBody } from '../../contract/parsing/parse-body.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { AdminApi } from '../admin-service.ts';
import type { Implementations } from './implementation.ts';

export const configImplementations: Implementations<typeof configOperations> = {
  getClusterConfig: ({ input, caller }, { admin }) => {
    const config = requireConfig(admin);
    if (input.secrets !== 'shown') return withoutUsers(withoutSecrets(config));
    requireRight(caller, 'admin', 'Reading secrets');
    // Only the operator gets the users' password hashes, because it needs the complete config to compute the checksum
    // of the next version.
    return caller.via === 'operator' ? config : withoutUsers(config);
  },
  downloadConfig: (_, { admin }) => {
    requireConfig(admin);
    return admin.renderUserSections();
  },
  replaceConfig: ({ input }, { admin }) => {
    requireConfig(admin);
    return admin.replaceUserSections(input);
  },
  patchConfig: ({ input }, { admin }) => {
    // The limits come first, because validation takes microseconds for each value.
    const given = (input as { readonly sections?: Sections | null } | null | undefined)?.sections;
    if (typeof given === 'object' && given !== null)
      requireChangeLimits(Object.entries(given), admin.clusterConfig()?.sections ?? {});
    const { sections, message, base } = parseBody(
      configOperations.patchConfig.input,
      input ?? undefined,
    );
    return admin.patch(sections, message, base);
  },
  getConfigFiles: ({ input }, { admin }) =>
    admin.config.files({ version: input.version, showSecrets: input.secrets === 'shown' }),
  applyConfigFiles: ({ input, caller, skipAudit }, { admin }) => {
    if (input.dryRun === true) skipAudit();
    return admin.config.apply({ ...input, author: caller.name });
  },
  getConfigHistory: async ({ input }, { admin }) => {
    const versions = await admin.config.history();
    return {
      versions: input.extended ? versions : versions.map(({ canRollBack: _, ...one }) => one),
    };
  },
  diffConfig: ({ input }, { admin }) => admin.config.diff(input),
  rollBackConfig: ({ input: { version, ...options }, caller, skipAudit }, { admin }) => {
    if (options.dryRun === true) skipAudit();
    return admin.config.rollback(version, { ...options, author: caller.name });
  },
  reapplyConfig: async ({ input }, { admin }) => ({
    reapplied: await admin.config.forceReapply(input.instances),
  }),
  getConfigSchemas: (_, { admin }) => ({ schemas: admin.config.schemas() }),
  prepareChange: ({ input }, { admin }) => admin.prepare(input),
  commitChange: ({ input }, { admin }) => admin.commit(input),
  abortChange: ({ input }, { admin }) => admin.abort(input),
  getChange: ({ params }, { admin }) => admin.changeState(params.changeId),
  notifyExpelled: async ({ input }, { admin }) => {
    await admin.expelled(input.config);
    return {};
  },
};

function requireConfig(admin: AdminApi): ClusterConfig {
  const config = admin.clusterConfig();
  if (config === undefined) throw new ClusterError('CONFIG_MISSING');
  return config;
}
