/** Describes the volumes of a replica set or of the managed etcd, and whether the others can do without each one. */

import { hasCode, hasTopic } from '@tonearm/runtime/internal';
import { effectiveMode, stateProviderOf } from '@tonearm/runtime/internal/config';
import type { PersistentVolumeClaim, Pod } from '../../api/kube-object.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { isHealthyVoter, planDeparture } from '../etcd/plan-members.ts';
import { type EtcdSlot, isTerminating, isVoter, viewEtcd } from '../etcd/view.ts';
import { isInSync, leaderAmong } from '../failover/in-sync.ts';
import { replicaSetUuidOf } from '../identity.ts';
import { findNamed, once } from '../lookup.ts';
import {
  BROKEN_STATES,
  holdsNothing,
  isDown,
  isPresent,
  type PodSlot,
  podSlotsOf,
} from '../pods/pod-slots.ts';
import { pvcName } from '../resources/names.ts';
import { type ClusterSnapshot, misplacedVolumeOf } from '../snapshot.ts';
import { memberSets } from '../spec/wanted-sets.ts';
import { isPodReady } from '../status/replica-set-facts.ts';
import { readTopology } from '../topology.ts';
import type { Action } from '../verdict.ts';
import { judgeMisplaced } from './misplaced-copy.ts';
import { isLost } from './volume-facts.ts';

/**
 * What stands in the way of a replacement. `why` is a clause that follows "because".
 *
 *     kind        on request   automatically
 *     last-copy   never        never
 *     unsafe      rejected     waits
 *     doubt       proceeds     asks a person
 *     busy        proceeds     waits
 */
export interface Obstacle {
  readonly kind: 'last-copy' | 'unsafe' | 'doubt' | 'busy';
  readonly why: string;
  /** One missed poll may be the whole cause, so a request waits instead of being rejected. */
  readonly isUnconfirmed?: boolean;
  /** The failover mode is the whole cause, so the obstacle never ends. */
  readonly isOfMode?: boolean;
}

export interface Copy {
  /** The name of the pod. */
  readonly name: string;
  readonly pod: Pod | undefined;
  readonly claim: PersistentVolumeClaim | undefined;
  readonly responds: boolean;
  readonly hasJoined: boolean;
  readonly leads: boolean;
  /** Whether it is a full member that has caught up. */
  readonly isSound: boolean;
  /** Whether its replacement waits for that of another member. */
  readonly takesTurns: boolean;
  /** Whether it can join on a new volume without waiting for other members that are down. */
  readonly joinsAlone: boolean;
  readonly obstacle: Obstacle | undefined;
  /** What must be done before a pod of this name starts on a new volume. */
  readonly departure: readonly Action[];
}

/** A leader with an issue of these topics may lack acknowledged writes, or hold wrong ones. */
const DOUBTFUL_TOPICS = ['forced-promotion', 'copies-differ', 'damaged-file'] as const;

/** Returns the copies of each replica set that has volumes, and then those of etcd. */
export const copyGroups = once((snapshot: ClusterSnapshot): readonly (readonly Copy[])[] => [
  ...memberSets(snapshot)
    .filter(({ spec }) => spec.volume !== undefined)
    .map((replicaSet) => instanceCopies(snapshot, replicaSet)),
  etcdCopies(snapshot),
]);

/** Returns the copies of one StatefulSet, by the name of the pod. */
export function copiesOf(snapshot: ClusterSnapshot, name: string): ReadonlyMap<string, Copy> {
  const isOwn = (copy: Copy): boolean => copy.name.slice(0, copy.name.lastIndexOf('-')) === name;
  const copies = copyGroups(snapshot).find((group) => group.some(isOwn)) ?? [];
  return new Map(copies.map((copy) => [copy.name, copy]));
}

export function forbidsRequest(obstacle: Obstacle | undefined): boolean {
  return obstacle?.kind === 'last-copy' || obstacle?.kind === 'unsafe';
}

/** Returns the pod's copy if `kubectl tonearm replace` would be accepted for it now. Only then may a message advise it. */
export function findReplaceable(snapshot: ClusterSnapshot, pod: string): Copy | undefined {
  return copyGroups(snapshot)
    .flat()
    .find(({ name, obstacle }) => name === pod && !forbidsRequest(obstacle));
}

