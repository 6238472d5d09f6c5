/** The schemas of a Cluster's `spec.backup` (where backups go) and `spec.bootstrap` (such as a backup to restore). */

import { ZONE_PATTERN } from '@tonearm/runtime/internal';
import { backupIdSchema, PROXY_URL } from '@tonearm/runtime/internal/contract';
import { z } from 'zod';
import { withRules } from '../rules.ts';
import { referenceSchema } from './metadata.ts';

export const caSchema = withRules(
  z
    .object({
      secretName: referenceSchema.optional().describe('A Secret with the certificates.'),
      configMapName: referenceSchema.optional().describe('A ConfigMap with the certificates.'),
      key: z
        .string()
        .min(1)
        .max(253)
        .optional()
        .describe('The key that holds the certificates. Default: ca.crt.'),
    })
    .describe('CA certificates in PEM format, trusted in addition to the public ones.'),
  [
    {
      rule: 'has(self.secretName) != has(self.configMapName)',
      message: 'set exactly one of secretName and configMapName',
      holds: (self) => (self.secretName === undefined) !== (self.configMapName === undefined),
    },
  ],
);

const s3Schema = z
  .object({
    bucket: z
      .string()
      .min(1)
      .max(255)
      .regex(/^[A-Za-z0-9._-]+$/)
      .describe('An existing bucket.'),
    path: z.string().max(512).optional().describe('A prefix for all keys.'),
    endpoint: z
      .string()
      .max(512)
      .regex(/^https?:\/\/[^\s@]+$/)
      .optional()
      .describe('The URL of an S3-compatible server. Default: Amazon S3.'),
    region: z
      .string()
      .min(1)
      .max(64)
      .optional()
      .describe('The region of the bucket. Default: AWS_REGION, or us-east-1.'),
    addressingStyle: z
      .enum(['Path', 'Virtual'])
      .optional()
      .describe(
        'Whether the bucket is named in the path or in the host name. Default: Path with an endpoint, otherwise Virtual.',
      ),
    ca: caSchema.optional(),
    proxy: z
      .string()
      .max(512)
      .regex(PROXY_URL)
      .optional()
      .describe(
        "An HTTP proxy such as http://proxy:3128, without credentials. Default: the pod's HTTPS_PROXY, HTTP_PROXY and NO_PROXY.",
      ),
    credentialsSecretName: referenceSchema
      .optional()
      .describe(
        "A Secret with the keys AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and optionally AWS_SESSION_TOKEN, PROXY_USERNAME and PROXY_PASSWORD. Default: the pod's identity.",
      ),
  })
  .describe('An S3-compatible bucket.');

function placeSchema(description: string) {
  return withRules(
    z
      .object({
        s3: s3Schema.optional(),
        claimName: referenceSchema
          .optional()
          .describe(
            'A PVC that all pods can mount (ReadWriteMany). Changing it starts a rolling update.',
          ),
        directory: z
          .string()
          .max(1024)
          .regex(/^\//)
          .optional()
          .describe('An absolute path that all instances share.'),
      })
      .describe(description),
    [
      {
        rule: '(has(self.s3) ? 1 : 0) + (has(self.claimName) ? 1 : 0) + (has(self.directory) ? 1 : 0) == 1',
        message: 'set exactly one of s3, claimName and directory',
        holds: ({ s3, claimName, directory }) =>
          [s3, claimName, directory].filter((one) => one !== undefined).length === 1,
      },
    ],
  );
}

export type BackupPlace = z.output<ReturnType<typeof placeSchema>>;

const keySecretSchema = z.object({
  secretName: referenceSchema.describe('A Secret with one key on each line.'),
  key: z
    .string()
    .max(253)
    .regex(/^\.?[\w-][\w.-]*$/)
    .optional()
    .describe('Its entry. Default: backup.key.'),
});
export type KeySecret = z.output<typeof keySecretSchema>;

export const backupSettingsSchema = z
  .object({
    destination: placeSchema('Where backups and the archived WAL are stored.'),
    archiveWal: z
      .boolean()
      .optional()
      .describe('Archive the WAL continuously, for restores to a point in time. Default: true.'),
    archiveIntervalSeconds: z
      .int()
      .min(1)
      .max(3600)
      .optional()
      .describe('Time between uploads of the WAL. Default: 10.'),
    encryption: keySecretSchema
      .extend({
        enabled: z.boolean().optional().describe('If false, the keys only decrypt. Default: true.'),
      })
      .optional()
      .describe('Encrypts with the first key. Naming a Secret starts a rolling update.'),
    retention: z
      .object({
        count: z.int().min(1).max(100_000).optional().describe('Keep at least this many backups.'),
        days: z
          .int()
          .min(1)
          .max(100_000)
          .optional()
          .describe('Keep everything needed to restore any point within this many days.'),
      })
      .optional()
      .describe('Which backups to keep; applied after each backup. Default: nothing is deleted.'),
  })
  .describe('The destination of Backup objects, and WAL archiving.');

export const timeSchema = z
  .string()
  .max(40)
  .regex(
    new RegExp(`^\\d{4}-\\d\\d-\\d\\d[Tt ]\\d\\d:\\d\\d(:\\d\\d([.,]\\d+)?)? ?(${ZONE_PATTERN})$`),
  );

const restoreSchema = z
  .object({
    source: placeSchema('Where the backups are stored. The restore only reads from it.'),
    encryption: keySecretSchema.optional().describe('The keys of encrypted backups.'),
    allowUnencrypted: z.boolean().optional().describe('Accepts unencrypted backups despite keys.'),
    cluster: z
      .string()
      .min(1)
      .max(128)
      .optional()
      .describe('The name or UUID of the source cluster, if the source has backups of several.'),
    backup: backupIdSchema
      .max(32)
      .optional()
      .describe('The ID of a backup. If time is not set, no later writes are replayed.'),
    time: timeSchema
      .optional()
      .describe(
        'The point in time, with a zone, such as 2026-01-31T14:05:00Z. Default: the latest.',
      ),
  })
  .describe('What to restore in mode Restore. Ignored once the cluster is bootstrapped.');

export const bootstrapSchema = withRules(
  z
    .object({
      mode: z
        .enum(['Auto', 'New', 'Restore', 'RestoreOrNew'])
        .default('Auto')
        .describe(
          'Auto reuses the volumes left by an earlier cluster of the same name, and otherwise stops if spec.backup has ' +
            'its backups. RestoreOrNew restores those instead. New starts empty despite backups, and rejects the ' +
            'Cluster if such volumes exist. Restore is like New, but loads the data of a backup.',
        ),
      restore: restoreSchema.optional(),
    })
    .prefault({})
    .describe('How the cluster is bootstrapped.'),
  [
    {
      rule: "has(self.restore) == (has(self.mode) && self.mode == 'Restore')",
      message: 'restore must be set if, and only if, mode is Restore',
      holds: ({ mode, restore }) => (restore !== undefined) === (mode === 'Restore'),
    },
  ],
);
