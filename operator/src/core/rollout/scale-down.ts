/** Decides whether a rolling update or a scale-down goes first, when a replica set has both to do. */
import { isUnfit } from '../failover/switchover.ts';
import type { FailedPod } from './failures.ts';
import type { Member } from './members.ts';
import { isUntested, type Step, type Target } from './steps.ts';

/**
 * Whether the surplus members take part in the update. The last member would otherwise restart with untried settings, and
 * with nobody to take over. A surplus member that is of no use for that is expelled first.
 */
export function rollsFirst(set: Target, failures: readonly FailedPod[]): boolean {
  const isUseless = (member: Member): boolean => {
    const { slot, hasFailed, revision } = member;
    if (member.isUnreachable) return true;
    // An earlier attempt may have broken this pod, and the correction is best tried on it.
    const isLeftOver = set.outdated.includes(member) && revision !== set.revisions.stable?.id;
    if (isLeftOver && isUntested(set)) return false;
    const isDown = slot.instance?.ready === false && !slot.instance.terminating;
    return hasFailed || isUnfit(slot) || (isDown && set.outdated.includes(member));
  };
  const surplus = set.members.filter(({ slot }) => !slot.wanted);
  return set.replicaSet.spec.replicas === 1 && failures.length === 0 && !surplus.some(isUseless);
}

/** Returns the names of the replica sets whose scale-down waits for an update that is advancing. */
export function setsRollingFirst(
  open: readonly Target[],
  failures: readonly FailedPod[],
  { verdicts }: Step,
): ReadonlySet<string> {
  const advances =
    verdicts.some(({ kind }) => kind !== 'hold') &&
    verdicts.every(({ kind }) => kind !== 'complain' && kind !== 'refuse');
  return new Set(
    open.filter((set) => advances && rollsFirst(set, failures)).map(({ name }) => name),
  );
}
