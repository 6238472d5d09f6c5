/**
 * Rejects the spec if an object that the operator would create has the name of someone else's object. The operator
 * never adopts such an object, because it may hold someone's data. A running cluster continues without the conflicting
 * object. If the object belongs to a deleted Cluster with the same name, the operator waits for it to disappear.
 */
import type { KubeObject } from '../../../api/kube-object.ts';
import { wantedProvider } from '../../failover/state-provider.ts';
import { refuse } from '../../progress.ts';
import { buildServices } from '../../resources/build-services.ts';
import { etcdName } from '../../resources/names.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import {
  memberSets,
  type Ownership,
  ownershipOf,
  wantedTemplated,
} from '../../spec/wanted-sets.ts';
import type { Verdict } from '../../verdict.ts';
import { wait } from '../../verdict.ts';

interface Candidate {
  readonly kind: string;
  readonly name: string;
  readonly claim: Ownership;
}

export function refuseTakenNames(snapshot: ClusterSnapshot): readonly Verdict[] {
  const candidates = [
    ...serviceCandidates(snapshot),
    ...etcdCandidates(snapshot),
    ...replicaSetCandidates(snapshot),
    ...statefulSetCandidates(snapshot),
  ];
  const taken = candidates.find(({ claim }) => claim === 'foreign');
  if (taken === undefined) return awaitLeaving(candidates);
  const message = `${taken.kind} ${taken.name} exists and was not created by this cluster: delete or rename it, or rename the cluster or the template.`;
  return [refuse(snapshot, { reason: 'NameTaken', message }), ...awaitLeaving(candidates)];
}

function awaitLeaving(candidates: readonly Candidate[]): readonly Verdict[] {
  const leaving = candidates.find(({ claim }) => claim === 'leaving');
  if (leaving === undefined) return [];
  const message = `${leaving.kind} ${leaving.name} of an earlier cluster is being removed.`;
  return [
    wait('OldObjectsLeaving', message),
    { kind: 'stop', refused: false, reason: 'OldObjectsLeaving', message },
  ];
}

function serviceCandidates(snapshot: ClusterSnapshot): readonly Candidate[] {
  return buildServices(snapshot.cluster).map(({ metadata: { name } }) =>
    candidate(snapshot, snapshot.services, { kind: 'Service', name, owner: snapshot.cluster }),
  );
}

function etcdCandidates(snapshot: ClusterSnapshot): readonly Candidate[] {
  const provider = wantedProvider(snapshot);
  if (provider.kind !== 'usable' || provider.managedReplicas === undefined) return [];
  const name = etcdName(snapshot.cluster.metadata.name);
  const owner = snapshot.cluster;
  return [
    candidate(snapshot, snapshot.services, { kind: 'Service', name, owner }),
    candidate(snapshot, snapshot.statefulSets, { kind: 'StatefulSet', name, owner }),
  ];
}

/**
 * Returns the ReplicaSet names to check for conflicts. A ReplicaSet that a user has deleted is no conflict, because its
 * name becomes free once it is drained.
 */
function replicaSetCandidates(snapshot: ClusterSnapshot): readonly Candidate[] {
  const members = memberSets(snapshot);
  return wantedTemplated(snapshot)
    .filter(({ name }) => !members.some((set) => isDeletedByUser(set, name)))
    .map(({ name }) =>
      candidate(snapshot, snapshot.replicaSets, {
        kind: 'ReplicaSet',
        name,
        owner: snapshot.cluster,
      }),
    );
}

function isDeletedByUser(replicaSet: KubeObject, name: string): boolean {
  return replicaSet.metadata.name === name && replicaSet.metadata.deletionTimestamp !== undefined;
}

function statefulSetCandidates(snapshot: ClusterSnapshot): readonly Candidate[] {
  return memberSets(snapshot)
    .filter((replicaSet) => replicaSet.metadata.deletionTimestamp === undefined)
    .map((owner) =>
      candidate(snapshot, snapshot.statefulSets, {
        kind: 'StatefulSet',
        name: owner.metadata.name,
        owner,
      }),
    );
}

function candidate(
  snapshot: ClusterSnapshot,
  objects: readonly KubeObject[],
  wanted: { readonly kind: string; readonly name: string; readonly owner: KubeObject },
): Candidate {
  const found = objects.find((object) => object.metadata.name === wanted.name);
  const claim = ownershipOf(found, snapshot.cluster.metadata.name, wanted.owner.metadata.uid);
  return { kind: wanted.kind, name: wanted.name, claim };
}
