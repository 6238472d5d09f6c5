/**
 * Determines whether a cluster has been bootstrapped, that is, whether it has ever had a cluster config. The answer
 * decides whether an instance without a config is new or has lost its data, and whether an invalid spec stops the whole
 * reconcile or only one change.
 */

import { LABELS } from '../api/names.ts';
import { clusterUuidOf } from './identity.ts';
import { once } from './lookup.ts';
import { isBlank, podSlotsOf } from './pods/pod-slots.ts';
import { PVC_LABELS } from './resources/names.ts';
import type { ClusterSnapshot } from './snapshot.ts';
import { memberSets } from './spec/wanted-sets.ts';
import type { Reason, Verdict } from './verdict.ts';

/**
 * Whether the cluster has ever had a config, as recorded in the `Bootstrapped` condition. After that, instances that
 * come back without a config count as having lost their data, and are never used to bootstrap a second cluster.
 */
export function isBootstrapped(snapshot: ClusterSnapshot): boolean {
  if (snapshot.config !== undefined) return true;
  const conditions = snapshot.cluster.status?.conditions ?? [];
  return conditions.some(({ type, status }) => type === 'Bootstrapped' && status === 'True');
}

/**
 * Rejects a part of the spec. For a new cluster this stops the reconcile, so that the cluster does not start with half
 * of its spec. A running cluster still gets all other changes.
 */
export function refuse({ cluster, config }: ClusterSnapshot, reason: Reason): Verdict {
  // A recreated Cluster may start instances on the PVCs of an earlier one, so it can have a config from the start. It
  // still counts as new until its spec matches those PVCs, which is when its UUID is recorded in the status.
  const isRunning = config !== undefined && cluster.status?.uuid !== undefined;
  return isRunning ? { kind: 'refuse', ...reason } : { kind: 'stop', refused: true, ...reason };
}

/**
 * Whether a cluster config may exist on a volume although no instance has reported it yet. While this is true, the
 * operator must not make a choice that such a config could contradict. For example, it must not give a new UUID to a
 * replica set that has no PVC to read one from, because the config may already have a UUID for that set.
 */
export const mayHideConfig = once((snapshot: ClusterSnapshot): boolean => {
  if (snapshot.config !== undefined) return false;
  if (isBootstrapped(snapshot)) return true;
  const clusterUuid = clusterUuidOf(snapshot);
  const claimed = snapshot.claims
    .filter(({ metadata }) => metadata.labels?.[PVC_LABELS.clusterUuid] === clusterUuid)
    .filter(({ metadata }) => metadata.labels?.[LABELS.replicaSet] !== undefined)
    .map(({ metadata }) => metadata.name);
  return memberSets(snapshot)
    .flatMap((replicaSet) => podSlotsOf(snapshot, replicaSet))
    .filter((slot) => slot.wanted && !isBlank(slot))
    .some(({ name }) => claimed.some((pvc) => pvc.endsWith(`-${name}`)));
});
