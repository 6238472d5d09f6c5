/**
 * Updates several replica sets at once, up to `spec.rollout.maxConcurrentReplicaSets`. Each of them still has at most
 * one pod down. The phases do not overlap, and anything but an ordinary restart holds up every replica set.
 */
import type { RolloutStatus } from '../../api/v1alpha1/rollout.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { type Verdict, wait } from '../verdict.ts';
import type { Step, Target } from './steps.ts';

/** The canary goes first, then the storages, then the others. */
export function phaseOf({ cluster }: ClusterSnapshot, { name, isStorage }: Target): number {
  if (name === cluster.spec.rollout?.canary) return 0;
  return isStorage ? 1 : 2;
}

/** Returns the names of the replica sets that a status reports as being updated. */
export function updatingSets(status: RolloutStatus | undefined): readonly string[] {
  return status?.replicaSets ?? (status?.replicaSet === undefined ? [] : [status.replicaSet]);
}

/** Returns the first of the candidates that may take their next step while the sets of `waiting` recover. */
export function chooseSets(
  snapshot: ClusterSnapshot,
  candidates: readonly Target[],
  waiting: Step | undefined,
): readonly Target[] {
  const limit = snapshot.cluster.spec.rollout?.maxConcurrentReplicaSets ?? 1;
  const busy = waiting?.sets ?? [];
  const isRestarting = ({ members }: Target): boolean =>
    members.some(({ slot }) => waiting?.restarting?.includes(slot.name));
  if (!busy.every(isRestarting)) return [];
  const all = [...new Set([...busy, ...candidates])];
  const [first] = all;
  if (first === undefined) return [];
  const together = goesAlone(first)
    ? [first]
    : all.filter((set) => !goesAlone(set) && phaseOf(snapshot, set) === phaseOf(snapshot, first));
  return together.filter((set) => !busy.includes(set)).slice(0, Math.max(0, limit - busy.length));
}

/** Routers that are each a replica set of their own stand in for each other, so they must not all restart together. */
function goesAlone({ isStorage, members }: Target): boolean {
  return !isStorage && members.length < 2;
}

/** Combines the wait for some replica sets with the next steps of others. */
export function combineSteps(waiting: Step | undefined, steps: readonly Step[]): Step | undefined {
  if (steps.length === 0) return waiting;
  const failed = steps.filter(({ verdicts }) => verdicts.some(({ kind }) => kind === 'complain'));
  const taken = failed.length > 0 ? failed : steps;
  const next = taken.flatMap(({ verdicts }) => verdicts);
  const verdicts = waiting === undefined ? next : [...waiting.verdicts, ...next.map(deferEdit)];
  return {
    ...waiting,
    sets: [...(waiting?.sets ?? []), ...taken.flatMap(({ sets = [] }) => sets)],
    yielding: taken.flatMap(({ yielding = [] }) => yielding),
    // The conditions show the first verdict, and a user is not needed while other sets still make progress.
    verdicts: verdicts.toSorted((a, b) => Number(a.kind === 'hold') - Number(b.kind === 'hold')),
  };
}

/** Without a state provider, a switchover is a config change, which needs the pods that are restarting. */
function deferEdit(verdict: Verdict): Verdict {
  if (verdict.kind !== 'edit') return verdict;
  return wait('RollingUpdate', 'The next switchover waits until the restarted pods are back.');
}
