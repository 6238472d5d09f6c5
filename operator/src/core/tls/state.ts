/**
 * Determines a cluster's current TLS mode (`off`, `accept`, `prefer` or `require`), and whether the cluster should use
 * TLS at all.
 */
import { type TlsMode, tlsModes } from '@tonearm/runtime/internal/contract';
import { LABELS } from '../../api/names.ts';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import { MEMORY } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';

export function tlsModeOf(snapshot: Pick<ClusterSnapshot, 'tls' | 'cluster' | 'claims'>): TlsMode {
  // The Cluster's status outlives the TLS Secret, and the PVCs outlive both.
  const { tls, cluster } = snapshot;
  return tls?.stored?.mode ?? cluster.status?.tls?.mode ?? modeOnVolumes(snapshot) ?? 'off';
}

/** Returns the strictest mode that the PVCs record, or undefined if they record none. */
function modeOnVolumes({ claims }: Pick<ClusterSnapshot, 'claims'>): TlsMode | undefined {
  return tlsModes.findLast((mode) =>
    claims.some(({ metadata }) => metadata.annotations?.[MEMORY.tlsMode] === mode),
  );
}

/** Returns the mode to record on the instances' PVCs. Without a record, a recreated Cluster gets the operator's default. */
export function modeToRecord(snapshot: ClusterSnapshot): TlsMode | undefined {
  const mode = tlsModeOf(snapshot);
  return mode === 'off' && snapshot.operator.defaultTls !== true ? undefined : mode;
}

/** Whether the instances' pods mount the cluster's TLS Secret. */
export function mountsTls(snapshot: ClusterSnapshot): boolean {
  return tlsModeOf(snapshot) !== 'off' || snapshot.tls?.stored?.provider !== undefined;
}

export function wantsTls(snapshot: ClusterSnapshot): boolean {
  const { cluster, tls, operator } = snapshot;
  if (cluster.spec.tls !== undefined) return cluster.spec.tls.enabled;
  if (isNew(snapshot)) return operator.defaultTls === true;
  if (tls?.stored !== undefined) return tls.stored.isEnabled;
  // Nothing says whether the Cluster that left these PVCs had TLS, and to guess that it had is the safe mistake.
  const isUnknown = hasNoPods(snapshot) && modeOnVolumes(snapshot) === undefined;
  return tlsModeOf(snapshot) !== 'off' || (isUnknown && operator.defaultTls === true);
}

/** Whether this Cluster object has not started anything yet. */
export function hasNoPods({ cluster, statefulSets, pods }: ClusterSnapshot): boolean {
  return isStarting(cluster) && statefulSets.length + pods.length === 0;
}

/** A cluster is new if nothing is running and no instance has left a volume. */
export function isNew(snapshot: ClusterSnapshot): boolean {
  const { claims } = snapshot;
  const hasData = claims.some(({ metadata }) => metadata.labels?.[LABELS.replicaSet] !== undefined);
  return hasNoPods(snapshot) && !hasData;
}

/**
 * Whether the cluster is new and has no etcd PVCs either, so that it can start directly in any TLS mode.
 *
 * PVCs left by an earlier etcd store the URLs at which its members reach each other, and those URLs may be HTTP or
 * HTTPS. A cluster with such PVCs must therefore start in the mode `accept`, which serves both.
 */
export function isUntouched(snapshot: ClusterSnapshot): boolean {
  const components = snapshot.claims.map(({ metadata }) => metadata.labels?.[LABELS.component]);
  return isNew(snapshot) && !components.includes('etcd');
}

export function isStarting({ status }: Cluster): boolean {
  const conditions = status?.conditions ?? [];
  return !conditions.some((one) => one.type === 'Bootstrapped' && one.status === 'True');
}

/** The Secret with the certificates for a state provider that the operator does not run. */
export function providerSecretName({ spec }: Cluster): string | undefined {
  const named = spec.failover.stateProvider;
  return (named?.etcd ?? named?.stateboard)?.tlsSecretName;
}
