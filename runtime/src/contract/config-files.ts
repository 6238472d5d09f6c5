/** The cluster config as files with a history, as the routes under `/admin/config/` return it. */
import { z } from 'zod';
import { configVersionSchema } from './cluster-config.ts';

const configFileSchema = z.object({
  /** `name.yml` is a YAML section; any other path is a text section. */
  path: z.string(),
  content: z.string(),
  /** Where the operator takes it from; null if it can be edited through the API. */
  managedBy: z.string().nullable(),
  /** Its values come from a Secret and are replaced by a mask. */
  isMasked: z.boolean(),
});
export type ConfigFile = z.infer<typeof configFileSchema>;

export const configFilesSchema = configVersionSchema.extend({ files: z.array(configFileSchema) });
export type ConfigFileSet = z.infer<typeof configFilesSchema>;

const fileDiffSchema = z.object({
  path: z.string(),
  change: z.enum(['added', 'changed', 'removed']),
  /** Unified diff. Values from Secrets are always masked. */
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
  /** Paths that differ from the version before; null if that one is no longer kept. */
  files: z.array(z.string()).nullable(),
});
export type ConfigRevision = z.infer<typeof configRevisionSchema>;

/** Newest first. */
export const configHistorySchema = z.object({ versions: z.array(configRevisionSchema) });

/** `version` and `checksum` are those of the active config: after a dry run, the base to apply on. */
export const configOutcomeSchema = configVersionSchema.extend({
  /** False after a dry run, and when nothing differs. */
  isApplied: z.boolean(),
  changes: z.array(fileDiffSchema),
  /** Instances that a dry run could not ask. */
  unchecked: z.array(z.string()),
});
export type ConfigOutcome = z.infer<typeof configOutcomeSchema>;
