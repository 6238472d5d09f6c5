/**
 * Finds the replica sets that must not receive their share of the buckets yet, because they have too few in-sync
 * members, or too little memory or disk. The same rules apply to both.
 *
 * A share *fits* if the replica set would then fill at most `MEMORY_SHARE_MAX` of its smallest member's limit. If it
 * does not, the set receives nothing, except from sets that are full themselves: those may use the room that it has.
 *
 * The size of a share is estimated anew in every round, from the chosen buckets or else from each source's average one.
 * A wrong estimate does no harm, because the destination rejects buckets before it is full.
 */
import { MEMORY_SHARE_MAX, usedShareOf } from '../../../contract/capacity/memory-use.ts';
import {
  LIMIT_NAMES,
  RECEIVING_SHARE_MAX,
  RESOURCES,
  type Resource,
  type Room,
  tellCopies,
} from '../../core/intake.ts';
import type { Allowance, Move, RebalancePlan } from './plan-rebalance.ts';
import { averageBucket, heldBy, type RoomReport } from './read-costs.ts';

interface Report extends RoomReport {
  readonly uuid: string;
  readonly name: string;
}

export interface Blocker extends Allowance {
  readonly kind: 'copies' | Resource;
  /** A clause that names the replica set and says what it lacks. */
  readonly reason: string;
}

const MIB = 1024 ** 2;

/**
 * Returns the blockers of a plan without limits. Those about room come first. Moves that only even out size or load have
 * none, because they go only where there is room.
 */
export function findBlockers(
  replicaSets: readonly Report[],
  plan: RebalancePlan,
): readonly Blocker[] {
  if (plan.kind !== 'move' || plan.cause === 'size' || plan.cause === 'load') return [];
  const byUuid = new Map(replicaSets.map((replicaSet) => [replicaSet.uuid, replicaSet]));
  const incoming = Map.groupBy(plan.moves, ({ to }) => to);
  const takers = replicaSets.filter(({ uuid }) => incoming.has(uuid));
  return [
    ...RESOURCES.flatMap((kind) =>
      takers.flatMap((taker) => lackOfRoom(kind, taker, incoming.get(taker.uuid) ?? [], byUuid)),
    ),
    ...takers.flatMap(lackOfCopies),
  ];
}

function lackOfCopies({ uuid, name, intake }: Report): readonly Blocker[] {
  if (intake === undefined || intake.copies >= intake.copiesNeeded) return [];
  const reason = `waits for ${name}, which ${tellCopies(intake)}`;
  return [{ kind: 'copies', uuid, buckets: 0, from: [], reason }];
}

function lackOfRoom(
  kind: Resource,
  taker: Report,
  moves: readonly Move[],
  byUuid: ReadonlyMap<string, Report>,
): readonly Blocker[] {
  const room = taker.intake?.[kind];
  if (room === undefined) return [];
  const { receiving = 0, received = 0 } = taker.buckets?.counts ?? {};
  const wanted = moves.reduce((sum, { buckets }) => sum + buckets, 0);
  const bucketBytes =
    moves.reduce(
      (sum, { from, buckets }) => sum + buckets * averageBucket(kind, byUuid.get(from)),
      0,
    ) / wanted;
  const chosen = moves.flatMap((move) => move.chosen ?? []);
  // Buckets in transit already take room here.
  const comingBytes =
    chosen.length === 0
      ? Math.max(0, wanted - receiving - received) * bucketBytes
      : chosen.reduce((sum, cost) => sum + (cost.isInFlight ? 0 : cost.room[kind]), 0);
  const heldBytes = heldBy(kind, taker, room);
  const neededBytes = heldBytes + comingBytes;
  const { limitBytes } = room.smallest;
  const roomBytes = MEMORY_SHARE_MAX * limitBytes;
  if (neededBytes <= roomBytes) return [];
  const full = [...byUuid.values()]
    .filter(({ intake }) => RESOURCES.some((any) => isFull(intake?.[any])))
    .map(({ uuid }) => uuid);
  // One more replica set in a large, full cluster leaves all of them slightly above `MEMORY_SHARE_MAX`.
  const isRelief = moves.every(({ from }) => full.includes(from));
  if (isRelief && neededBytes <= RECEIVING_SHARE_MAX * limitBytes) return [];
  const buckets = Math.max(0, Math.floor((roomBytes - heldBytes) / Math.max(1, bucketBytes)));
  const roomMib = Math.floor(roomBytes / MIB);
  const missingMib = roughMib(neededBytes - roomBytes);
  const reason =
    `the buckets do not fit ${taker.name}: about ${missingMib} MiB are missing, because it ` +
    `would hold about ${roomMib + missingMib} MiB and may fill ${roomMib} MiB ` +
    `(${100 * MEMORY_SHARE_MAX} % of ${LIMIT_NAMES[kind]} on ${room.smallest.name})`;
  const free = { of: kind, bytes: roomBytes - heldBytes };
  return [{ kind, uuid: taker.uuid, buckets, from: full, room: free, reason }];
}

function isFull(room: Room | undefined): boolean {
  if (room === undefined) return false;
  return Math.max(usedShareOf(room), room.liveBytes / room.smallest.limitBytes) > MEMORY_SHARE_MAX;
}

/**
 * Rounds to two significant digits. The figures appear in logs and in Kubernetes conditions, which would otherwise
 * change with every write.
 */
function roughMib(bytes: number): number {
  return Number(Math.ceil(bytes / MIB).toPrecision(2));
}
