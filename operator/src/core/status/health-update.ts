/**
 * Takes from a plan only what describes the health of the cluster, for a poll whose actions will not run. The rest of a
 * status records decisions and the progress of the spec, so it stays as the reconcile that is still acting has written it.
 */

import { sameJson } from '@tonearm/runtime/internal/config';
import type { ClusterStatus } from '../../api/v1alpha1/cluster.ts';
import type { Condition, ConditionType } from '../../api/v1alpha1/conditions.ts';
import type { ReplicaSetStatus } from '../../api/v1alpha1/replica-set.ts';
import { toJson } from '../config-draft.ts';
import { findNamed } from '../lookup.ts';
import type { ClusterPlan } from '../plan-cluster.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { withFieldsOf } from './undeclared-fields.ts';

export type StatusUpdate = Pick<ClusterPlan, 'status' | 'replicaSetStatuses'>;

const HEALTH_CONDITIONS: readonly ConditionType[] = [
  'Ready',
  'Degraded',
  'Bootstrapped',
  'LeaderElected',
  'SinglePointOfFailure',
  'WalArchived',
  'Following',
];

export function healthUpdate(
  { cluster, replicaSets }: ClusterSnapshot,
  plan: StatusUpdate,
): StatusUpdate {
  const replicaSetStatuses = new Map<string, ReplicaSetStatus>();
  for (const [name, planned] of plan.replicaSetStatuses) {
    const stored = findNamed(replicaSets, name)?.status;
    const status = withHealth(stored, planned, ['replicas', 'readyReplicas', 'leader']);
    if (status !== undefined) replicaSetStatuses.set(name, status);
  }
  return {
    status: withHealth(cluster.status, plan.status, ['instances', 'readyInstances', 'replicaSets']),
    replicaSetStatuses,
  };
}

/** Returns undefined if the health has not changed. */
function withHealth<Status extends ClusterStatus | ReplicaSetStatus>(
  stored: Status | undefined,
  planned: Status | undefined,
  fields: readonly (keyof Status & string)[],
): Status | undefined {
  if (stored === undefined || planned === undefined) return undefined;
  const newest = (condition: Condition): Condition =>
    planned.conditions?.find(
      ({ type }) => type === condition.type && HEALTH_CONDITIONS.some((one) => one === type),
    ) ?? condition;
  const paths = fields.map((field) => [field]);
  const status = {
    ...withFieldsOf(stored, planned, paths),
    conditions: (stored.conditions ?? []).map(newest),
  };
  return sameJson(toJson(stored), toJson(status)) ? undefined : status;
}
