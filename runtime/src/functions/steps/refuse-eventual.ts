import type { Refusal } from '../../contract/two-phase.ts';
import type { RoleDefinition } from '../../roles/api/define-role.ts';
import { hasSteps } from './step-catalog.ts';

const field = 'sections.topology.failover.mode';

/**
 * Rejects a switch to failover mode `eventual` while an enabled role has steps, or this instance still has the spaces of
 * locks, which it keeps until they are empty. A cluster that is in that mode still starts.
 */
export function refuseEventual(
  roles: Iterable<RoleDefinition>,
  [before, next]: readonly (string | undefined)[],
  hasLockSpaces: () => boolean,
): Refusal | undefined {
  if (next !== 'eventual' || before === undefined || before === next) return undefined;
  const role = [...roles].find((each) => hasSteps([each]));
  if (role !== undefined) {
    const message = `${field}: must not be "eventual", because role "${role.name}" has steps, and a failover in that mode can lose half of a mutation. Use mode "stateful" or "raft", or first deploy a version without steps.`;
    return { code: 'CONFIG_INVALID', field, message };
  }
  if (!hasLockSpaces()) return undefined;
  // The operator repeats a change that was rejected with this code.
  const message = `${field}: cannot become "eventual" until all mutations with steps are settled. Try again in a moment, or see "tonearm intent list".`;
  return { code: 'STATE_FORBIDS', field, message };
}
