/**
 * The identity of the cluster is settled before anything is made: claims, keys of the state provider and instances
 * carry it for ever. It goes into the status, which is written before any other action of the round.
 */
import { identifyCluster, inheritedSets } from '../identity.ts';
import { isBootstrapped } from '../progress.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import type { Verdict } from '../verdict.ts';
import { comingTemplated, memberSets } from '../wanted-sets.ts';

export function settleIdentity(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { cluster } = snapshot;
  const identity = identifyCluster(snapshot);
  const name = cluster.metadata.name;
  if (identity.kind === 'ambiguous') {
    return [
      {
        kind: 'stop',
        refused: true,
        reason: 'ClaimsAmbiguous',
        message: `Claims of several clusters named ${name} exist (${identity.uuids.join(', ')}): delete those that are not to be taken over; kubectl get pvc -l tonearm.dev/cluster=${name} -L tonearm.dev/cluster-uuid shows them.`,
      },
    ];
  }
  if (identity.source === 'claims' && cluster.spec.bootstrap.mode !== 'Auto') {
    return [
      {
        kind: 'stop',
        refused: true,
        reason: 'ClaimsExist',
        message: `spec.bootstrap.mode is ${cluster.spec.bootstrap.mode}, but claims of an earlier cluster ${name} exist: use Auto to take them over, or delete them with kubectl delete pvc -l tonearm.dev/cluster=${name}.`,
      },
    ];
  }
  return refuseUnusedClaims(snapshot);
}

/**
 * The config of the earlier cluster is on its claims. Where no replica set uses one, every instance is blank, and the
 * first config of a new cluster would be made over the old one's rows.
 */
function refuseUnusedClaims(snapshot: ClusterSnapshot): readonly Verdict[] {
  if (isBootstrapped(snapshot)) return [];
  const inherited = inheritedSets(snapshot);
  const present = memberSets(snapshot).filter(({ spec }) => spec.replicas > 0);
  const wanted = [
    ...present.map(({ metadata }) => metadata.name),
    ...comingTemplated(snapshot).map(({ name }) => name),
  ];
  if (inherited.length === 0 || inherited.some((name) => wanted.includes(name))) return [];
  const { name } = snapshot.cluster.metadata;
  return [
    {
      kind: 'stop',
      refused: true,
      reason: 'ClaimsUnused',
      message: `Claims of an earlier cluster ${name} exist, and none of its replica sets (${inherited.join(', ')}) is wanted now: name the templates as they were, with instances, to take its rows over; or delete the claims with kubectl delete pvc -l tonearm.dev/cluster=${name} to begin anew.`,
    },
  ];
}
