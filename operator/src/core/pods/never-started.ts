/**
 * Finds a pod that has not started by the progress deadline, in a first installation, a scale-out or a wake. These are not
 * rolling updates, so the cluster would otherwise be reconciling forever.
 */
import { PROGRESS_DEADLINE_SECONDS } from '../rollout/await-pods.ts';
import { readSets } from '../rollout/members.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import type { Reason } from '../verdict.ts';
import { lastProgressMs } from './long-work.ts';

export function findNeverStarted(snapshot: ClusterSnapshot): Reason | undefined {
  const { cluster, config, instances, nowMs } = snapshot;
  if (instances.every(({ ready }) => ready)) return undefined;
  const seconds = cluster.spec.rollout?.progressDeadlineSeconds ?? PROGRESS_DEADLINE_SECONDS;
  const member = readSets(snapshot)
    .filter(({ name }) => nowMs - lastProgressMs(snapshot, name) > seconds * 1000)
    .flatMap(({ members, revisions }) =>
      members.filter(({ slot }) => revisions.stable === undefined || (config && !slot.server)),
    )
    .filter(({ slot }) => slot.status === undefined && slot.instance?.ready === false)
    .filter(({ pod }) => pod?.metadata.deletionTimestamp === undefined)
    .find(({ pod }) => nowMs - Date.parse(pod?.metadata.creationTimestamp ?? '') > seconds * 1000);
  if (member === undefined) return undefined;
  const { name } = member.slot;
  const message = `Pod ${name} has not started with image ${member.pod?.spec.containers[0]?.image ?? cluster.spec.image} after ${seconds} s: it ${member.problem}. See kubectl describe pod ${name}, then correct or revert the spec.`;
  return { reason: 'PodNotStarted', message };
}
