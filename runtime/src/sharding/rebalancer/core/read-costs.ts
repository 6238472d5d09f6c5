/** Turns what a leader reports about its buckets and its room into the input of the planner. */
import { MEMORY_SHARE_MAX } from '../../../contract/capacity/memory-use.ts';
import type { BucketsView } from '../../../contract/sharding.ts';
import type { CostReport } from '../../core/cost-report.ts';
import {
  type Intake,
  isFilled,
  RECEIVING_SHARE_MAX,
  type Resource,
  type Room,
} from '../../core/intake.ts';
import type { BucketCost } from './placement/placement.ts';

export interface RoomReport {
  readonly buckets: BucketsView | undefined;
  readonly intake?: Intake | undefined;
}

/**
 * The most room that one byte of the application's rows can explain, with its block in memory, or its pages and snapshots
 * on disk. What a replica set needs beyond that belongs to receipts and jobs, and is spread over its buckets evenly.
 */
const ROOM_PER_BYTE_MAX: Record<Resource, number> = { memory: 2, disk: 10 };

export function costsOf(report: CostReport, intake: Intake | undefined): readonly BucketCost[] {
  const { memory: memoryBytes = 0, disk: diskBytes = 0 } = intake?.totals ?? {};
  const roomOf = (kind: Resource, totalBytes: number): ((bytes: number) => number) => {
    const roomBytes = intake?.[kind]?.shardedBytes ?? 0;
    const perByte = Math.min(ROOM_PER_BYTE_MAX[kind], roomBytes / Math.max(1, totalBytes));
    const restBytes = (roomBytes - perByte * totalBytes) / Math.max(1, report.ids.length);
    return (bytes) => perByte * bytes + restBytes;
  };
  const inMemory = roomOf('memory', memoryBytes);
  const onDisk = roomOf('disk', memoryBytes + diskBytes);
  const headings = (lists: CostReport['ordered']): ReadonlyMap<number, string> =>
    new Map(lists.flatMap(({ to, ids }) => ids.map((id) => [id, to] as const)));
  const [ordered, inFlight] = [headings(report.ordered), headings(report.inFlight)];
  const arrived = new Set(report.arrived);
  const [pinned, disputed] = [new Set(report.pinned), new Set(report.disputed)];
  const failed = new Set(report.failed);
  return report.ids.map((id, at) => {
    const [memory, disk] = [report.memory[at] ?? 0, report.disk[at] ?? 0];
    const isPinned = pinned.has(id);
    return {
      id,
      memory,
      disk,
      load: report.load[at] ?? 0,
      room: { memory: inMemory(memory), disk: onDisk(memory + disk) },
      reluctance: failed.has(id) ? 2 : Number(disputed.has(id) || arrived.has(id)),
      hasMoved: arrived.has(id),
      isPinned,
      // The order of a bucket that fails is dropped, so that another bucket can take its place.
      headingTo: inFlight.get(id) ?? (isPinned || failed.has(id) ? undefined : ordered.get(id)),
      isInFlight: inFlight.has(id),
    };
  });
}

/** Returns how much more a replica set may hold. */
export function freeOf(report: RoomReport): Record<Resource, number> {
  const { intake } = report;
  const free = (kind: Resource): number => {
    const room = intake?.[kind];
    if (room === undefined) return Infinity;
    return MEMORY_SHARE_MAX * room.smallest.limitBytes - heldBy(kind, report, room);
  };
  return { memory: free('memory'), disk: free('disk') };
}

/**
 * Returns the bytes that the replica set's own rows need, without the buckets that it is about to delete. While the
 * set rejects buckets, the result is instead the figure that makes it do so.
 */
export function heldBy(kind: Resource, taker: RoomReport, room: Room): number {
  const { liveBytes, usedBytes, limitBytes } = room;
  if (isFilled(room)) return usedBytes > RECEIVING_SHARE_MAX * limitBytes ? usedBytes : liveBytes;
  const { sent = 0, garbage = 0 } = taker.buckets?.counts ?? {};
  return liveBytes - (sent + garbage) * averageBucket(kind, taker);
}

export function averageBucket(kind: Resource, replicaSet: RoomReport | undefined): number {
  const counts = Object.values(replicaSet?.buckets?.counts ?? {});
  const present = counts.reduce((sum, count) => sum + count, 0);
  return (replicaSet?.intake?.[kind]?.shardedBytes ?? 0) / Math.max(1, present);
}
