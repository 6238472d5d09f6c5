/** Backup settings, and the bodies of the admin routes for backup and restore. */

import { z } from 'zod';
import { sectionsSchema, uuidSchema, vshardGroupsSchema } from '../cluster-config.ts';
import { positionSchema } from '../instance-status.ts';
import { jsonSchema } from '../json.ts';
import { zonedTimeSchema } from '../parsing/zoned-time.ts';
import { encryptionSchema } from './backup-keys.ts';

export const BACKUP_SECTION = 'tonearm.backup';
/**
 * The config section with the backup credentials. They are separate from the backup settings, so that the API can mask
 * the credentials and still show the settings.
 */
export const BACKUP_CREDENTIALS_SECTION = 'tonearm.backup-credentials';
/**
 * The config section that a restore puts into a new cluster's first config. It holds the ID of the restore plan. An
 * instance that has downloaded the backup for that plan starts with the downloaded data.
 */
export const RESTORED_SECTION = 'tonearm.restored';

/** The topics of the issues about the WAL archive. */
export const ARCHIVE_FAILING = 'wal-archive-failing';
export const ARCHIVE_GAP = 'wal-archive-gap';
export const ARCHIVE_NO_BACKUP = 'wal-archive-no-backup';

/**
 * The environment variables through which the operator tells an instance where the backup and restore PVCs are mounted.
 */
export const BACKUP_VOLUME_VARIABLES = {
  backup: 'TONEARM_BACKUP_VOLUME',
  restore: 'TONEARM_RESTORE_VOLUME',
} as const;

/** A backup ID is the start time in UTC followed by a random part, so that IDs sort by age. */
export const backupIdSchema = z
  .string()
  .regex(/^\d{8}T\d{6}Z-[0-9a-f]{8}$/, 'must be a backup ID, such as 20260131T020000Z-1a2b3c4d');

export function backupIdOf(startedMs: number, randomHex: string): string {
  const time = new Date(startedMs).toISOString().replaceAll(/[-:]|\.\d+/g, '');
  return `${time}-${randomHex.slice(0, 8)}`;
}

/** Extracts the certificates from a PEM file, dropping private keys and any other content. */
export function certificatesIn(pem: string): readonly string[] {
  return pem.match(/-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----/g) ?? [];
}

/** Matches a proxy URL without credentials. The API shows the backup settings unmasked, so they must hold no secret. */
export const PROXY_URL = /^https?:\/\/[^\s@/?#]+\/?$/;
const PROXY_RULE = 'must be like http://proxy:3128; the user and password go with the credentials';

export const destinationSchema = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('directory'),
    path: z.string().startsWith('/', 'must be an absolute path'),
  }),
  z.strictObject({ kind: z.literal('volume'), name: z.enum(['backup', 'restore']) }),
  z.strictObject({
    kind: z.literal('s3'),
    bucket: z.string().min(1).max(255),
    path: z.string().max(512).optional(),
    endpoint: z.url({ protocol: /^https?$/ }).optional(),
    region: z.string().min(1).optional(),
    /**
     * Whether the S3 bucket's name goes in the URL's path or in its host name (`virtual`). Default: `path` if
     * `endpoint` is set, and otherwise whichever the AWS SDK chooses.
     */
    addressing_style: z.enum(['path', 'virtual']).optional(),
    /** CA certificates to trust in addition to the default ones. */
    ca: z
      .string()
      .refine((pem) => certificatesIn(pem).length > 0, 'must be certificates in PEM format')
      .refine((pem) => !pem.includes('PRIVATE KEY'), 'must not contain a private key')
      .optional(),
    /** The URL of an HTTP proxy for S3. Default: `HTTPS_PROXY` or `HTTP_PROXY`, unless `NO_PROXY` names the server. */
    proxy: z.url(PROXY_RULE).regex(PROXY_URL, PROXY_RULE).optional(),
  }),
]);
export type BackupDestination = z.infer<typeof destinationSchema>;
export type S3Destination = Extract<BackupDestination, { kind: 's3' }>;

export const backupCredentialsSchema = z.strictObject({
  access_key_id: z.string().min(1),
  secret_access_key: z.string().min(1),
  session_token: z.string().optional(),
  /** The credentials for the destination's `proxy`. */
  proxy_username: z.string().optional(),
  proxy_password: z.string().optional(),
});
export type BackupCredentials = z.infer<typeof backupCredentialsSchema>;

export const backupLocationSchema = z.object({
  destination: destinationSchema,
  credentials: backupCredentialsSchema.optional(),
});
export type BackupLocation = z.infer<typeof backupLocationSchema>;

