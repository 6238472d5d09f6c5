/** The cluster config as files with a history, as the routes under `/admin/config/` return it. */
import { z } from 'zod';
import { configVersionSchema } from '../cluster-config.ts';

const configFileSchema = z.object({
  /** The file's path. A path that ends in `.yml` is a YAML section of the config, and any other is a text section. */
  path: z.string(),
  content: z.string(),
  /**
   * If the operator manages this file, where it takes the content from: `spec.config`, a ConfigMap or a Secret. It is
   * null if the file can be edited through the API.
   */
  managedBy: z.string().nullable(),
  /** True if the file's values come from a Secret and are masked. */
  isMasked: z.boolean(),
});
export type ConfigFile = z.infer<typeof configFileSchema>;

export const configFilesSchema = configVersionSchema.extend({ files: z.array(configFileSchema) });
export type ConfigFileSet = z.infer<typeof configFilesSchema>;

const fileDiffSchema = z.object({
  path: z.string(),
  change: z.enum(['added', 'changed', 'removed']),
  /** A unified diff. Values from Secrets are always masked. */
  diff: z.string(),
});
export type FileDiff = z.infer<typeof fileDiffSchema>;

export const configDiffSchema = z.object({
  from: z.int(),
  to: z.int(),
  changes: z.array(fileDiffSchema),
});
export type ConfigDiff = z.infer<typeof configDiffSchema>;

const configRevisionSchema = configVersionSchema.extend({
  author: z.string(),
  time: z.string(),
  message: z.string(),
  /** The paths that differ from the previous version, or null if that version is no longer kept. */
  files: z.array(z.string()).nullable(),
  /** Whether a rollback to this version would change a file. */
  canRollBack: z.boolean().optional(),
});
export type ConfigRevision = z.infer<typeof configRevisionSchema>;

/** The versions of the config, newest first. */
export const configHistorySchema = z.object({ versions: z.array(configRevisionSchema) });

/**
 * The result of a config change. `version` and `checksum` identify the config that is active afterwards. After a dry
 * run, they can be passed as `base` with the real change, which then fails if the config has changed in between.
 */
export const configOutcomeSchema = configVersionSchema.extend({
  /** Whether a new version was committed. It is false after a dry run, and if the change made no difference. */
  isApplied: z.boolean(),
  changes: z.array(fileDiffSchema),
  /** The instances that a dry run could not reach. */
  unchecked: z.array(z.string()),
});
export type ConfigOutcome = z.infer<typeof configOutcomeSchema>;
