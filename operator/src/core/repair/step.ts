import type { RepairStatus } from '../../api/v1alpha1/repair.ts';
import type { Action, Verdict } from '../verdict.ts';

/** What one reconcile does for one volume. */
export interface Step {
  /** The entry for `status.repairs`. It is absent once the repair has ended. */
  readonly status?: RepairStatus;
  readonly verdicts: readonly Verdict[];
}

export const REPLACING = 'ReplacingVolume';
export const REPAIR_STALLED = 'RepairStalled';

export function repairEvent(
  cluster: string,
  reason: string,
  note: string,
): Extract<Action, { kind: 'event' }> {
  const regarding = { kind: 'Cluster', name: cluster } as const;
  return { kind: 'event', regarding, type: 'Normal', action: 'Repair', reason, note };
}
