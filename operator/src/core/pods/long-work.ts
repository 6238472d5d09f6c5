/**
 * Follows the work of pods that grows with their data, so that deadlines can count from its last progress.
 *
 * Only a percentage that a pod has not reached before is progress, so a crash loop makes none. The highest percentages
 * are kept in the Cluster's status, where they outlast the operator's process.
 */
import { describeWork, stepOf } from '@tonearm/runtime/internal';
import type { ClusterStatus } from '../../api/v1alpha1/cluster.ts';
import { type PodWork, STEP_LENGTH_MAX, STEPS_MAX } from '../../api/v1alpha1/long-work.ts';
import { findNamed, once } from '../lookup.ts';
import { pvcName } from '../resources/names.ts';
import { type Member, readSets } from '../rollout/members.ts';
import { type ClusterSnapshot, type InstanceFacts, statusOf } from '../snapshot.ts';
import { timeOf } from '../status/conditions.ts';

/** A pod that is unavailable for this long without progress makes the cluster `Degraded`. */
export const STANDSTILL_MS_MAX = 120_000;

/** The records by the name of their ReplicaSet. */
const recordsOf = once((snapshot: ClusterSnapshot): ReadonlyMap<string, readonly PodWork[]> => {
  const { cluster, instances } = snapshot;
  const before = new Map(cluster.status?.work?.map((record) => [record.pod, record]));
  const isIdle = before.size === 0 && instances.every((one) => statusOf(one)?.work === undefined);
  if (isIdle || cluster.spec.hibernate === true) return new Map();
  return new Map(
    readSets(snapshot)
      .filter(({ members }) =>
        members.some(({ problem, slot }) => (problem ?? slot.status?.work) !== undefined),
      )
      .map(({ name, members }) => [
        name,
        members.flatMap((member) => follow(snapshot, member, before.get(member.slot.name)) ?? []),
      ]),
  );
});

function follow(
  { claims, nowMs }: ClusterSnapshot,
  { slot, revision = '' }: Member,
  before: PodWork | undefined,
): PodWork | undefined {
  const running = slot.status?.work;
  if (running === undefined) return before;
  const attempt = `${revision}/${findNamed(claims, pvcName(slot.name))?.metadata.uid ?? ''}`;
  let record = before?.attempt === attempt ? before : undefined;
  for (const work of running) {
    const now = { step: stepOf(work).slice(0, STEP_LENGTH_MAX), percent: work.percent };
    const known = record?.reached ?? [];
    if (known.some(({ step, percent }) => step === now.step && percent >= now.percent)) continue;
    const reached = [...known.filter(({ step }) => step !== now.step), now].slice(-STEPS_MAX);
    record = { pod: slot.name, attempt, lastProgressTime: timeOf(nowMs), reached };
  }
  return record;
}

function allRecords(snapshot: ClusterSnapshot): PodWork[] {
  return [...recordsOf(snapshot).values()].flat();
}

/**
 * Returns when a pod of the ReplicaSet, or else of the cluster, last made progress, or -Infinity. The whole set counts,
 * because a follower also waits for its leader to recover or to build an index.
 */
export function lastProgressMs(snapshot: ClusterSnapshot, replicaSet?: string): number {
  const records =
    replicaSet === undefined ? allRecords(snapshot) : (recordsOf(snapshot).get(replicaSet) ?? []);
  return Math.max(...records.map(({ lastProgressTime }) => Date.parse(lastProgressTime)));
}

/**
 * Whether a recovery or a join that advances explains why the pod is not in sync. It does not excuse a follower that has
 * merely fallen behind.
 */
export function isLoadingData(snapshot: ClusterSnapshot, instance: InstanceFacts): boolean {
  if (statusOf(instance)?.work === undefined) return false;
  const record = allRecords(snapshot).find(({ pod }) => pod === instance.podName);
  if (record?.reached.some(({ step }) => /^(recovery|join)\b/.test(step)) !== true) return false;
  return snapshot.nowMs - Date.parse(record.lastProgressTime) <= STANDSTILL_MS_MAX;
}

export function workStatus(snapshot: ClusterSnapshot): Pick<ClusterStatus, 'work' | 'progress'> {
  const work = allRecords(snapshot);
  return { ...(work.length > 0 && { work }), ...summarizeLongWork(snapshot.instances) };
}

/** Returns the column `PROGRESS` for these instances. */
export function summarizeLongWork(instances: readonly InstanceFacts[]): { progress?: string } {
  const [slowest, ...others] = instances
    .flatMap((one) =>
      (statusOf(one)?.work ?? []).slice(-1).map((work) => ({ pod: one.podName, work })),
    )
    .toSorted((a, b) => a.work.percent - b.work.percent);
  if (slowest === undefined) return {};
  const work = { ...slowest.work, subject: slowest.work.subject?.slice(0, STEP_LENGTH_MAX) };
  const more = others.length === 0 ? '' : ` (+${others.length} more)`;
  return { progress: `${slowest.pod}: ${describeWork([work])}${more}` };
}
