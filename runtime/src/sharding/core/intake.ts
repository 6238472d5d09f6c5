/**
 * Decides whether a replica set can receive a bucket at this moment. It needs enough in-sync members, so that no row
 * moves to a less safe place, and it must keep memory and disk free for the application's writes.
 */
import { z } from 'zod';
import { COPIES_TO_RECEIVE, REPLICAS_LABEL } from '../../contract/capacity/bucket-intake.ts';
import type { Server } from '../../contract/cluster-config.ts';

/** How full a replica set's `memtx_memory` or volume is. */
const roomSchema = z.object({
  /** What the current rows need on any member. */
  liveBytes: z.number().min(0),
  usedBytes: z.number().min(0),
  limitBytes: z.number().positive(),
  /** The part of `liveBytes` that belongs to buckets, whatever their status. */
  shardedBytes: z.number().min(0),
  /** The member with the lowest limit. A follower stores every row, and may become the leader. */
  smallest: z.object({ name: z.string(), limitBytes: z.number().positive() }),
});
export type Room = z.infer<typeof roomSchema>;

export const RESOURCES = ['memory', 'disk'] as const;
export type Resource = (typeof RESOURCES)[number];
export const LIMIT_NAMES: Record<Resource, string> = { memory: 'memtx_memory', disk: 'the volume' };

/** A leader's report of its replica set's capacity to receive buckets. */
export const intakeSchema = z.object({
  /** The number of in-sync members, including the leader. */
  copies: z.int().min(0),
  copiesNeeded: z.int().min(0),
  /** Absent if the leader has no memory limit. */
  memory: roomSchema.optional(),
  /** Absent if the size of the leader's volume is unknown. */
  disk: roomSchema.optional(),
  /** The `Amounts` of all its buckets. A new leader does not know the load yet, and version 0.6.0 sends nothing. */
  totals: z
    .object({ memory: z.number(), disk: z.number(), load: z.number().optional() })
    .optional(),
});
export type Intake = z.infer<typeof intakeSchema>;

/**
 * A replica set rejects buckets above this share of either limit. It lies above `MEMORY_SHARE_MAX`, with which the
 * rebalancer plans, so that a move still finishes if its size was slightly underestimated.
 */
export const RECEIVING_SHARE_MAX = 0.9;

/** Returns how many in-sync members a replica set with these members needs to receive buckets. */
export function copiesNeeded(members: readonly Pick<Server, 'labels' | 'disabled'>[]): number {
  const declared = members.map(({ labels }) => Number(labels[REPLICAS_LABEL]) || 0);
  const enabled = members.filter(({ disabled }) => !disabled).length;
  return Math.ceil(Math.min(COPIES_TO_RECEIVE, Math.max(enabled, ...declared)));
}

/**
 * Returns whether the replica set has no room to spare for buckets. Only live bytes count against a follower's limit,
 * because each member packs its own rows.
 */
export function isFilled({ liveBytes, usedBytes, limitBytes, smallest }: Room): boolean {
  return (
    usedBytes > RECEIVING_SHARE_MAX * limitBytes ||
    liveBytes > RECEIVING_SHARE_MAX * smallest.limitBytes
  );
}

/** Returns why the replica set rejects buckets, or undefined if it accepts them. The result follows the set's name. */
export function whyNoIntake(intake: Intake): string | undefined {
  if (intake.copies < intake.copiesNeeded) return tellCopies(intake);
  const filled = RESOURCES.find((kind) => intake[kind] !== undefined && isFilled(intake[kind]));
  if (filled === undefined) return undefined;
  return `has filled ${100 * RECEIVING_SHARE_MAX} % of ${LIMIT_NAMES[filled]}, and keeps the rest for writes`;
}

export function tellCopies({ copies, copiesNeeded: needed }: Intake): string {
  return `has ${copies} of the ${needed} in-sync members that it needs to receive buckets`;
}
