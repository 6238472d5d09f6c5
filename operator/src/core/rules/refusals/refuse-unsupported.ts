/**
 * Rejects unsupported failover settings and bucket counts in a Cluster's spec. A new cluster then does not start, and a
 * running one still gets its other changes. Each message names the field and what to use instead.
 */
import type { Cluster } from '../../../api/v1alpha1/cluster.ts';
import { modeOf, wantedProvider } from '../../failover/state-provider.ts';
import { refuse } from '../../progress.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { wantedGroups } from '../../spec/wanted-groups.ts';
import { readGroups } from '../../topology.ts';
import type { Reason, Verdict } from '../../verdict.ts';

export function refuseUnsupported(snapshot: ClusterSnapshot): readonly Verdict[] {
  const refusal = refuseFailover(snapshot) ?? refuseBucketCount(snapshot);
  return refusal === undefined ? [] : [refuse(snapshot, refusal)];
}

/** Returns why `spec.failover` is invalid, or undefined if it is valid. No part of an invalid one is applied. */
export function refuseFailover(snapshot: ClusterSnapshot): Reason | undefined {
  return refuseFencing(snapshot.cluster.spec.failover) ?? refuseProvider(snapshot);
}

/**
 * Rejects a fencing mode that does not fit the failover mode. Lease fencing needs the state provider, which only mode
 * Stateful has, and that mode is not safe without leases.
 */
function refuseFencing(failover: Cluster['spec']['failover']): Reason | undefined {
  const { mode, fencing } = failover;
  const wanted = fencing.mode;
  if (modeOf(failover) === 'stateful' && wanted !== undefined && wanted !== 'Lease') {
    return {
      reason: 'FencingModeUnsupported',
      message:
        `spec.failover.fencing.mode ${wanted} cannot be used with mode Stateful, in which a leader ` +
        'always holds a lease: set it to Lease, or omit it.',
    };
  }
  if (modeOf(failover) !== 'stateful' && wanted === 'Lease') {
    return {
      reason: 'FencingModeUnsupported',
      message: `spec.failover.fencing.mode Lease needs a state provider, and mode ${mode} has none: use mode Stateful, or omit the fencing mode.`,
    };
  }
  if (modeOf(failover) !== 'eventual' && wanted === 'Connectivity') {
    return {
      reason: 'FencingModeUnsupported',
      message: `spec.failover.fencing.mode Connectivity is for mode Eventual, not for ${mode}: omit it.`,
    };
  }
  return undefined;
}

function refuseProvider(snapshot: ClusterSnapshot): Reason | undefined {
  const wanted = wantedProvider(snapshot);
  if (wanted.kind !== 'unusable') return undefined;
  const { kind: _, ...why } = wanted;
  return why;
}

/**
 * Rejects a bucket count that differs from the one in the cluster config. This happens if a new Cluster inherits PVCs
 * whose data was sharded with another count.
 */
function refuseBucketCount({ cluster, config }: ClusterSnapshot): Reason | undefined {
  const groups = readGroups(config);
  for (const { name, bucketCount } of wantedGroups(cluster)) {
    const present = groups[name];
    if (present?.bootstrapped !== true || present.bucket_count === bucketCount) continue;
    const field =
      name === 'default' ? 'spec.bucketCount' : `bucketCount of ${name} in spec.vshardGroups`;
    return {
      reason: 'BucketCountFixed',
      message: `The existing data has ${present.bucket_count} buckets, not ${bucketCount}: set ${field} to ${present.bucket_count}.`,
    };
  }
  return undefined;
}
