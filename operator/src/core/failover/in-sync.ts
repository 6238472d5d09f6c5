/** Which members of a replica set hold every acknowledged write, according to their leader. */
import { providerTroubleIn } from '@tonearm/runtime/internal';
import { isPresent, type PodSlot } from '../pods/pod-slots.ts';

/**
 * A follower that has not polled its leader for this long has stopped replicating. Even an idle one polls every second.
 */
const IDLE_MS_MAX = 5000;

/** Returns the member that accepts writes. If several report that they do, the one with the highest term is chosen. */
export function leaderAmong(slots: readonly PodSlot[]): PodSlot | undefined {
  const termOf = ({ status }: PodSlot): number => status?.replicaSet?.term ?? 0;
  return slots
    .filter((slot) => isPresent(slot) && slot.status?.replicaSet?.writable === true)
    .toSorted((a, b) => termOf(b) - termOf(a))[0];
}

/**
 * Whether the member has every acknowledged write. The leader's list of in-sync followers is not enough to tell,
 * because the leader drops a dead follower from it only at the next write. The member must also still be polling.
 */
export function isInSync(slot: PodSlot, leader: PodSlot): boolean {
  if (slot === leader) return true;
  const uuid = slot.server?.uuid ?? '';
  const view = leader.status?.replicaSet;
  if (view?.inSync.includes(uuid) !== true) return false;
  if (followsAnother(slot, leader)) return false;
  const progress = view.followers.find((follower) => follower.uuid === uuid);
  return progress?.isInSync !== false && !hasStoppedPolling(slot, leader);
}

/**
 * Whether a follower could not take a lease, because it cannot read the state provider that its leader reads. An outage for
 * all is reported as such, and must not block the restarts that may end it.
 */
export function lacksProvider(slot: PodSlot, leader: PodSlot | undefined): boolean {
  const hasTrouble = ({ status }: PodSlot): boolean =>
    providerTroubleIn(status?.issues) !== undefined;
  return leader !== undefined && hasTrouble(slot) && !hasTrouble(leader);
}

export function hasStoppedPolling({ server }: PodSlot, leader: PodSlot): boolean {
  const followers = leader.status?.replicaSet?.followers ?? [];
  return followers.some(({ uuid, idleMs }) => uuid === server?.uuid && idleMs >= IDLE_MS_MAX);
}

/**
 * Returns the members that may lack acknowledged writes, and so could not take over in a failover. Without a leader
 * this is unknown, and the list is empty.
 */
export function outOfSync(slots: readonly PodSlot[]): readonly PodSlot[] {
  const leader = leaderAmong(slots);
  if (leader === undefined) return [];
  return slots.filter((slot) => slot.server !== undefined && !isInSync(slot, leader));
}

function followsAnother({ status }: PodSlot, leader: PodSlot): boolean {
  return status !== undefined && status.replicaSet?.leader !== leader.server?.uuid;
}
