/** Reports the problems of instances. This rule repairs nothing, because the instances handle failover themselves. */

import { hasCode } from '@tonearm/runtime/internal';
import { subjectOfIssue } from '../../alarms/findings.ts';
import type { ReasonName } from '../../alarms/reasons.ts';
import { findShortages } from '../../buckets/bucket-owners.ts';
import { outOfSync } from '../../failover/in-sync.ts';
import { BROKEN_STATES, isPresent, type PodSlot, podSlotsOf } from '../../pods/pod-slots.ts';
import { planRollout } from '../../rollout/plan-rollout.ts';
import { type ClusterSnapshot, misplacedVolumeOf } from '../../snapshot.ts';
import { reportStorageWithoutVolume } from '../../spec/storage-volumes.ts';
import { lostSets, memberSets, tellLostSet } from '../../spec/wanted-sets.ts';
import { locksBuckets, reportLockedBuckets } from '../../status/locked-buckets.ts';
import { explainLateStart } from '../../status/replica-set-facts.ts';
import type { Verdict } from '../../verdict.ts';
import { reportClocks } from './report-clocks.ts';

export function reportHealth(snapshot: ClusterSnapshot): readonly Verdict[] {
  if (snapshot.config === undefined) return [];
  const sets = memberSets(snapshot).map((replicaSet) => podSlotsOf(snapshot, replicaSet));
  const { restarting } = planRollout(snapshot);
  const members = sets.flat().filter((slot) => slot.wanted && slot.server !== undefined);
  // The rolling update itself judges what its new pods report.
  const slots = members.filter(({ name, status }) => status === undefined || !restarting.has(name));
  return [
    ...findShortages(snapshot)
      .filter(({ kind }) => kind === 'lost')
      .map(({ reason, message }) => complain(reason, message)),
    ...lostSets(snapshot)
      .filter(({ template }) => template === undefined)
      .map(({ name }) => complain('ReplicaSetMissing', tellLostSet(name))),
    ...slots
      .filter(({ instance }) => misplacedVolumeOf(instance) === undefined)
      .flatMap((slot) => [...reportSlot(slot, slots)]),
    ...reportLockedBuckets(snapshot),
    ...reportCriticalIssues(slots),
    ...sets.flatMap(outOfSync).flatMap(reportOutOfSync),
    ...memberSets(snapshot)
      .flatMap((each) => explainLateStart(snapshot, each) ?? [])
      .map(({ reason, message }) => complain(reason, message)),
    ...memberSets(snapshot).flatMap((each) => reportStorageWithoutVolume(snapshot, each)),
    ...reportClocks(snapshot),
  ];
}

/**
 * Reports a running follower that is not in sync with its leader. `reportSlot` reports the followers that are missing,
 * unresponsive or broken.
 */
function reportOutOfSync(slot: PodSlot): readonly Verdict[] {
  const { name, wanted, instance, status } = slot;
  if (!wanted || !isPresent(slot) || BROKEN_STATES.includes(status?.state ?? '')) return [];
  if (instance?.terminating !== false) return [];
  const message = `Instance ${name} is not in sync with its leader, so it cannot take over. See kubectl logs ${name}.`;
  return [complain('FollowerNotInSync', message, name)];
}

function* reportSlot(slot: PodSlot, slots: readonly PodSlot[]): Generator<Verdict> {
  const { name, status, instance } = slot;
  if (instance === undefined) {
    const set = name.slice(0, name.lastIndexOf('-'));
    yield complain(
      'InstanceMissing',
      `Instance ${name} has no pod; see kubectl describe sts/${set}.`,
      name,
    );
  } else if ('skew' in instance.answer) {
    yield complain('ClockSkew', `Instance ${name} ${instance.answer.skew}`);
  } else if (status === undefined) {
    const where = instance.node === '' ? '' : ` on node ${instance.node}`;
    const stall = slots
      .flatMap((other) => other.status?.issues ?? [])
      .find((issue) => hasCode(issue, 'instance-stalled') && issue.details?.instance === name);
    yield complain(
      'InstanceSilent',
      `Instance ${name} does not respond${where}; see kubectl describe pod ${name} and kubectl logs ${name}.${stall ? ` ${stall.message}` : ''}`,
      name,
    );
  } else if (BROKEN_STATES.includes(status.state)) {
    // A role usually fails on many instances at once, so identical errors are reported once.
    const alike = slots.filter(
      (other) => other.status?.state === status.state && other.status.error === status.error,
    );
    if (alike[0] !== slot) return;
    const concerns = alike.map((one) => one.name);
    const names = concerns.join(', ');
    const who = alike.length === 1 ? `Instance ${names} is` : `Instances ${names} are`;
    const why = `${status.state}: ${status.error ?? 'no reason given'}`;
    yield { ...complain('InstanceBroken', `${who} in ${why.replace(/\.$/, '')}.`, name), concerns };
  }
}

/** An issue that several instances share, such as a missing leader, is reported only for the first of them. */
function reportCriticalIssues(slots: readonly PodSlot[]): readonly Verdict[] {
  const reported = new Map<string, Verdict>();
  for (const { name, status } of slots.filter(isPresent)) {
    for (const issue of status?.issues ?? []) {
      const { level, message, details } = issue;
      if (level !== 'critical' || locksBuckets(issue) || reported.has(message)) continue;
      const subject = subjectOfIssue(issue, name);
      const concerns = [name.replace(/-\d+$/, ''), details?.replicaSet ?? []].flat();
      const complaint = complain('CriticalIssue', `Instance ${name}: ${message}`, subject);
      reported.set(message, { ...complaint, concerns });
    }
  }
  return [...reported.values()];
}

function complain(reason: ReasonName, message: string, subject?: string): Verdict {
  return { kind: 'complain', reason, message, ...(subject !== undefined && { subject }) };
}
