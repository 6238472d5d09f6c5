/**
 * Which right a config change needs. Editors may change the config, except for what would make them admins: users and
 * authentication settings, and the addresses to which instances send the cluster cookie or the state provider's password.
 */

import { patchSections } from '../../config/core/apply-patch.ts';
import { sameJson } from '../../config/core/canonical-json.ts';
import { secretNames } from '../../config/core/secret-sections.ts';
import { BACKUP_CREDENTIALS_SECTION, BACKUP_SECTION } from '../../contract/backup.ts';
import {
  ORIGINS_SECTION,
  type Sections,
  type Topology,
  topologySchema,
} from '../../contract/cluster-config.ts';
import type { ConfigPatch } from '../../contract/two-phase.ts';
import { hasRight, type Identity, requireRight } from './identity.ts';

/** Call it with the sections that the patch is committed on. An invalid patch passes: the commit rejects it. */
export function requireRightToPatch(caller: Identity, before: Sections, patch: ConfigPatch): void {
  requireRight(caller, 'write', 'Changing the config');
  if (hasRight(caller, 'admin')) return;
  const patched = patchSections(before, patch);
  if (patched.kind === 'refused') return;
  const action = adminAction(before, patched.sections);
  if (action !== undefined) requireRight(caller, 'admin', action);
}

function adminAction(before: Sections, after: Sections): string | undefined {
  const guarded = [
    'auth',
    'users_acl',
    BACKUP_SECTION,
    BACKUP_CREDENTIALS_SECTION,
    ORIGINS_SECTION,
    ...secretNames(before),
  ];
  const section = guarded.find((name) => !sameJson(before[name], after[name]));
  if (section !== undefined) return `Changing the section "${section}"`;
  const { data: present } = topologySchema.safeParse(before['topology'] ?? {});
  const { data: wanted } = topologySchema.safeParse(after['topology'] ?? {});
  if (wanted === undefined) return undefined;
  if (hasNewAddress(present, wanted)) return 'Adding an instance or changing its address';
  const providerOf = (topology: Topology | undefined): string | undefined =>
    JSON.stringify(topology?.failover.state_provider);
  return providerOf(present) === providerOf(wanted) ? undefined : 'Changing the state provider';
}

function hasNewAddress(present: Topology | undefined, wanted: Topology): boolean {
  return Object.entries(wanted.servers).some(([uuid, server]) => {
    if (server === 'expelled') return false;
    const known = present?.servers[uuid];
    if (known === undefined || known === 'expelled') return true;
    return known.uri !== server.uri || known.http_uri !== server.http_uri;
  });
}
