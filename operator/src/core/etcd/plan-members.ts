/**
 * Plans the next change to the membership of the etcd cluster that the operator manages. Each step is derived from the
 * observed state, so a restarted operator continues where the previous one stopped.
 *
 * A member joins as a learner, which does not count towards the quorum, and becomes a voter once it has caught up. A
 * new pod that cannot start therefore never breaks the quorum.
 * A member that has lost its data is removed, gets an empty volume, and joins like a new one.
 */
import type { TlsMode } from '@tonearm/runtime/internal/contract';
import type { PersistentVolumeClaim, Pod } from '../../api/kube-object.ts';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import type { ReasonName } from '../alarms/reasons.ts';
import { etcdFlag, etcdPeerUrl } from '../resources/build-etcd.ts';
import { MEMORY } from '../resources/names.ts';
import { isPodReady } from '../status/replica-set-facts.ts';
import { act, type Verdict, wait } from '../verdict.ts';
import type { EtcdAction, EtcdCall, ObjectIdentity } from './facts.ts';
import { type EtcdSlot, type EtcdView, isTerminating, isVoter } from './view.ts';

export interface DesiredMembers {
  readonly cluster: Cluster;
  readonly size: number;
  readonly tlsMode?: TlsMode;
  /** Whether to postpone restarts of healthy etcd pods that have outdated settings. */
  readonly isHeld?: boolean;
}

/** The restart count from which a pod counts as crashing. It is reached about half a minute after the first crash. */
const CRASHES_MIN = 3;
/**
 * The exit codes with which etcd stops on its own: 0 after its removal from the cluster, 1 on a fatal error and 2 on a
 * panic. Only these count as a crash. Other exits, such as an OOM kill, would not be cured by replacing the volume.
 */
const OWN_EXIT_CODES: readonly number[] = [0, 1, 2];
/** A restarted member that its peers accept is normally ready within this time. */
const REJOIN_MS = 15_000;

export function planMembers(view: EtcdView, desired: DesiredMembers): Verdict | undefined {
  const failed = restartFailedPod(view) ?? restartDistrustfulPod(view);
  const endpoint = view.quorum;
  if (failed !== undefined || endpoint === undefined) return failed;
  return (
    deleteLeftovers(view) ??
    updatePeerUrl(view, desired, endpoint) ??
    removeSurplus(view, desired, endpoint) ??
    restartMisinformed(view) ??
    replaceBroken(view, endpoint) ??
    promoteLearner(view, endpoint) ??
    addLearner(view, desired, endpoint) ??
    (desired.isHeld === true ? undefined : restartHealthyPod(view, endpoint))
  );
}

/** Whether so many voters have lost their volumes that the rest can never have a quorum again. */
export function hasLostQuorumForGood({ slots, quorum }: EtcdView): boolean {
  const voters = slots.filter(({ record }) => record !== undefined);
  const lost = voters.filter((slot) => hasNewVolume(slot) && isCrashing(slot));
  return quorum === undefined && lost.length > 0 && lost.length * 2 >= voters.length;
}

export function hasNewVolume({ record, claim }: EtcdSlot): boolean {
  return record !== undefined && claim !== undefined && claim.metadata.uid !== record.volumeUid;
}

export function etcdStep(
  parts: Omit<EtcdAction, 'kind'>,
  reason: ReasonName,
  message: string,
): Verdict {
  return act([{ kind: 'etcd', ...parts }], reason, message);
}

/** Returns the name and UID with which to delete the object, or undefined if it is gone or already being deleted. */
export function toDelete(
  object: Pod | PersistentVolumeClaim | undefined,
): ObjectIdentity | undefined {
  if (object === undefined || isTerminating(object)) return undefined;
  return { name: object.metadata.name, uid: object.metadata.uid ?? '' };
}

/**
 * Removes a voter whose volume is being replaced. Otherwise its next pod would start on the new volume under the old
 * member's ID, and that volume would have to be discarded too. Without a quorum there is nothing to call.
 */
