/**
 * Times the wait for Secrets and ConfigMaps that do not exist. The condition `ReferenceMissing` records when it began,
 * so a restart of the operator does not prolong it. It begins again when the spec or the list of objects changes.
 */
import { planRollout } from '../rollout/plan-rollout.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import type { Fact } from '../status/conditions.ts';
import type { Reason, Verdict } from '../verdict.ts';
import { REFERENCE_GRACE_MS } from './grace.ts';
import { awaitedByPod } from './pod-references.ts';

export interface MissingReferences {
  /** Names the first missing object, and what needs it. */
  readonly cause: Reason;
  readonly condition: Fact;
  readonly isOverdue: boolean;
}

/** With more names, the stored message could be cut off, and would then look changed at every reconcile. */
const NAMES_MAX = 10;

export function findMissingReferences(
  snapshot: ClusterSnapshot,
  verdicts: readonly Verdict[],
): MissingReferences | undefined {
  const causes = [...verdicts.filter(({ missing }) => missing !== undefined), ...ofPods(snapshot)];
  const [cause] = causes;
  if (cause === undefined) return undefined;
  const names = [...new Set(causes.flatMap(({ missing }) => missing ?? []))].toSorted();
  const message = `The cluster needs ${names.slice(0, NAMES_MAX).join(', ')}.`;
  const { metadata, status } = snapshot.cluster;
  const type = 'ReferenceMissing';
  const before = status?.conditions?.find((one) => one.type === type);
  const isSame = before?.message === message && before.observedGeneration === metadata.generation;
  return {
    cause,
    condition: { type, status: 'True', reason: 'NotFound', message, isRestarted: !isSame },
    isOverdue:
      isSame && snapshot.nowMs - Date.parse(before.lastTransitionTime) >= REFERENCE_GRACE_MS,
  };
}

/** An outdated pod is left out, because the current spec may no longer refer to what it waits for. */
function ofPods(snapshot: ClusterSnapshot): readonly Reason[] {
  return snapshot.pods.flatMap((pod) => {
    const { name } = pod.metadata;
    const missing = awaitedByPod(snapshot, pod);
    if (missing === undefined || planRollout(snapshot).outdated.has(name)) return [];
    const message = `Pod ${name} cannot start, because the kubelet has not found ${missing}. Create it if it does not exist, or correct the spec.`;
    return [{ reason: 'PodReferenceMissing', message, missing }];
  });
}
