import type { Refusal } from '../../contract/two-phase.ts';
import type { RoleDefinition } from '../../roles/api/define-role.ts';
import { hasSteps } from './step-catalog.ts';

/** Rejects a switch to failover mode `eventual` under a role with steps. A cluster that is in that mode still starts. */
export function refuseEventual(
  enabled: readonly RoleDefinition[],
  [before, next]: readonly (string | undefined)[],
): Refusal | undefined {
  if (next !== 'eventual' || before === undefined || before === next) return undefined;
  const role = enabled.find((each) => hasSteps([each]));
  if (role === undefined) return undefined;
  const field = 'sections.topology.failover.mode';
  const message = `${field}: must not be "eventual", because role "${role.name}" has steps, and a failover in that mode can lose half of a mutation. Use mode "stateful" or "raft", or first deploy a version without steps.`;
  return { code: 'CONFIG_INVALID', field, message };
}