export function planDeparture(slot: EtcdSlot, members: readonly EtcdSlot[]): readonly EtcdAction[] {
  const staying = members.find((other) => other !== slot && isHealthyVoter(other));
  if (staying === undefined || slot.member?.isLearner !== false) return [];
  const removal: EtcdCall = {
    kind: 'remove',
    endpoint: staying.endpoint,
    memberId: slot.member.id,
  };
  return [moveLeaderAway(slot, members) ?? [], removal]
    .flat()
    .map((call) => ({ kind: 'etcd', call }));
}

/** Deletes the PVC of a removed member, because its data is useless and would keep a later member from starting. */
function deleteLeftovers({ slots, replicas }: EtcdView): Verdict | undefined {
  const slot = slots
    .slice(replicas)
    .find(({ member, claim }) => member === undefined && toDelete(claim) !== undefined);
  if (slot === undefined) return undefined;
  const message = `Deleting the PVC of former etcd member ${slot.name}.`;
  return etcdStep({ deleteClaim: toDelete(slot.claim) }, 'ShrinkingEtcd', message);
}

/**
 * Updates the URL at which the other members reach one member, to match the TLS mode. No connection is lost, because
 * the mode changes only while every member listens at both the plain and the TLS URL.
 */
function updatePeerUrl(
  { slots }: EtcdView,
  { cluster, tlsMode }: DesiredMembers,
  endpoint: string,
): Verdict | undefined {
  for (const { member, ordinal, name } of slots) {
    const peerUrl = etcdPeerUrl(cluster, ordinal, tlsMode);
    if (member === undefined || member.peerUrl === peerUrl) continue;
    const call: EtcdCall = { kind: 'update-peer', endpoint, memberId: member.id, peerUrl };
    return etcdStep({ call }, 'UpdatingEtcd', `Moving etcd member ${name} to ${peerUrl}.`);
  }
  return undefined;
}

function removeSurplus(
  { slots }: EtcdView,
  { size }: DesiredMembers,
  endpoint: string,
): Verdict | undefined {
  const surplus = slots.slice(size).filter(({ member }) => member !== undefined);
  const slot = surplus.findLast(({ isHealthy }) => !isHealthy) ?? surplus.at(-1);
  if (slot?.member === undefined) return undefined;
  const staying = slots.slice(0, size);
  // When etcd shrinks, a healthy voter is removed only once all members that will remain are healthy. Until then, the
  // quorum may depend on that voter.
  if (isVoter(slot) && slot.isHealthy && !staying.every(isHealthyVoter)) return undefined;
  const call: EtcdCall = moveLeaderAway(slot, staying) ?? {
    kind: 'remove',
    endpoint: staying.find(isHealthyVoter)?.endpoint ?? endpoint,
    memberId: slot.member.id,
  };
  return etcdStep({ call }, 'ShrinkingEtcd', `Removing etcd member ${slot.name}.`);
}

/**
 * Restarts a joining member whose `--initial-cluster` flag is outdated, because etcd lets it join only if the flag
 * lists exactly the current members.
 */
function restartMisinformed({ slots, statefulSet }: EtcdView): Verdict | undefined {
  const slot = slots.find(({ member }) => member?.isLearner === true && member.name === '');
  const deletePod = toDelete(slot?.pod);
  if (slot === undefined || deletePod === undefined || slot.status !== undefined) return undefined;
  const wanted = etcdFlag(statefulSet?.spec.template.spec, 'initial-cluster');
  if (etcdFlag(slot.pod?.spec, 'initial-cluster') === wanted) return undefined;
  const message = `Restarting pod ${slot.name} with the current member list.`;
  return etcdStep({ deletePod }, joinReason(slot), message);
}

