/**
 * Keeps a cluster that wakes from hibernation from being `Degraded` merely because its pods are still starting. The
 * wake lasts until every pod is back, some other problem is found, or `STARTING_MS_MAX` has passed.
 */
import { isPresent, podSlotsOf } from '../pods/pod-slots.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { memberSets } from '../spec/wanted-sets.ts';
import { type Reason, type Verdict, wait } from '../verdict.ts';
import { STARTING_MS_MAX } from './replica-set-facts.ts';

/** The condition `Degraded` has this reason during the wake, which is how the next reconcile knows of it. */
export const WAKING: Reason = {
  reason: 'Waking',
  message: 'The pods are starting after hibernation.',
};

/** A symptom that is left this long after the cluster became ready is a real problem, if all pods are back. */
const SETTLING_MS = 20_000;

/** Every start of a whole cluster causes these. */
const STARTUP_SYMPTOMS = new Set([
  'ConfigChangeBlocked',
  'ConfigUnknown',
  'CriticalIssue',
  'EtcdMemberDown',
  'EtcdNotReady',
  'EtcdUnreachable',
  'FollowerNotInSync',
  'InstanceMissing',
  'InstanceSilent',
  'NoLeader',
  'ReplicaSetNotReady',
  'StateProviderUnreachable',
]);

/** Turns the complaints that a start causes into waits. */
export function withWakingAwaited(
  snapshot: ClusterSnapshot,
  verdicts: readonly Verdict[],
): readonly Verdict[] {
  if (!wasWaking(snapshot)) return verdicts;
  const upMs = upFor(snapshot);
  if (upMs !== undefined && (upMs > SETTLING_MS || !verdicts.some(isSymptom))) return verdicts;
  return [
    ...verdicts.filter((one) => !isSymptom(one)),
    ...verdicts.filter(isSymptom).map(({ reason, message }) => wait(reason, message)),
    wait(WAKING.reason, WAKING.message),
  ];
}

function isSymptom({ kind, reason }: Verdict): boolean {
  return kind === 'complain' && STARTUP_SYMPTOMS.has(reason);
}

function wasWaking({ cluster, nowMs }: ClusterSnapshot): boolean {
  if (cluster.spec.hibernate === true) return false;
  const find = (type: string) => cluster.status?.conditions?.find((one) => one.type === type);
  if (find('Hibernated') !== undefined) return true;
  // The wait for the wake keeps `Progressing` true, so its last transition is when the wake began.
  const sinceMs = Date.parse(find('Progressing')?.lastTransitionTime ?? '');
  return find('Degraded')?.reason === WAKING.reason && nowMs - sinceMs < STARTING_MS_MAX;
}

/** Returns how long the cluster has been ready, or undefined if it is not, or if some pod is not back yet. */
function upFor(snapshot: ClusterSnapshot): number | undefined {
  const ready = snapshot.cluster.status?.conditions?.find(({ type }) => type === 'Ready');
  const areBack = memberSets(snapshot)
    .flatMap((replicaSet) => podSlotsOf(snapshot, replicaSet))
    .every((slot) => !slot.wanted || (isPresent(slot) && slot.instance?.ready === true));
  if (ready?.status !== 'True' || !areBack) return undefined;
  return snapshot.nowMs - Date.parse(ready.lastTransitionTime);
}
