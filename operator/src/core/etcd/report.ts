/**
 * Describes problems of the state provider (the etcd or stateboard that records the leaders), for the status conditions
 * of a Cluster.
 */

import { providerTroubleIn } from '@tonearm/runtime/internal';
import { isManagedEtcd, wantedProvider } from '../failover/state-provider.ts';
import { isBootstrapped } from '../progress.ts';
import { etcdFlag } from '../resources/build-etcd.ts';
import { etcdName } from '../resources/names.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import { isPodReady } from '../status/replica-set-facts.ts';
import { readTopology } from '../topology.ts';
import type { Reason } from '../verdict.ts';
import { ETCD_QUOTA_BYTES, isNearQuota, type MaintainedMember } from './plan-maintenance.ts';
import { hasNewVolume, isHealthyVoter } from './plan-members.ts';
import { type EtcdSlot, type EtcdView, viewEtcd } from './view.ts';

/** Explains why the state provider in the cluster config cannot be used now. */
export function explainProviderOutage(snapshot: ClusterSnapshot): Reason | undefined {
  const provider = readTopology(snapshot.config).failover.state_provider;
  if (provider === undefined) {
    const isManaged = snapshot.cluster.status?.stateProvider === 'ManagedEtcd';
    const isKnown = snapshot.config === undefined && isManaged && isBootstrapped(snapshot);
    return isKnown ? explainEtcdOutage(snapshot, undefined) : undefined;
  }
  const trouble = troubleOfInstances(snapshot);
  const own = isManagedEtcd(snapshot, provider) ? explainEtcdOutage(snapshot, trouble) : undefined;
  if (own !== undefined || trouble === undefined) return own;
  const where =
    provider.kind === 'etcd'
      ? `etcd at ${provider.endpoints.join(', ')}`
      : `the stateboard at ${provider.uri}`;
  return {
    reason: 'StateProviderUnreachable',
    message: `Instances cannot use ${where}, so no leader can be appointed: ${trouble}`,
  };
}

/** Lists the problems of a managed etcd that is still serving. */
export function explainEtcdWeakness(snapshot: ClusterSnapshot): readonly Reason[] {
  const view = viewEtcd(snapshot);
  if (view.quorum === undefined) return explainRejection(view);
  const provider = wantedProvider(snapshot);
  const wanted =
    (provider.kind === 'usable' ? provider.managedReplicas : undefined) ?? view.replicas;
  const down = view.slots
    .slice(0, view.replicas)
    // A surplus member is removed from etcd before its pod goes.
    .filter(({ ordinal, member }) => ordinal < wanted || member !== undefined)
    // The next two filters keep the unhealthy members, except those that are still joining for the first time.
    .filter((slot) => !isHealthyVoter(slot))
    .filter(({ record, member }) => record !== undefined || member?.isLearner === false)
    .map(
      (slot): Reason => ({
        reason: 'EtcdMemberDown',
        message: explainMember(slot),
        subject: slot.name,
        isProven: hasLostData(slot),
      }),
    );
  const large = maintainedMembers(view).find(isNearQuota);
  if (large === undefined) return down;
  const sizes = `${mebibytes(large.status.sizeBytes)} of its ${mebibytes(large.quotaBytes)} MiB quota`;
  const message = `etcd uses ${sizes}. If compaction does not shrink it, find out what else writes to it.`;
  return [...down, { reason: 'EtcdNearQuota', message }];
}

/**
 * Probes do not use TLS, and open connections outlive their certificates. So the operator's own failure to connect can
 * be the only sign that etcd rejects every new client.
 */
function explainRejection({ slots, replicas, statefulSet }: EtcdView): readonly Reason[] {
  const members = slots.slice(0, replicas).filter(({ endpoint }) => endpoint !== '');
  const isRejected = members.every(
    ({ endpoint, status }) => endpoint.startsWith('https:') && status === undefined,
  );
  const [first] = members;
  if (first === undefined || !isRejected) return [];
  const message =
    `etcd ${statefulSet?.metadata.name} is running, but none of its members accepts a TLS connection from the operator, so it may reject new connections of instances too. ` +
    `Check its certificates in kubectl logs ${first.name}, and that no NetworkPolicy blocks port 2379.`;
  return [{ reason: 'EtcdUnreachable', message }];
}

export function maintainedMembers({ slots }: EtcdView): readonly MaintainedMember[] {
  return slots.filter(isHealthyVoter).flatMap(({ endpoint, status, pod }) => {
    const quotaBytes = Number(etcdFlag(pod?.spec, 'quota-backend-bytes') ?? ETCD_QUOTA_BYTES);
    return status === undefined ? [] : [{ endpoint, status, quotaBytes }];
  });
}

function explainEtcdOutage(
  snapshot: ClusterSnapshot,
  trouble: string | undefined,
): Reason | undefined {
  const view = viewEtcd(snapshot);
  const { name } = snapshot.cluster.metadata;
  if (view.slots.some(({ status, isHealthy }) => isHealthy && status?.isFull === true)) {
    const message = `etcd ${etcdName(name)} is full (alarm NOSPACE) and rejects writes. The operator compacts and defragments it.`;
    return { reason: 'EtcdNoSpace', message };
  }
  if (view.quorum !== undefined) return undefined;
  // The operator sees no quorum, but perhaps only the operator is cut off from etcd, which is no outage. An etcd pod is
  // ready only while it has a quorum, so a majority of ready pods shows that etcd works.
  const ready = view.statefulSet?.status?.readyReplicas ?? 0;
  if (ready > view.replicas / 2 && trouble === undefined) return undefined;
  const silent = view.slots.slice(0, view.replicas).filter(({ status }) => status === undefined);
  const who =
    silent.length === 0 ? '' : ` (no response from ${silent.map((slot) => slot.name).join(', ')})`;
  return {
    reason: 'EtcdNotReady',
    message: `etcd ${etcdName(name)} is unavailable${who}, so no leader can be appointed and the config cannot change. See kubectl describe sts,pods -l tonearm.dev/cluster=${name},app.kubernetes.io/component=etcd.`,
  };
}

/**
 * Returns the error that one instance reports, if most instances cannot reach the state provider. If only a few cannot,
 * that is not an outage, and the result is undefined.
 */
function troubleOfInstances({ instances }: ClusterSnapshot): string | undefined {
  const joined = instances
    .flatMap((instance) => statusOf(instance) ?? [])
    .filter(({ replicaSet }) => replicaSet !== null);
  const troubles = joined.flatMap(({ issues, replicaSet }) => {
    const trouble = providerTroubleIn(issues);
    if (trouble !== undefined) return [trouble];
    return replicaSet?.peerLeases === true ? ['leases cannot be renewed'] : [];
  });
  return troubles.length * 2 > joined.length ? troubles[0] : undefined;
}

function hasLostData(slot: EtcdSlot): boolean {
  return hasNewVolume(slot) || slot.member?.isLearner !== false;
}

function explainMember(slot: EtcdSlot): string {
  const { name, pod } = slot;
  if (hasLostData(slot)) {
    return `etcd member ${name} has lost its data and is being replaced.`;
  }
  const state = pod !== undefined && isPodReady(pod) ? 'does not respond' : 'is not ready';
  return `etcd member ${name} ${state}; see kubectl describe pod ${name}. If its volume is permanently lost, run kubectl tonearm replace ${name}.`;
}

function mebibytes(bytes: number): number {
  return Math.round(bytes / 1024 / 1024);
}