function replaceBroken({ slots, replicas }: EtcdView, endpoint: string): Verdict | undefined {
  const joinsNext =
    slots.find(({ member }) => member?.isLearner === true) ??
    slots.find(({ member }) => member === undefined);
  for (const slot of slots.slice(0, replicas)) {
    const { name, member, pod, claim } = slot;
    if (slot.isHealthy || isTerminating(pod)) continue;
    const deletePod = toDelete(pod);
    if (isTerminating(claim)) {
      if (deletePod === undefined) continue;
      const message = `Deleting pod ${name}, so that its PVC can be replaced.`;
      return etcdStep({ deletePod }, 'ReplacingEtcdMember', message);
    }
    // Members join one at a time, and a pod crashes until its member has been added to etcd. The pods that are still
    // waiting for their turn therefore do not count as broken.
    const cause = member === undefined && slot !== joinsNext ? undefined : explainBroken(slot);
    if (cause === undefined) continue;
    const call: EtcdCall | undefined = member && { kind: 'remove', endpoint, memberId: member.id };
    const message = `Replacing etcd member ${name}, which ${cause}.`;
    return etcdStep(
      { call, deleteClaim: toDelete(claim), deletePod },
      'ReplacingEtcdMember',
      message,
    );
  }
  return undefined;
}

function explainBroken(slot: EtcdSlot): string | undefined {
  if (hasNewVolume(slot) && slot.member?.id === slot.record?.id) return 'has lost its volume';
  if (slot.isForeign) return 'has the data of another etcd member or cluster';
  return isCrashing(slot) ? 'keeps crashing' : undefined;
}

function isCrashing({ pod, status }: EtcdSlot): boolean {
  const container = pod?.status?.containerStatuses?.find(({ name }) => name === 'etcd');
  if (status !== undefined || container === undefined) return false;
  // A running container never counts as crashing. It may be replaying its WAL, and its restarts may be from long ago.
  const state = container.state ?? {};
  if (state['running'] !== undefined) return false;
  const ended = state['terminated'] ?? container.lastState?.['terminated'];
  return (
    container.restartCount >= CRASHES_MIN && OWN_EXIT_CODES.some((code) => code === ended?.exitCode)
  );
}

function promoteLearner({ slots }: EtcdView, endpoint: string): Verdict | undefined {
  const slot = slots.find(({ member }) => member?.isLearner === true);
  if (slot?.member === undefined) return undefined;
  if (!slot.isHealthy) {
    const message = `Waiting for etcd member ${slot.name} to start; see kubectl describe pod ${slot.name}.`;
    return wait(joinReason(slot), message);
  }
  const call: EtcdCall = { kind: 'promote', endpoint, memberId: slot.member.id };
  return etcdStep({ call }, joinReason(slot), `Promoting etcd member ${slot.name} to a voter.`);
}

function addLearner(
  { slots }: EtcdView,
  { cluster, size, tlsMode }: DesiredMembers,
  endpoint: string,
): Verdict | undefined {
  const slot = slots.slice(0, size).find(({ member }) => member === undefined);
  if (slot === undefined) return undefined;
  if (isTerminating(slot.pod) || isTerminating(slot.claim)) {
    return wait(joinReason(slot), `Waiting for the old pod and PVC of ${slot.name} to be deleted.`);
  }
  const call: EtcdCall = {
    kind: 'add-learner',
    endpoint,
    peerUrl: etcdPeerUrl(cluster, slot.ordinal, tlsMode),
  };
  return etcdStep({ call }, joinReason(slot), `Adding etcd member ${slot.name} as a learner.`);
}

function joinReason({ record }: EtcdSlot): ReasonName {
  return record === undefined ? 'GrowingEtcd' : 'ReplacingEtcdMember';
}

/**
 * Restarts a failed pod that has outdated settings, so that a corrected setting can fix it. The pod serves no requests,
 * so this needs no quorum.
 */
function restartFailedPod(view: EtcdView): Verdict | undefined {
  const slot = outdated(view).find(({ pod, status }) => status === undefined && !isReady(pod));
  return slot && restart(slot);
}

/**
 * A CA that was lost is replaced without an overlap, and etcd reads its CAs only at startup. Its members then stay Ready
 * but reject every new connection, including the operator's. A restarted member serves nobody until a majority has
 * followed, so the next one restarts once it has run for a while. That pause preserves the quorum if the members do
 * trust each other, and only the operator cannot reach them.
 */