export const retentionSchema = z.strictObject({
  count: z.int().min(1).optional(),
  days: z.int().min(1).optional(),
});
export type BackupRetention = z.infer<typeof retentionSchema>;

export const backupSettingsSchema = z.strictObject({
  destination: destinationSchema,
  archive_wal: z.boolean().default(true),
  /** Seconds between uploads of the WAL. */
  archive_interval: z.number().min(0.1).max(3600).default(10),
  retention: retentionSchema.optional(),
  encryption: encryptionSchema.optional(),
});
export type BackupSettings = z.infer<typeof backupSettingsSchema>;

export const backupRequestSchema = z.strictObject({
  /** The ID for the new backup. Repeating a request with the same ID does not start a second backup. */
  id: backupIdSchema.optional(),
  /** Where to store the backup. Default: the destination in the cluster config, together with its retention policy. */
  destination: destinationSchema.optional(),
  /** The credentials for `destination`. They are not stored. */
  credentials: backupCredentialsSchema.optional(),
  retention: retentionSchema.optional(),
});
export type BackupRequest = z.infer<typeof backupRequestSchema>;

export const backupJobSchema = z.object({
  id: z.string(),
  state: z.enum(['running', 'complete', 'failed']),
  /** The number of snapshot bytes copied so far, before compression. */
  copiedBytes: z.number(),
  totalBytes: z.number(),
  /** The stored size of the backup, once it is complete. */
  bytes: z.number(),
  rows: z.number(),
  finishedAt: z.string().nullable(),
  error: z.string().nullable(),
  /** The ID of the key that encrypts the complete backup, if it is encrypted. */
  keyId: z.string().optional(),
  /** Why old backups could not be deleted after this one was complete. */
  retentionError: z.string().optional(),
  /** Set if the complete backup may have wrong rows. */
  warning: z.string().optional(),
});
export type BackupJob = z.infer<typeof backupJobSchema>;

/** The cluster, backup and time that a cluster was restored from. */
export const restoreOriginSchema = z.object({
  clusterUuid: z.string(),
  backup: z.string(),
  time: z.string(),
  /** The seal with which this cluster took over from that one, if any. */
  seal: z.string().optional(),
  /** For a promoted standby, how many takeovers there have been, including its own. */
  takeovers: z.int().optional(),
});
export type RestoreOrigin = z.infer<typeof restoreOriginSchema>;

const listedBackupSchema = z.object({
  id: z.string(),
  cluster: z.string(),
  clusterUuid: z.string(),
  state: z.enum(['complete', 'running', 'incomplete', 'damaged']),
  startedAt: z.string(),
  finishedAt: z.string().nullable(),
  bytes: z.number(),
  rows: z.number(),
  error: z.string().nullable(),
  restoredFrom: restoreOriginSchema.optional(),
  /** The ID of the key that encrypts the backup, if it is encrypted. */
  keyId: z.string().optional(),
  /** Set if the backup may have wrong rows. */
  warning: z.string().optional(),
});
export type ListedBackup = z.infer<typeof listedBackupSchema>;

const failedBackupSchema = z.object({ id: z.string(), error: z.string() });
export type FailedBackup = z.infer<typeof failedBackupSchema>;

export const backupOverviewSchema = z.object({
  /** The destination's path or URL. It is null if there is none, or it is `unreadable`. */
  destination: z.string().nullable(),
  /** What else a restore must know of a running cluster's destination. */
  source: z
    .object({
      kind: z.enum(['directory', 'volume', 's3']),
      endpoint: z.string().optional(),
      region: z.string().optional(),
      addressingStyle: z.string().optional(),
      /** False if it is only where the last backup went. */
      isConfigured: z.boolean(),
    })
    .optional(),
  /** With `allowPartial`, why the destination could not be listed. Only `failed` is then known. */
  unreadable: z.string().optional(),
  /** A running cluster's latest failed backups, newest first. One that left objects is also in `backups`, as incomplete. */
  failed: z.array(failedBackupSchema).optional(),
  /** The backups, newest first. */
  backups: z.array(listedBackupSchema),
  /**
   * The backups that need a key which the reader lacks, and which `error` names. They are apart from `backups`, because
   * each state there is a verdict on the backup, which cannot be reached without the key.
   */
  locked: z.array(listedBackupSchema.extend({ state: z.literal('locked') })).optional(),
  /** The time ranges that can be restored, oldest first. */
  recoverable: z.array(z.object({ clusterUuid: z.string(), from: z.string(), to: z.string() })),
  gaps: z.array(z.string()),
});
export type BackupOverview = z.infer<typeof backupOverviewSchema>;

