import { ANNOTATIONS } from '../../api/names.ts';
import type { RepairStatus } from '../../api/v1alpha1/repair.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import type { Action, Verdict } from '../verdict.ts';

/** What one reconcile does for one volume. */
export interface Step {
  /** The entry for `status.repairs`. It is absent once the repair has ended. */
  readonly status?: RepairStatus;
  readonly verdicts: readonly Verdict[];
}

export const REPLACING = 'ReplacingVolume';
export const REPAIR_STALLED = 'RepairStalled';
export const ATTEMPTS_MAX = 3;

export function isUnderWay(status: RepairStatus | undefined): boolean {
  return status?.phase === 'Starting' || status?.phase === 'Replacing';
}

export function repairsUnderWay({ cluster }: ClusterSnapshot): readonly RepairStatus[] {
  return (cluster.status?.repairs ?? []).filter(isUnderWay);
}

export function whySuspended({ cluster }: ClusterSnapshot): string | undefined {
  if (cluster.spec.hibernate === true) return 'spec.hibernate is set';
  const isPaused = cluster.metadata.annotations?.[ANNOTATIONS.paused] !== undefined;
  return isPaused ? 'the cluster is paused' : undefined;
}

export function repairEvent(
  cluster: string,
  reason: string,
  note: string,
): Extract<Action, { kind: 'event' }> {
  const regarding = { kind: 'Cluster', name: cluster } as const;
  return { kind: 'event', regarding, type: 'Normal', action: 'Repair', reason, note };
}