function restartDistrustfulPod(view: EtcdView): Verdict | undefined {
  if (view.quorum !== undefined) return undefined;
  const members = view.slots.slice(0, view.replicas);
  const wanted = view.statefulSet?.spec.template.metadata.annotations?.[MEMORY.etcdTls];
  const slot = members
    .filter(({ endpoint, status }) => endpoint.startsWith('https:') && status === undefined)
    .find(({ pod }) => pod?.metadata.annotations?.[MEMORY.etcdTls] !== wanted);
  if (slot === undefined) return undefined;
  const isUp = ({ pod }: EtcdSlot): boolean => isReady(pod) || runningMs(view, pod) >= REJOIN_MS;
  const problem = `etcd member ${slot.name}, which does not accept the cluster's current TLS certificates`;
  return members.every(isUp) && outdated(view).includes(slot)
    ? etcdStep({ deletePod: toDelete(slot.pod) }, 'UpdatingEtcd', `Restarting ${problem}.`)
    : wait('UpdatingEtcd', `Waiting for the other members before restarting ${problem}.`);
}

function runningMs({ nowMs }: EtcdView, pod: Pod | undefined): number {
  const container = pod?.status?.containerStatuses?.find(({ name }) => name === 'etcd');
  const startedAt = container?.state?.['running']?.startedAt;
  return startedAt === undefined ? 0 : nowMs - Date.parse(startedAt);
}

/** Restarts one etcd pod that has outdated settings, provided that all members are healthy. The leader goes last. */
function restartHealthyPod(view: EtcdView, endpoint: string): Verdict | undefined {
  const candidates = outdated(view);
  const slot = candidates.findLast((one) => one.endpoint !== endpoint) ?? candidates[0];
  if (slot === undefined) return undefined;
  const members = view.slots.slice(0, view.replicas);
  const down = members.find((one) => !isHealthyVoter(one) || !isReady(one.pod));
  if (down !== undefined) {
    return wait('UpdatingEtcd', `Pod ${slot.name} will be updated once ${down.name} is healthy.`);
  }
  const call = moveLeaderAway(slot, members);
  if (call === undefined) return restart(slot);
  return etcdStep({ call }, 'UpdatingEtcd', `Moving etcd's leader away from ${slot.name}.`);
}

/**
 * Returns the etcd members whose pods must restart, because TLS or the etcd settings in the Cluster's spec have changed
 * since they started. An operator upgrade may also change the pod template, but that alone restarts no pod. Such a
 * change takes effect whenever a pod next restarts. A pod that could not return to its volume is left out.
 */
function outdated({ statefulSet, slots, replicas }: EtcdView): readonly EtcdSlot[] {
  if (statefulSet === undefined || slots.some(({ pod }) => isTerminating(pod))) return [];
  if (statefulSet.status?.observedGeneration !== statefulSet.metadata.generation) return [];
  const wanted = statefulSet.spec.template.metadata.annotations;
  const differs = ({ metadata }: Pod): boolean =>
    [MEMORY.etcdSettings, MEMORY.etcdTls].some(
      (key) => metadata.annotations?.[key] !== wanted?.[key],
    );
  return slots
    .slice(0, replicas)
    .filter(({ pod, isUnreachable }) => pod && differs(pod) && !isUnreachable);
}

function restart({ name, pod }: EtcdSlot): Verdict {
  const message = `Restarting pod ${name} with the new settings.`;
  return etcdStep({ deletePod: toDelete(pod) }, 'UpdatingEtcd', message);
}

/**
 * Returns the call that moves etcd leadership off a member that is about to stop, so that clients need not wait for an
 * election. Returns undefined if the member is not the leader, or no other voter is healthy.
 */
function moveLeaderAway(slot: EtcdSlot, others: readonly EtcdSlot[]): EtcdCall | undefined {
  if (!slot.isHealthy || slot.status?.leaderId !== slot.member?.id) return undefined;
  const memberId = others.find((other) => other !== slot && isHealthyVoter(other))?.member?.id;
  return memberId === undefined
    ? undefined
    : { kind: 'move-leader', endpoint: slot.endpoint, memberId };
}

export function isHealthyVoter(slot: EtcdSlot): boolean {
  return slot.isHealthy && isVoter(slot);
}

function isReady(pod: Pod | undefined): boolean {
  return pod !== undefined && isPodReady(pod);
}
