/** The peer messages `replication.pull`, `replication.snapshot`, `replication.leave` and `leadership.promise`. */
import { z } from 'zod';
import { uuidSchema } from '../../contract/cluster-config.ts';
import { type Position, positionSchema } from '../../contract/instance-status.ts';
import { seatSchema } from '../../contract/provider-records.ts';
import { digestRequestSchema } from '../digest/core/messages.ts';

const bytesSchema = z.custom<Uint8Array>((value) => value instanceof Uint8Array, 'must be bytes');

export const pullRequestSchema = z.object({
  replicaSetUuid: uuidSchema,
  seat: seatSchema,
  /**
   * The term of the leader that the follower is following. The receiver counts `position` as a confirmation of its rows
   * only if it is the leader of this term.
   */
  term: z.int().min(1),
  /** The follower acknowledges every row up to this position, which is as durable as its WAL mode makes it. */
  position: positionSchema,
  /**
   * The follower has the rows up to here, and asks for those after it. Default: `position`. The rows in between are
   * still being synced. This field and the next need the capability `early-pulls`.
   */
  received: positionSchema.optional(),
  /** True if the request only acknowledges rows, because another pull is already waiting for the next ones. */
  isReport: z.boolean().optional(),
  /** How long the leader may delay its response while it has no new rows to send. */
  waitMs: z.number().min(0).max(60_000),
  /**
   * True if the follower has loaded the leader's snapshot, but still lacks some rows that were written while that
   * snapshot was taken. Its data is inconsistent until they arrive, so it could not take over as leader. Its position
   * therefore does not count as an acknowledgement. A follower also sets it while its next row waits for an index build,
   * and so does a process that may be a copy of its instance.
   */
  isIncomplete: z.boolean().optional(),
  /**
   * A counter that increases whenever the follower starts, or cancels its `replication.leave` request. It lets the
   * leader see that an earlier leave request no longer applies.
   */
  session: z.int().min(0),
  /** How much the follower has built of the `indexes` that were announced with this id. */
  building: z.object({ id: z.string(), share: z.number().min(0).max(1) }).optional(),
});
export type PullRequest = z.infer<typeof pullRequestSchema>;

/** Returns the position after which a pull asks for rows. */
export function receivedOf({ position, received }: PullRequest): Position {
  return received ?? position;
}

export const batchSchema = z.object({
  /** Rows that were restored into a new cluster have term 0, which no leader ever uses. */
  term: z.int().min(0),
  firstSequence: z.int().min(1),
  rowCount: z.int().min(1),
  payload: bytesSchema,
});

const common = {
  term: z.int().min(1),
  acknowledged: positionSchema,
  inSync: z.array(seatSchema),
  /** See `LeadershipPort`. It is sent only to a follower that is in an earlier term, and so may have to give up rows. */
  intactSince: z.int().min(1).optional(),
};

export const pullAnswerSchema = z.discriminatedUnion('kind', [
  /**
   * The follower's position matches the leader's WAL, and `batches` holds the rows after that position. The list is
   * empty if no rows were written within `waitMs`.
   */
  z.object({
    kind: z.literal('rows'),
    ...common,
    batches: z.array(batchSchema),
    /** It is sent only to a follower that takes part in comparisons; see `compare/digest-point.ts`. */
    digest: digestRequestSchema.optional(),
    /** The WAL rows of the indexes that the leader is building. `id` is absent if there are none. */
    indexes: z.object({ id: z.string().optional(), rows: bytesSchema }).optional(),
  }),
  z.object({ kind: z.literal('conflict'), ...common, hint: positionSchema }),
  /**
   * The follower must load a snapshot, because the leader's WAL no longer has the rows that the follower needs, or
   * because copying a snapshot is faster than replaying them.
   */
  z.object({ kind: z.literal('join'), ...common }),
]);
type SentAnswer = z.infer<typeof pullAnswerSchema>;
export type NewRows = Extract<SentAnswer, { readonly kind: 'rows' }> & {
  /** True if the batches are known to change no schema, and so to create no index. Only a compact response says so. */
  readonly keepsSchema?: true;
};
export type PullAnswer = NewRows | Exclude<SentAnswer, { readonly kind: 'rows' }>;
export type RowsAnswer = Exclude<PullAnswer, { readonly kind: 'join' }>;

export const snapshotRequestSchema = z.object({
  replicaSetUuid: uuidSchema,
  /** The term of the leader that the follower is following. */
  term: z.int().min(1),
  /**
   * The name of the snapshot that the follower is already downloading, or null to start on the leader's newest snapshot
   * that is ahead of `position`.
   */
  name: z.string().nullable(),
  position: positionSchema,
  offset: z.int().min(0),
});
export type SnapshotRequest = z.infer<typeof snapshotRequestSchema>;

export const snapshotAnswerSchema = z.discriminatedUnion('kind', [
  z.object({
    kind: z.literal('part'),
    name: z.string().regex(/^\d+\.snap$/),
    total: z.int().min(1),
    bytes: bytesSchema,
  }),
  /** The snapshot is still being written, or the named one was removed. The follower must start over. */
  z.object({ kind: z.literal('later') }),
]);
export type SnapshotAnswer = z.infer<typeof snapshotAnswerSchema>;

export const leaveRequestSchema = z.object({
  replicaSetUuid: uuidSchema,
  term: z.int().min(1),
  /** The member that is about to stop or to discard its data. */
  seat: seatSchema,
  /**
   * True if the member is only stopping, and keeps its data. It then stays in the in-sync set until the leader writes a
   * row that the member does not confirm.
   */
  keepsRows: z.boolean().default(false),
  /**
   * The follower's current `session` counter (see `pullRequestSchema`). A pull with a higher value cancels this
   * request.
   */
  session: z.int().min(0),
});
export type LeaveRequest = z.infer<typeof leaveRequestSchema>;

/**
 * The leader's response to `replication.leave`. `hasLeft` is true if no acknowledged write depends on the follower any
 * more. That remains so until the term ends, or until the follower pulls with a higher `session` counter.
 */
export const leaveAnswerSchema = z.object({ hasLeft: z.boolean() });
export type LeaveAnswer = z.infer<typeof leaveAnswerSchema>;

export const promiseAnswerSchema = z.object({
  position: positionSchema,
  promisedTerm: z.int().min(0),
  logIncarnation: z.int().min(1),
});
export type PromiseAnswer = z.infer<typeof promiseAnswerSchema>;
