/** Requests and responses of `/admin/repair/merge`, and what a role's `resolveConflict` sees. */
import { z } from 'zod';

export const conflictReasons = [
  /** The surviving side has written one of the keys since the fork. */
  'written',
  /** An earlier conflict that is still listed has one of the keys. */
  'follows-conflict',
  /** A unique index, the format of a space or the owner of a bucket rejects a row. */
  'rejected',
  'schema-change',
  'bucket-change',
  /** The surviving side has run the same mutation or job. */
  'retried',
  /** The WAL that would show whether the transaction conflicts is not available. */
  'unknown-history',
] as const;
export type ConflictReason = (typeof conflictReasons)[number];

export const mergeSideSchema = z.enum(['surviving', 'lost']);
export type MergeSide = z.infer<typeof mergeSideSchema>;

type NamedRow = Readonly<Record<string, unknown>>;

/** A row that both sides of a partition have written. Rows have the field names under which they are stored. */
export interface MergeConflict {
  readonly space: string;
  /** The primary key. */
  readonly key: readonly unknown[];
  /** The current row, or undefined if the surviving side has deleted it. */
  readonly surviving: NamedRow | undefined;
  /** The row that is being merged, or undefined if the lost side deleted it. */
  readonly lost: NamedRow | undefined;
}

/** The side to keep, or a row with the same primary key to store. Undefined leaves the conflict listed. */
export type MergeResolution = MergeSide | NamedRow | undefined;

const conflictIdSchema = z.string().regex(/^\d{1,15}-\d{1,15}$/, 'must be like 12-3456');

export const listedConflictSchema = z.object({
  id: z.string().describe('The term and the first WAL row of the lost transaction.'),
  reason: z.string(),
  message: z.string(),
  mayApply: z.boolean().describe('False if the transaction can only be discarded.'),
  changeCount: z.int(),
  changes: z
    .array(
      z.object({
        space: z.string(),
        operation: z.string(),
        key: z.unknown(),
        lost: z.unknown(),
        surviving: z.unknown().describe('The current row, or null if there is none.'),
      }),
    )
    .describe('The first changes of the transaction. Use `id` and `offset` to get the others.'),
});
export type ListedConflict = z.infer<typeof listedConflictSchema>;

export const mergeTargetSchema = z.strictObject({
  replicaSet: z.string().min(1).describe('The name or UUID of the replica set.'),
});

export const startMergeSchema = mergeTargetSchema.extend({ dryRun: z.boolean().default(false) });

export const mergeStatusSchema = z.object({
  state: z.enum(['none', 'running', 'done', 'failed']),
  id: z.string().describe('Identifies one requested merge.'),
  dryRun: z.boolean(),
  rowsDone: z.int(),
  rowsTotal: z.int(),
  applied: z.int().describe('Transactions that were applied unchanged.'),
  resolved: z.int().describe("Transactions whose conflicts a role's hook resolved."),
  conflicts: z.int(),
  unresolved: z.int().describe('All conflicts that the replica set lists.'),
  skipped: z.array(z.string()).describe('Why an instance or a file was left out.'),
  preview: z.array(listedConflictSchema).describe('The first conflicts of a dry run.'),
  error: z.string().nullable(),
});
export type MergeStatus = z.infer<typeof mergeStatusSchema>;

export const listConflictsSchema = mergeTargetSchema.extend({
  after: conflictIdSchema.optional().describe('The `next` of the previous page.'),
  limit: z.coerce.number().int().min(1).max(1000).default(100),
  id: conflictIdSchema.optional().describe('Lists only this conflict.'),
  offset: z.coerce.number().int().min(0).default(0).describe('The first change to show.'),
});
export type ListConflicts = z.output<typeof listConflictsSchema>;

export const conflictPageSchema = z.object({
  total: z.int(),
  conflicts: z.array(listedConflictSchema),
  next: z.string().nullable(),
});
export type ConflictPage = z.infer<typeof conflictPageSchema>;

export const resolveConflictsSchema = mergeTargetSchema.extend({
  side: mergeSideSchema,
  id: conflictIdSchema.optional().describe('Default: a page of conflicts, oldest first.'),
  after: conflictIdSchema.optional().describe('The `next` of the previous response.'),
});
export type ResolveConflicts = z.output<typeof resolveConflictsSchema>;

export const resolvedConflictsSchema = z.object({
  resolved: z.int(),
  failed: z.array(z.object({ id: z.string(), message: z.string() })),
  unresolved: z.int(),
  next: z.string().nullable(),
});
export type ResolvedConflicts = z.infer<typeof resolvedConflictsSchema>;
