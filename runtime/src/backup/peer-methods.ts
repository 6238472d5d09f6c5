/** Declares the calls that instances make to each other during backups and restores. */
import { z } from 'zod';
import { positionSchema } from '../contract/instance-status.ts';
import {
  backupIdSchema,
  backupJobSchema,
  backupLocationSchema,
  destinationSchema,
  restoreProgressSchema,
} from '../contract/recovery/backup.ts';
import type { PeerMethods } from '../net/peer-method.ts';
import { EMPTY } from '../net/peer-method.ts';
import { disputedCopiesSchema } from '../repair/compare/core/messages.ts';
import { bucketRunsSchema, partSchema } from './core/layout.ts';
import { outcomesSchema } from './core/retention-outcomes.ts';
import { setDownloadSchema } from './restore/core/set-download.ts';

const copyRequestSchema = z.object({
  id: backupIdSchema,
  /** A unique ID for this attempt, which keeps the objects of a retry apart from those of an abandoned upload. */
  attempt: z.uuid(),
  location: backupLocationSchema,
  /**
   * True only in the first request of an upload attempt. Later requests poll the upload's progress, and must fail if
   * the instance has restarted and forgotten the upload, instead of silently starting it again.
   */
  mayStart: z.boolean(),
  /** The WAL position at which the backup ends, once the coordinator has chosen it. */
  end: positionSchema.optional(),
});

export type CopyRequest = z.infer<typeof copyRequestSchema> & { readonly keyId?: string };

const copyStateSchema = z.object({
  state: z.enum(['copying', 'copied', 'complete']),
  copiedBytes: z.number(),
  totalBytes: z.number(),
  part: partSchema.optional(),
});

export type CopyState = z.infer<typeof copyStateSchema>;

const cutSchema = z.object({ end: positionSchema, hasData: z.boolean() });

const backupCutSchema = cutSchema.extend({
  disputed: disputedCopiesSchema.optional(),
  /** Whether the leader's config has encryption on. */
  isEncrypting: z.boolean(),
  /** How many buckets the replica set has, or has had. The previous release does not report it. */
  bucketRows: z.int().optional(),
});

export type Cut = z.infer<typeof backupCutSchema>;

export const backupMethods = {
  cut: { name: 'backup.cut', input: EMPTY, output: backupCutSchema },
  copy: { name: 'backup.copy', input: copyRequestSchema, output: copyStateSchema },
  copyEncrypted: {
    name: 'backup.copy-encrypted',
    input: copyRequestSchema.extend({ keyId: z.string() }),
    output: copyStateSchema,
  },
  jobs: { name: 'backup.jobs', input: EMPTY, output: z.array(backupJobSchema) },
  base: {
    name: 'backup.base',
    input: z.object({ configVersion: z.int() }),
    output: backupJobSchema,
  },
  changed: { name: 'backup.changed', input: EMPTY, output: EMPTY },
  destination: { name: 'backup.destination', input: destinationSchema, output: EMPTY },
  retention: {
    name: 'backup.retention',
    input: z.object({ outcomes: outcomesSchema }),
    output: outcomesSchema,
  },
} satisfies PeerMethods;

export const restoreMethods = {
  download: { name: 'restore.download', input: setDownloadSchema, output: restoreProgressSchema },
  progress: { name: 'restore.progress', input: EMPTY, output: restoreProgressSchema },
} satisfies PeerMethods;

/** `of` names the standby's period and the source's replica set, so that a caller with another config is refused. */
export const standbyMethods = {
  state: {
    name: 'standby.state',
    /** The bucket table is left out if the replica set is still at the row `known`. */
    input: z.object({ of: z.string().nullable(), known: z.int().nullable() }),
    output: cutSchema.extend({
      progress: z
        .object({ position: positionSchema, untilMs: z.int(), isNew: z.boolean() })
        .nullable(),
      runs: bucketRunsSchema.nullable(),
    }),
  },
  apply: {
    name: 'standby.apply',
    input: z.object({
      of: z.string(),
      chunks: z.array(z.string()),
      until: z.int(),
      untilMs: z.int(),
    }),
    output: z.object({ sequence: z.int() }),
  },
} satisfies PeerMethods;
