/**
 * Reports the cluster as not up to date until the rebalancer has distributed the buckets by weight. The reported
 * progress advances in coarse steps, so that the status is not rewritten for every bucket.
 */
import {
  type ClusterConfig,
  isFrozen,
  type RebalancerView,
} from '@tonearm/runtime/internal/contract';
import type { BucketProgress } from '../../../api/v1alpha1/bucket-progress.ts';
import {
  describeBucketProgress,
  measureProgress,
  pollWhileMoving,
} from '../../buckets/bucket-progress.ts';
import { explainBlockedMoves, rebalancerOf } from '../../buckets/buckets.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { readGroups } from '../../topology.ts';
import type { Verdict } from '../../verdict.ts';
import { wait } from '../../verdict.ts';

export function awaitBalance(snapshot: ClusterSnapshot): readonly Verdict[] {
  if (isFrozen(snapshot.config?.sections)) return [];
  const progress = balanceProgress(snapshot);
  if (progress === undefined && isCounted(snapshot)) return [];
  if (progress === undefined) {
    const message =
      'The cluster config has changed, and the rebalancer is checking whether buckets have to move.';
    return [wait('Rebalancing', message)];
  }
  const hold = explainBlockedMoves(busyRebalancers(snapshot)[0]);
  const message = `Buckets are moving between replica sets: ${describeBucketProgress(progress)}${hold}.`;
  return [wait('Rebalancing', message, pollWhileMoving(snapshot))];
}

/** Returns the progress of rebalancing, or undefined when no buckets are left to move. */
export function balanceProgress(snapshot: ClusterSnapshot): BucketProgress | undefined {
  const before = snapshot.cluster.status?.rebalancing;
  const { config } = snapshot;
  if (isFrozen(config?.sections)) return undefined;
  // If no instance reports being a group's rebalancer, that job is probably moving to another instance, so the last
  // reported progress is kept.
  const isUnknown = filledGroups(config).some((name) => rebalancerOf(snapshot, name) === undefined);
  if (config === undefined || isUnknown) return before;
  const busy = busyRebalancers(snapshot);
  const left = busy.reduce((sum, rebalancer) => sum + rebalancer.left, 0);
  return left === 0 ? undefined : measureProgress(left, busy[0], before);
}

/** Whether every rebalancer has seen the latest config. One that has not may report "balanced" for the old weights. */
function isCounted(snapshot: ClusterSnapshot): boolean {
  const version = snapshot.config?.meta.version ?? 0;
  return filledGroups(snapshot.config).every((name) => {
    const rebalancer = rebalancerOf(snapshot, name);
    return rebalancer === undefined || rebalancer.configVersion >= version;
  });
}

/**
 * Returns the rebalancers that still have buckets to move, starting with the one that has the most. Moves that follow the
 * load do not count, because no edit has asked for them.
 */
function busyRebalancers(snapshot: ClusterSnapshot): readonly RebalancerView[] {
  return filledGroups(snapshot.config)
    .flatMap((name) => rebalancerOf(snapshot, name) ?? [])
    .filter(({ left, state, cause }) => left > 0 && state !== 'off' && cause !== 'load')
    .toSorted((a, b) => b.left - a.left);
}

function filledGroups(config: ClusterConfig | undefined): readonly string[] {
  const groups = Object.entries(readGroups(config));
  return groups.filter(([, { bootstrapped }]) => bootstrapped).map(([name]) => name);
}
