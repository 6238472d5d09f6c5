/**
 * Remembers in the Cluster's status how a rolling update has failed, because the evidence can disappear: scaling removes
 * the pod or its whole replica set, and a demoted leader looks healthy.
 *
 * A failure ends when the pod settings change, or when a pod of the same name is healthy with them.
 */
import { ANNOTATIONS, LABELS } from '../../api/names.ts';
import type { RolloutStatus } from '../../api/v1alpha1/rollout.ts';
import { ordinalOf } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { failsUpdate, reportFailure } from './await-pods.ts';
import type { Member, RolloutSet } from './members.ts';
import { shortHash } from './pod-settings.ts';
import { replaceDownPods } from './replace-down-pods.ts';
import { hasBegun, isUntested, type Step, type Target } from './steps.ts';

type Failure = NonNullable<RolloutStatus['rolledBack']>;
export type FailedPod = NonNullable<RolloutStatus['failedPods']>[number];

const MESSAGE_LENGTH_MAX = 1024;

/** Identifies the declared pod settings of the whole cluster. */
export function revisionOfAll(sets: readonly RolloutSet[], ...more: readonly string[]): string {
  const declared = sets.map(({ revisions }) => revisions.declared.id);
  return shortHash([...new Set([...declared, ...more])].toSorted());
}

/** Whether the spec still asks for the settings that have failed. */
function isDeclared(
  { cluster }: ClusterSnapshot,
  sets: readonly RolloutSet[],
  { replicaSet, revision }: Failure,
): boolean {
  const failed = sets.find(({ name }) => name === replicaSet);
  if (failed !== undefined) return failed.revisions.declared.id === revision;
  const alike = sets.filter(({ revisions }) => revisions.declared.id === revision);
  if (alike.some(({ revisions }) => revisions.stable?.id !== revision)) return true;
  // The other templates share the Cluster's settings, such as the image, which are suspect until some set works with them.
  const before = cluster.status?.rollout?.revision;
  const isUnchanged = before === revisionOfAll(sets) || before === revisionOfAll(sets, revision);
  return (
    isUnchanged && sets.every(({ revisions }) => revisions.stable?.id !== revisions.declared.id)
  );
}

/** A rollback applies until the user changes the pod settings that failed, or turns off automatic rollback. */
export function activeRollback(
  snapshot: ClusterSnapshot,
  sets: readonly RolloutSet[],
): Failure | undefined {
  const { spec, status } = snapshot.cluster;
  const recorded = status?.rollout?.rolledBack;
  if (recorded === undefined || spec.rollout?.autoRollback !== true) return undefined;
  return isDeclared(snapshot, sets, recorded) ? recorded : undefined;
}

export function failedLeaderOf({ cluster }: ClusterSnapshot, set: Target): Failure | undefined {
  const recorded = cluster.status?.rollout?.failedLeader;
  const isCurrent = recorded?.replicaSet === set.name && recorded.revision === set.target.id;
  return isCurrent && set.outdated.length > 0 ? recorded : undefined;
}

/** Returns the recorded failures that have not ended. */
export function standingFailures(
  snapshot: ClusterSnapshot,
  sets: readonly Target[],
): readonly FailedPod[] {
  return (snapshot.cluster.status?.rollout?.failedPods ?? []).filter((failure) => {
    if (!isDeclared(snapshot, sets, failure)) return false;
    const set = sets.find(({ name }) => name === failure.replicaSet);
    const member = set && memberOf(set, failure);
    if (set === undefined || member === undefined || member.problem !== undefined) return true;
    const leadsWithOldCode = set.outdated.some(({ slot }) => slot === set.leader);
    return leadsWithOldCode && failedLeaderOf(snapshot, set) !== undefined;
  });
}

/** Returns the member that has failed, if it runs the same settings or is about to. */
function memberOf({ members, outdated }: Target, { pod }: FailedPod): Member | undefined {
  return members.find((member) => member.slot.name === pod && !outdated.includes(member));
}

/** Adds the first failed pod of each replica set. This includes those that the step does not name, as during a pause. */
export function withNewFailures(
  standing: readonly FailedPod[],
  open: readonly Target[],
  { failure, waitingFor }: Step,
): readonly FailedPod[] {
  const found = open
    .filter((set) => isUntested(set) && standing.every(({ replicaSet }) => replicaSet !== set.name))
    .flatMap((set): readonly FailedPod[] => {
      if (failure?.replicaSet === set.name && waitingFor !== undefined)
        return [{ ...failure, pod: waitingFor.pod }];
      const member = set.members.find((one) => failsUpdate(set, one));
      if (member === undefined) return [];
      const pod = member.slot.name;
      const message = `Pod ${pod} ${member.problem}.`;
      return [{ replicaSet: set.name, revision: set.target.id, message, pod }];
    })
    .map((one) => ({ ...one, message: one.message.slice(0, MESSAGE_LENGTH_MAX) }));
  return [...standing, ...found];
}

/**
 * Stops the update if a failed pod has been removed. A replica set without an updated pod gets its last healthy template
 * back, so that not even an eviction gives the failed settings to its leader.
 */
export function holdForRemovedPod(
  snapshot: ClusterSnapshot,
  open: readonly Target[],
  failures: readonly FailedPod[],
): Step | undefined {
  const removed = failures.find((failure) => !open.some((set) => memberOf(set, failure)));
  if (removed === undefined) return undefined;
  const retry = retryCommand(snapshot, open, removed);
  const stopped = reportFailure(
    `${removed.message} That pod has been removed since. Correct or revert the spec. To try the same settings again, run: ${retry}`,
  );
  const retried = open.filter((set) => failures.some((failure) => memberOf(set, failure)));
  const reverted = open.filter((set) => !isUntested(set));
  return {
    sets: retried,
    held: open.filter((set) => isUntested(set) && !hasBegun(set) && !retried.includes(set)),
    verdicts: [...stopped, ...(replaceDownPods(reverted, [])?.verdicts ?? [])],
  };
}

/** A retry on a follower is preferred, because it leaves the leader alone if it fails again. */
function retryCommand(
  { cluster }: ClusterSnapshot,
  sets: readonly Target[],
  { replicaSet, pod, revision }: FailedPod,
): string {
  const { name } = cluster.metadata;
  const replicas = (ordinalOf(pod) ?? 0) + 1;
  const found = sets.find((set) => set.name === replicaSet)?.replicaSet;
  if (found === undefined || found.spec.replicas >= replicas)
    return `kubectl annotate --overwrite tcl/${name} ${ANNOTATIONS.restart}=after-${revision}`;
  const template = found.metadata.labels?.[LABELS.template];
  const index = cluster.spec.replicaSets.findIndex(
    (one) => one.name === template && one.replicas !== undefined,
  );
  if (index < 0) return `kubectl scale trs/${replicaSet} --replicas=${replicas}`;
  const patch = [{ op: 'replace', path: `/spec/replicaSets/${index}/replicas`, value: replicas }];
  return `kubectl patch tcl/${name} --type=json -p '${JSON.stringify(patch)}'`;
}
