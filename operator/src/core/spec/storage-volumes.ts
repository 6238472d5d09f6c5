/**
 * Checks that storage replica sets have a volume, without which they lose their rows when their pods are deleted. The
 * CRD can check this only for the built-in storage roles. An application's own role may depend on a storage role, but
 * the operator learns that only when an instance reports its roles.
 */
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { replicaSetUuidOf } from '../identity.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { readTopology } from '../topology.ts';
import type { Verdict } from '../verdict.ts';
import { storesBuckets } from './roles.ts';

const REASON = 'StorageWithoutVolume';

/** Rejects a replica set that would become a storage without a volume. One that is a storage already keeps running. */
export function refuseStorageWithoutVolume(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
): Verdict | undefined {
  if (enabledStorageRole(snapshot, replicaSet) !== undefined) return undefined;
  const role = storageRole(snapshot, replicaSet.spec.roles);
  if (role === undefined || !lacksVolume(replicaSet)) return undefined;
  const message = `ReplicaSet ${replicaSet.metadata.name} has no volume, but role ${role} stores rows, which would be lost with its pods. Declare it with a volume under a new name (a volume cannot be added to existing pods), or set ephemeral: true.`;
  return { kind: 'refuse', reason: REASON, message };
}

export function reportStorageWithoutVolume(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
): readonly Verdict[] {
  const role = lacksVolume(replicaSet) ? enabledStorageRole(snapshot, replicaSet) : undefined;
  if (role === undefined) return [];
  const message = `ReplicaSet ${replicaSet.metadata.name} stores rows (role ${role}) without a volume and loses them with its pods. Add a replica set with a volume and remove this one, which moves its buckets; or accept the risk with ephemeral: true.`;
  return [{ kind: 'complain', reason: REASON, message }];
}

function lacksVolume({ spec }: ReplicaSet): boolean {
  return spec.volume === undefined && !spec.ephemeral;
}

function enabledStorageRole(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): string | undefined {
  const joined = readTopology(snapshot.config).replicasets[replicaSetUuidOf(snapshot, replicaSet)];
  return storageRole(snapshot, joined?.roles ?? []);
}

function storageRole(snapshot: ClusterSnapshot, roles: readonly string[]): string | undefined {
  return roles.find((role) => storesBuckets([role], snapshot.roles ?? []));
}
