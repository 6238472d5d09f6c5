/**
 * Chooses a replica set's leader in failover mode `eventual`. Every instance applies the same rules to what it knows
 * from gossip. That knowledge can differ between instances, so two of them may lead until gossip converges.
 *
 * - A healthy instance that claims to lead stays the leader. Among several such instances, one that a majority of the
 *   replica set has followed wins, and after that the one with the highest term.
 * - If no instance claims to lead, the leader is the first instance in failover priority order that is healthy and
 *   "ready", which means that it had caught up with the last leader that it followed.
 * - An instance that has restarted is not ready until it has caught up again. If it has a higher failover priority than
 *   the current leader, that leader then switches over to the restarted instance, and no row is lost.
 */

import type { Candidate } from '../../../config/core/topology/candidate.ts';
import { leaderOrder } from '../../../config/core/topology/leader-order.ts';
import type { Topology } from '../../../contract/cluster-config.ts';
import type { Position } from '../../../contract/instance-status.ts';
import type { Seat } from '../../../contract/provider-records.ts';
import type { GossipEntry } from '../../../membership/core/entry.ts';
import { comparePositions } from '../../../replication/core/in-sync-entries.ts';
import { UNFIT_KEY } from '../fitness.ts';

/** What an instance advertises by gossip, besides its `uuid`, `alias` and `state`. */
export interface LeadershipPayload {
  /** The UUID of the leader that this instance follows, or the instance's own UUID if it leads. */
  readonly leader_uuid: string;
  /**
   * The term of the leader in `leader_uuid`. If there is no leader, the highest term that this instance has promised
   * (it rejects rows of lower terms).
   */
  readonly raft_term: string;
  /** `yes` if this instance leads, and a majority has followed it at some point since it began to lead. */
  readonly backed: 'yes' | 'no';
  /** `yes` if this instance has caught up with the leader that it follows, or last followed. */
  readonly ready: 'yes' | 'no';
  /**
   * The `term:sequence` of this instance's last WAL row. The position is advertised only while the instance knows no
   * leader and `ready` is `no`, because only then is it needed to choose a leader.
   */
  readonly position: string;
}

/** What gossip reports about an instance. */
export type HeardInstance = Pick<GossipEntry, 'status' | 'payload'>;

export interface EventualMember extends Candidate {
  /**
   * True if gossip reports the member as alive or suspect, with the UUID that the config expects, and its roles are
   * running or being configured.
   */
  readonly isHealthy: boolean;
  /** True if gossip reports the member as alive (not merely suspect), with the UUID that the config expects. */
  readonly isSeen: boolean;
  readonly leader: string;
  readonly term: number;
  /** True if a majority of the replica set has followed the member at least once since it began to lead. */
  readonly isBacked: boolean;
  readonly isReady: boolean;
  /** True if the member could not do a leader's job, now or a short time ago. */
  readonly isUnfit?: boolean;
  readonly position: Position | undefined;
}

export interface EventualLeader {
  readonly uuid: string;
  /** The leader's term, or 0 until it has announced one. */
  readonly term: number;
  readonly reason: 'leads' | 'first-ready' | 'longest-log' | 'none-ready';
}

const HEALTHY_STATES: readonly string[] = ['ConfiguringRoles', 'RolesConfigured'];

/** Returns the members of a replica set in failover priority order, with what gossip reports about each. */
export function readMembers(
  topology: Topology,
  replicaSetUuid: string,
  entries: ReadonlyMap<string, HeardInstance>,
): readonly EventualMember[] {
  return leaderOrder(topology, replicaSetUuid).map((candidate) => {
    const server = topology.servers[candidate.uuid];
    const entry =
      server === undefined || server === 'expelled' ? undefined : entries.get(server.uri);
    return { ...candidate, ...readEntry(candidate.uuid, entry) };
  });
}

function readEntry(
  uuid: string,
  entry: HeardInstance | undefined,
): Omit<EventualMember, keyof Candidate> {
  const payload = entry?.payload ?? {};
  const isIt = payload['uuid'] === uuid;
  const isThere = isIt && (entry?.status === 'alive' || entry?.status === 'suspect');
  return {
    isHealthy: isThere && HEALTHY_STATES.includes(payload['state'] ?? ''),
    isSeen: isIt && entry?.status === 'alive',
    leader: payload['leader_uuid'] ?? '',
    term: toCount(payload['raft_term']),
    isBacked: payload['backed'] === 'yes',
    isReady: payload['ready'] === 'yes',
    isUnfit: Boolean(payload[UNFIT_KEY]),
    position: readPosition(payload['position']),
  };
}

export function renderPosition({ term, sequence }: Position): string {
  return `${term}:${sequence}`;
}

function readPosition(text: string | undefined): Position | undefined {
  const parts = /^(\d{1,16}):(\d{1,16})$/.exec(text ?? '');
  return parts === null ? undefined : { term: toCount(parts[1]), sequence: toCount(parts[2]) };
}

/** Parses a non-negative integer from a peer's payload. Anything invalid counts as 0. */
function toCount(text: string | undefined): number {
  const value = /^\d{1,16}$/.test(text ?? '') ? Number(text) : 0;
  return Number.isSafeInteger(value) ? value : 0;
}

