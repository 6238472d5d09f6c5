/** The roles of the application that test instances run. */

import type { KnownRole } from '../core/snapshot.ts';
import { storesBuckets } from '../core/spec/roles.ts';

export const ROLES: readonly KnownRole[] = [
  { name: 'app.roles.api', dependencies: ['vshard-router'] },
  { name: 'app.roles.storage', dependencies: ['vshard-storage'] },
  { name: 'failover-coordinator', dependencies: [] },
  { name: 'vshard-router', dependencies: [] },
  { name: 'vshard-storage', dependencies: [] },
];

export function isStorage(roles: readonly string[]): boolean {
  return storesBuckets(roles, ROLES);
}
