/**
 * Keeps the former leader of a storage until its updated successor has led for `spec.rollout.minLeaderSeconds`. Some
 * faults show only under a leader's load, and the former leader is then the only member that can take over.
 */
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { type Verdict, wait } from '../verdict.ts';
import type { Target } from './steps.ts';

const MIN_LEADER_SECONDS = 3;
/** A condition's `lastTransitionTime` is rounded down to a second. */
const ROUNDING_MS = 1000;
const POLL_MS_MAX = 1000;

export function awaitNewLeader(
  { cluster, nowMs }: ClusterSnapshot,
  { isStorage, leader, outdated, replicaSet }: Target,
): Verdict | undefined {
  const seconds = cluster.spec.rollout?.minLeaderSeconds ?? MIN_LEADER_SECONDS;
  if (seconds === 0 || !isStorage || leader === undefined) return undefined;
  if (outdated.some(({ slot }) => slot === leader)) return undefined;
  const leftMs = (leadsSince(replicaSet, leader.name) ?? nowMs) + seconds * 1000 - nowMs;
  if (leftMs <= 0) return undefined;
  const message = `The rolling update waits until ${leader.name} has been the leader for ${seconds} s.`;
  return wait('RollingUpdate', message, Math.min(leftMs, POLL_MS_MAX));
}

/** Returns the wall time since which the pod has led, or undefined if the status does not show it as the leader yet. */
function leadsSince({ status }: ReplicaSet, pod: string): number | undefined {
  const elected = status?.conditions?.find(({ type }) => type === 'LeaderElected');
  if (elected?.status !== 'True' || status?.leader !== pod) return undefined;
  return Date.parse(elected.lastTransitionTime) + ROUNDING_MS;
}