export const restoreTargetSchema = z.object({
  /** The name or UUID of the source cluster. */
  cluster: z.string().optional(),
  /** The cluster to prefer if the destination has backups of several and `cluster` is not set. */
  preferredName: z.string().optional(),
  backup: backupIdSchema.optional(),
  time: zonedTimeSchema.optional(),
  /** Lets an instance with backup keys use a backup or WAL that is not encrypted. */
  allowUnencrypted: z.boolean().optional(),
  /** Plans the first copy of a standby, which then follows the archive. */
  isStandby: z.boolean().optional(),
});
export type RestoreTarget = z.infer<typeof restoreTargetSchema>;

export const restorePlanRequestSchema = z.object({
  source: backupLocationSchema,
  target: restoreTargetSchema,
});
export type RestorePlanRequest = z.infer<typeof restorePlanRequestSchema>;

export const destinationSurveyRequestSchema = z.object({
  source: backupLocationSchema,
  /** The name of the cluster that is about to be bootstrapped. */
  cluster: z.string().min(1),
});
export type DestinationSurveyRequest = z.infer<typeof destinationSurveyRequestSchema>;

export const destinationSurveySchema = z.object({
  /** The destination's path or URL. */
  destination: z.string(),
  /** The clusters that have the name, or whose name cannot be read. */
  clusters: z.array(
    z.object({
      uuid: z.string(),
      /** When its newest backup ended, or null if it has finished none. A damaged backup counts. */
      backupMs: z.number().nullable(),
      /** The latest time that it is known to have archived, or 0. */
      archivedMs: z.number(),
      /** The pause between its uploads of the WAL, or 0 if that is not known. */
      intervalMs: z.number(),
    }),
  ),
});
export type DestinationSurvey = z.infer<typeof destinationSurveySchema>;

const bucketFixSchema = z.tuple([
  z.int().min(1),
  z.int().min(1),
  z.enum(['active', 'pinned', 'garbage', 'none']),
]);
/** A range of buckets and the status that the restore gives them in one replica set: `[first, last, status]`. */
export type BucketFix = z.infer<typeof bucketFixSchema>;

const restoredSetSchema = z.object({
  name: z.string(),
  group: z.string(),
  isStorage: z.boolean(),
  /** The keys of the objects in the backup destination that together make up the snapshot, in order. */
  snapshot: z.array(z.string()),
  wal: z.array(z.string()),
  snapshotStart: positionSchema,
  snapshotEnd: z.int().min(0),
  /** The sequence number of the last WAL record to restore. */
  until: z.int().min(0),
  bucketSpace: z.int().nullable(),
  buckets: z.array(bucketFixSchema),
});
export type RestoredSet = z.infer<typeof restoredSetSchema>;

export const restorePlanSchema = z.object({
  /** Identifies the plan. Two plans that restore the same rows have the same ID. */
  id: z.string(),
  cluster: z.string(),
  clusterUuid: uuidSchema,
  backup: z.string(),
  time: z.string(),
  sections: sectionsSchema,
  groups: vshardGroupsSchema,
  sets: z.array(restoredSetSchema),
  /** Warnings about rows that may be wrong, and data that is, or may have been, in the archive but is not part of this restore. */
  warnings: z.array(z.string()).optional(),
  /** For a standby, its first config section. Releases that have no standby omit it. */
  standby: jsonSchema.optional(),
});
export type RestorePlan = z.infer<typeof restorePlanSchema>;

export const restoreRequestSchema = z.object({
  id: z.string(),
  source: backupLocationSchema,
  set: restoredSetSchema,
});
export type RestoreRequest = z.infer<typeof restoreRequestSchema>;

export const restoreProgressSchema = z.object({
  instanceUuid: z.string(),
  id: z.string().nullable(),
  state: z.enum(['none', 'running', 'complete', 'failed']),
  objects: z.number(),
  totalObjects: z.number(),
  error: z.string().nullable(),
});
export type RestoreProgress = z.infer<typeof restoreProgressSchema>;

/**
 * Returns a source replica set's name in the restored cluster. If the name starts with the source cluster's name, as
 * generated names do, that prefix is replaced with the new cluster's name.
 */
export function restoredSetName(set: string, from: string, to: string): string {
  return set.startsWith(`${from}-`) ? `${to}${set.slice(from.length)}` : set;
}