/** The command must not wait for a member that joins only after the next command. */
export function replaceCommand({ name, joinsAlone }: Copy): string {
  return `kubectl tonearm replace ${name}${joinsAlone ? '' : ' --no-wait'}`;
}

/**
 * Returns the pods that keep every new member from joining. Without a state provider, a config change needs each
 * enabled instance that it does not expel, so members that stay down can only be replaced together.
 */
export const joinBlockers = once((snapshot: ClusterSnapshot): readonly string[] => {
  if (stateProviderOf(snapshot.config) !== undefined) return [];
  const staysDown = ({ name, instance }: PodSlot): boolean =>
    misplacedVolumeOf(instance) !== undefined ||
    isVolumeLost(snapshot, name) ||
    snapshot.symptoms?.get(name)?.isRaised === true;
  return memberSets(snapshot)
    .flatMap((replicaSet) => podSlotsOf(snapshot, replicaSet))
    .filter((slot) => slot.server?.disabled === false && isDown(slot) && staysDown(slot))
    .map(({ name }) => name);
});

function instanceCopies(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): readonly Copy[] {
  const slots = podSlotsOf(snapshot, replicaSet).filter(
    ({ wanted, server }) => wanted || server !== undefined,
  );
  const leader = leaderAmong(slots);
  const mode = effectiveMode(readTopology(snapshot.config), replicaSetUuidOf(snapshot, replicaSet));
  const set = { name: replicaSet.metadata.name, slots, mode };
  const blockers = joinBlockers(snapshot);
  return slots.map((slot) => ({
    name: slot.name,
    pod: findNamed(snapshot.pods, slot.name),
    claim: findNamed(snapshot.claims, pvcName(slot.name)),
    responds: slot.status !== undefined || misplacedVolumeOf(slot.instance) !== undefined,
    hasJoined: slot.server !== undefined,
    leads: slot === leader,
    isSound: leader !== undefined && isCaughtUp(slot, leader),
    takesTurns: !blockers.includes(slot.name),
    joinsAlone: blockers.every((name) => name === slot.name),
    departure: [],
    obstacle: judgeMisplaced(snapshot, slot) ?? findObstacle(snapshot, set, slot),
  }));
}

interface Members {
  readonly name: string;
  readonly slots: readonly PodSlot[];
  readonly mode: string;
}

function findObstacle(
  snapshot: ClusterSnapshot,
  set: Members,
  slot: PodSlot,
): Obstacle | undefined {
  const others = set.slots.filter((other) => other !== slot);
  const leader = leaderAmong(set.slots);
  const lacksCopy = (other: PodSlot): boolean =>
    other.status === undefined
      ? isVolumeLost(snapshot, other.name)
      : leader === undefined && holdsNothing(other);
  if (others.every(lacksCopy))
    return { kind: 'last-copy', why: `no other member of ${set.name} has a copy of its data` };
  if (leader === undefined) {
    const isUnconfirmed = others.some((other) => isBrieflySilent(snapshot, other));
    return { kind: 'unsafe', why: `no other member of ${set.name} leads`, isUnconfirmed };
  }
  const isLeaving =
    leader.instance?.terminating === true ||
    isTerminating(findNamed(snapshot.claims, pvcName(leader.name)));
  const danger =
    findDanger(set, slot, leader) ??
    (isLeaving ? `the pod or the PVC of the leader ${leader.name} is being deleted` : undefined);
  if (danger !== undefined) return { kind: 'unsafe', why: danger };
  const doubt = findDoubt(slot, leader);
  if (set.mode === 'eventual') {
    const why = 'in failover mode eventual it may have acknowledged writes that the leader lacks';
    return { kind: 'doubt', why, isOfMode: doubt === undefined };
  }
  if (doubt !== undefined) return { kind: 'doubt', why: doubt };
  const busy = others.find(({ status }) => status?.repair?.state === 'rebuilding');
  return busy && { kind: 'busy', why: `${busy.name} is being rebuilt` };
}

export function isBrieflySilent(
  { symptoms }: ClusterSnapshot,
  { name, status, instance }: PodSlot,
): boolean {
  return status === undefined && instance?.ready === true && symptoms?.get(name)?.isRaised !== true;
}