export function chooseEventualLeader(
  members: readonly EventualMember[],
): EventualLeader | undefined {
  const candidates = members.filter(mayLead);
  const leader = leaderInOffice(members);
  if (leader !== undefined) return { uuid: leader.uuid, term: leader.term, reason: 'leads' };
  const ready = candidates.find(({ isHealthy, isReady }) => isHealthy && isReady);
  if (ready !== undefined) return { uuid: ready.uuid, term: 0, reason: 'first-ready' };
  const [first] = candidates;
  return first && { uuid: first.uuid, term: 0, reason: 'none-ready' };
}

/**
 * Returns the strongest claim to lead among the healthy members. A leader that a majority has followed outranks one
 * that took over while isolated, whatever their terms are.
 */
function leaderInOffice(members: readonly EventualMember[]): Claim | undefined {
  return members
    .filter((member) => mayLead(member) && member.isHealthy)
    .flatMap((member) => claimOf(member, members) ?? [])
    .toSorted((a, b) => Number(b.isBacked) - Number(a.isBacked) || b.term - a.term)[0];
}

interface Claim {
  readonly uuid: string;
  readonly term: number;
  readonly isBacked: boolean;
}

/**
 * Returns a member's claim to be the leader, if it has one.
 *
 * Gossip from the member's followers can arrive before the member's own update. So a follower that names the member as
 * its leader also counts as a claim, but only with a higher term than the member itself advertises. A member never
 * advertises a lower term than it has led, even after a restart, so a follower with a lower term is simply out of date.
 */
function claimOf(member: EventualMember, members: readonly EventualMember[]): Claim | undefined {
  const { uuid, isBacked } = member;
  const later = members.filter(
    (other) => other.isHealthy && other.leader === uuid && other.term > member.term,
  );
  if (later.length > 0) {
    return { uuid, term: Math.max(...later.map(({ term }) => term)), isBacked: true };
  }
  return member.leader === uuid ? { uuid, term: member.term, isBacked } : undefined;
}

/**
 * Returns whether a majority follows the leader. It is always true with one or two instances, where a majority is not
 * meaningful.
 */
export function isFollowed(members: readonly EventualMember[], leader: string): boolean {
  const enabled = members.filter(({ disabled }) => !disabled);
  if (enabled.length < FENCED_FROM) return true;
  const followers = enabled.filter((one) => one.isHealthy && one.leader === leader);
  return followers.length > enabled.length / 2;
}

/**
 * Returns the UUID of the candidate with the longest WAL. This is used when nobody leads or has caught up, as after a
 * restart of the whole replica set. While `isPatient` is true, the result is undefined until every candidate has
 * reported its position, because a missing candidate may have a longer WAL.
 */
export function chooseLongestLog(
  members: readonly EventualMember[],
  isPatient: boolean,
): string | undefined {
  const candidates = members.filter(mayLead);
  const heard = candidates.flatMap(({ uuid, isHealthy, position }) =>
    isHealthy && position !== undefined ? [{ uuid, position }] : [],
  );
  const [longest] = heard.toSorted((a, b) => comparePositions(b.position, a.position));
  // A leader with no rows would make the other instances remove all rows from their WALs. So if the longest known WAL
  // is empty, as on a newly added instance, the wait for the other candidates continues even when `isPatient` is false.
  const isWaiting = isPatient || longest?.position.sequence === 0;
  return isWaiting && heard.length < candidates.length ? undefined : longest?.uuid;
}

/** What a leader knows about its followers, which is more accurate than gossip. */
export interface LeaderView {
  readonly uuid: string;
  readonly inSync: readonly Seat[];
}

/**
 * Chooses the member that the current leader should hand over to, if any. The member must be fit and have a higher failover
 * priority than the leader, unless the config no longer allows the leader to lead.
 */
export function chooseSuccessor(
  members: readonly EventualMember[],
  leader: LeaderView,
): string | undefined {
  const own = members.find(({ uuid }) => uuid === leader.uuid);
  if (own === undefined || !mayLead(own)) return chooseHeir(members, leader);
  const preferred = members.slice(0, members.indexOf(own)).filter(({ isUnfit }) => !isUnfit);
  return chooseHeir(preferred, leader);
}

/** Chooses the successor of a stopping leader: the first healthy, eligible member that is in sync. */
export function chooseHeir(
  members: readonly EventualMember[],
  leader: LeaderView,
): string | undefined {
  const caughtUp = new Set(leader.inSync.map(({ uuid }) => uuid));
  return members.find((member) => {
    const { uuid, isHealthy, isSeen } = member;
    return uuid !== leader.uuid && mayLead(member) && isHealthy && isSeen && caughtUp.has(uuid);
  })?.uuid;
}

/**
 * Returns whether this instance sees a majority. It is always true with one or two instances, where a majority is not
 * meaningful.
 */
export function seesMajority(members: readonly EventualMember[], own: string): boolean {
  const enabled = members.filter(({ disabled }) => !disabled);
  if (enabled.length < FENCED_FROM) return true;
  const seen = enabled.filter(({ uuid, isSeen }) => isSeen || uuid === own);
  return seen.length > enabled.length / 2;
}

/**
 * In a replica set with at least this many enabled instances, a leader is fenced (stops writing) when it cannot see a
 * majority of them.
 */
export const FENCED_FROM = 3;

export function mayLead({ electable, disabled }: Candidate): boolean {
  return electable && !disabled;
}
