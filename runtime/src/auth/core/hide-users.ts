/** The section `users_acl` holds password and token hashes, so the admin API shows a mask in its place. */
import { MASK } from '../../config/core/secrets.ts';
import type { ClusterConfig } from '../../contract/cluster-config.ts';
import type { ConfigPatch } from '../../contract/two-phase.ts';

export function withoutUsers(config: ClusterConfig): ClusterConfig {
  if (config.sections['users_acl'] === undefined) return config;
  return { ...config, sections: { ...config.sections, users_acl: MASK } };
}

/** A mask that is sent back leaves the section as it is. */
export function keepingUsers(patch: ConfigPatch): ConfigPatch {
  const { users_acl: users, ...others } = patch;
  return users === MASK ? others : patch;
}
