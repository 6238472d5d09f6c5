/**
 * Keeps one reconcile from both removing a pod and committing a config change. The pod's instance takes part in the
 * two-phase commit, so removing it would disrupt the commit. The check inspects the planned actions, whichever rule
 * produced them, so it also covers rules that are added later.
 */
import type { Action, Verdict } from '../verdict.ts';

type PodRemoval =
  /**
   * The pod is down and may be blocking the commit, so it is removed now and the commit waits for a later reconcile.
   */
  | 'before-commit'
  /** The pod is healthy, so its removal waits for the commit. */
  | 'after-commit'
  /** Kubernetes is already deleting the pod, so it takes no part in the commit and neither has to wait. */
  | 'independent';

/**
 * Merges the rules' verdicts with those of the config change. If a pod removal conflicts with the commit, one of the
 * two is dropped and left to a later reconcile.
 */
export function separateRemovalsFromCommits(
  verdicts: readonly Verdict[],
  change: readonly Verdict[],
): readonly Verdict[] {
  if (verdicts.some((verdict) => removesPod(verdict, 'before-commit'))) {
    return [...verdicts, ...change.filter(({ kind }) => kind !== 'act')];
  }
  const isChanging = change.some(({ kind }) => kind === 'act');
  return [
    ...verdicts.filter((verdict) => !isChanging || !removesPod(verdict, 'after-commit')),
    ...change,
  ];
}

function removesPod(verdict: Verdict, when: PodRemoval): boolean {
  return verdict.kind === 'act' && verdict.actions.some((action) => removalOf(action) === when);
}

function removalOf(action: Action): PodRemoval | undefined {
  if (action.kind === 'evict-pod') return 'after-commit';
  if (action.kind !== 'delete-pod') return undefined;
  return action.isForced === true ? 'independent' : 'before-commit';
}