function findDanger(set: Members, slot: PodSlot, leader: PodSlot): string | undefined {
  if (set.slots.filter(({ status }) => status?.replicaSet?.writable).length > 1)
    return `${set.name} has two leaders`;
  if (slot === leader) return `it leads: ${adviseSwitchover(set)}`;
  if (leader.status?.repair !== undefined || BROKEN_STATES.includes(leader.status?.state ?? ''))
    return `the leader ${leader.name} is not healthy`;
  return isCaughtUp(slot, leader) ? whyNeeded(set, slot, leader) : undefined;
}

function whyNeeded(set: Members, slot: PodSlot, leader: PodSlot): string | undefined {
  if (leader.status?.replicaSet?.peerLeases === true)
    return 'the leader needs it while the state provider is unavailable';
  if (leader.status?.unfitToLead !== undefined)
    return `the leader ${leader.name} may have to give way to it`;
  const voters = set.slots.filter(({ server }) => server?.disabled === false);
  const left = voters.filter((other) => other !== slot && isCaughtUp(other, leader));
  const isNeeded = set.mode === 'raft' && left.length * 2 <= voters.length;
  return isNeeded ? `${set.name} needs it for a majority` : undefined;
}

function adviseSwitchover({ name, mode }: Members): string {
  return mode === 'stateful' || mode === 'raft'
    ? `run kubectl tonearm promote ${name} to switch over`
    : 'put another member first in failoverPriority';
}

function findDoubt(slot: PodSlot, leader: PodSlot): string | undefined {
  if (slot.server?.disabled === true)
    return 'it is disabled, and may have acknowledged writes that the leader lacks';
  const isDoubtful = leader.status?.issues.some(
    (issue) => hasTopic(issue, ...DOUBTFUL_TOPICS) || hasCode(issue, 'lost-tail'),
  );
  return isDoubtful
    ? `the leader ${leader.name} may not hold every acknowledged write intact`
    : undefined;
}

export function isCaughtUp(slot: PodSlot, leader: PodSlot): boolean {
  return isPresent(slot) && slot.instance?.ready === true && isInSync(slot, leader);
}

export function isNodeGone({ volumes }: ClusterSnapshot, pod: string): boolean {
  return volumes?.get(pvcName(pod))?.node?.isGone === true;
}

export function isVolumeLost({ volumes }: ClusterSnapshot, pod: string): boolean {
  const volume = volumes?.get(pvcName(pod));
  return volume !== undefined && isLost(volume);
}

function etcdCopies(snapshot: ClusterSnapshot): readonly Copy[] {
  const { slots, replicas, quorum } = viewEtcd(snapshot);
  const members = slots.slice(0, replicas);
  return members.map((slot) => ({
    name: slot.name,
    pod: slot.pod,
    claim: slot.claim,
    responds: slot.status !== undefined,
    hasJoined: isVoter(slot),
    leads: slot.isHealthy && slot.status?.leaderId === slot.member?.id,
    isSound: isHealthyVoter(slot),
    // etcd accepts no new member while a voter is down, so all lost members must be removed before one can join.
    takesTurns: slot.status !== undefined,
    joinsAlone: slot.status !== undefined,
    obstacle:
      quorum === undefined ? withoutQuorum(snapshot, members, slot) : withQuorum(members, slot),
    departure: planDeparture(slot, members),
  }));
}

function withQuorum(members: readonly EtcdSlot[], slot: EtcdSlot): Obstacle | undefined {
  const left = members.filter((other) => other !== slot && isHealthyVoter(other));
  const isSpare = left.length * 2 > members.filter(isVoter).length;
  return isSpare ? undefined : { kind: 'unsafe', why: 'etcd needs it for a quorum' };
}

/** An etcd that has lost its quorum for good starts empty, and the instances write their records to it again. */
function withoutQuorum(
  snapshot: ClusterSnapshot,
  members: readonly EtcdSlot[],
  { name, pod, status }: EtcdSlot,
): Obstacle | undefined {
  const seemsUp = pod !== undefined && isPodReady(pod) && !isNodeGone(snapshot, name);
  if (status !== undefined || seemsUp)
    return { kind: 'unsafe', why: 'the operator sees no quorum of etcd' };
  const haveLeaders = memberSets(snapshot)
    .filter(({ spec }) => spec.replicas > 0)
    .every((replicaSet) => leaderAmong(podSlotsOf(snapshot, replicaSet)) !== undefined);
  if (members.length === 1 && haveLeaders) return undefined;
  return { kind: 'doubt', why: 'etcd has no quorum, and would lose its record of who is in sync' };
}
