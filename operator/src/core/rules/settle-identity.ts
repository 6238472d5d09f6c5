/**
 * Chooses the cluster's UUID before anything is created, because PVCs, state provider keys and instances carry it
 * permanently. The UUID is recorded in the Cluster's status, which is written before any action runs.
 */
import { identifyCluster, inheritedSets } from '../identity.ts';
import { isBootstrapped } from '../progress.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { comingTemplated, memberSets } from '../spec/wanted-sets.ts';
import type { Verdict } from '../verdict.ts';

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
        message:
          `PVCs of several clusters named ${name} exist (${identity.uuids.join(', ')}): delete those that should not be reused. ` +
          `To list them, run kubectl get pvc -l tonearm.dev/cluster=${name} -L ` +
          'tonearm.dev/cluster-uuid',
      },
    ];
  }
  if (identity.source === 'claims' && ['New', 'Restore'].includes(cluster.spec.bootstrap.mode)) {
    return [
      {
        kind: 'stop',
        refused: true,
        reason: 'ClaimsExist',
        message:
          `spec.bootstrap.mode is ${cluster.spec.bootstrap.mode}, but PVCs of an earlier cluster ${name} exist: use Auto to reuse ` +
          `them, or delete them with kubectl delete pvc -l tonearm.dev/cluster=${name}.`,
      },
    ];
  }
  return refuseUnusedPvcs(snapshot);
}

/**
 * Stops the bootstrap if an earlier Cluster with the same name left PVCs, and no replica set in the spec would use any
 * of them. Otherwise every instance would start empty, and a new cluster would silently replace the old one and its
 * rows.
 */
function refuseUnusedPvcs(snapshot: ClusterSnapshot): readonly Verdict[] {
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
      message:
        `PVCs of an earlier cluster ${name} exist, but the spec has none of its replica sets (${inherited.join(', ')}). ` +
        'To reuse its data, give the templates their earlier names and at least one instance. ' +
        `To start over, delete the PVCs with kubectl delete pvc -l tonearm.dev/cluster=${name}.`,
    },
  ];
}
