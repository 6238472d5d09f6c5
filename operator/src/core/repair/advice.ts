/** Says what a person can do about an instance whose own disk or copy is the likely cause of its failure. */
import { readSets } from '../rollout/members.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import type { Reason } from '../verdict.ts';
import { isReplaceable } from './copies.ts';
import { REPAIR_STALLED } from './step.ts';

/** A rebuild that stalls for one of these reasons is unlikely to succeed on the same volume. */
const NEEDS_NEW_VOLUME = ['NoRoom', 'TooManyRepairs'];

/** Returns a sentence with a leading space, or nothing if the operator would reject the command. */
export function adviseReplacement(snapshot: ClusterSnapshot, pod: string, when: string): string {
  return isReplaceable(snapshot, pod) ? ` ${when}, run kubectl tonearm replace ${pod}.` : '';
}

export function findStalledRebuild(snapshot: ClusterSnapshot): Reason | undefined {
  for (const instance of snapshot.instances) {
    const { podName, terminating } = instance;
    const repair = statusOf(instance)?.repair;
    if (repair?.state !== 'stalled' || terminating) continue;
    const advice = NEEDS_NEW_VOLUME.includes(repair.reason)
      ? adviseReplacement(snapshot, podName, 'To give it a new volume instead')
      : '';
    return { reason: REPAIR_STALLED, message: `Instance ${podName}: ${repair.message}${advice}` };
  }
  return undefined;
}

/** Returns undefined if the spec may be at fault: the pod's settings are untried, or all its peers fail too. */
export function adviseOnFailure(snapshot: ClusterSnapshot, pod: string): string | undefined {
  for (const { members, revisions, replicaSet } of readSets(snapshot)) {
    const own = members.find(({ slot }) => slot.name === pod);
    if (own === undefined || replicaSet.spec.volume === undefined) continue;
    const isAlone = members.length === 1 || members.some(({ hasFailed }) => !hasFailed);
    if (!isAlone || own.revision !== revisions.stable?.id) return undefined;
    const advice = adviseReplacement(snapshot, pod, 'If its disk has failed');
    return `Its settings have worked before, so check its volume and its node.${advice}`;
  }
  return undefined;
}
