/** Operations on the cluster config: its sections, its files and history, and the two-phase commit that changes it. */

import { z } from 'zod';
import {
  configDiffSchema,
  configFilesSchema,
  configHistorySchema,
  configOutcomeSchema,
} from '../admin/config-files.ts';
import { withLeftOut } from '../admin/left-out.ts';
import { clusterConfigSchema, configVersionSchema } from '../cluster-config.ts';
import { jsonSchema } from '../json.ts';
import {
  changeStateSchema,
  configPatchSchema,
  finishRequestSchema,
  prepareAnswerSchema,
  prepareRequestSchema,
} from '../two-phase.ts';
import { type Declarations, LARGE_BODY_BYTES, nothing, YAML } from './declaration.ts';
import { queryFlag } from './fields.ts';

const secrets = z.literal('shown').optional();
const SECRETS = '`shown` returns secrets unmasked, to admins.';
const version = z
  .string()
  .regex(/^\d{1,15}$/, 'must be a version number')
  .transform(Number)
  .optional();
const changeSchema = z.strictObject({
  message: z.string().optional(),
  base: configVersionSchema.optional(),
  dryRun: z.boolean().optional(),
});

export const configOperations = {
  getClusterConfig: {
    summary: 'Get the whole config',
    route: 'GET /admin/cluster-config',
    right: 'read',
    grants: 'ignored',
    input: z.object({ secrets: secrets.catch(undefined).describe(SECRETS) }),
    output: clusterConfigSchema,
  },
  downloadConfig: {
    summary: "Download the application's sections",
    route: 'GET /admin/config',
    right: 'read',
    grants: 'ignored',
    output: YAML,
    filename: 'config.yml',
  },
  replaceConfig: {
    summary: "Replace all of the application's sections",
    route: 'PUT /admin/config',
    isAtomic: true,
    right: 'write',
    grants: 'denied',
    input: YAML,
    bodyBytesMax: LARGE_BODY_BYTES,
    output: withLeftOut(z.object({ removed: z.array(z.string()) })),
    audit: [],
  },
  patchConfig: {
    summary: 'Replace or remove some sections',
    route: 'PATCH /admin/config',
    isAtomic: true,
    right: 'write',
    grants: 'denied',
    input: z.strictObject({
      sections: configPatchSchema,
      message: z.string().max(1000).default(''),
      /** The version and checksum of the config that the new sections are based on. */
      base: configVersionSchema.optional(),
    }),
    validatesItself: true,
    bodyBytesMax: LARGE_BODY_BYTES,
    output: withLeftOut(configVersionSchema),
    audit: [],
  },
  getConfigFiles: {
    summary: 'Get the config as files',
    route: 'GET /admin/config/files',
    right: 'read',
    grants: 'ignored',
    input: z.object({
      version: version.describe('Default: the active one.'),
      secrets: secrets.describe(SECRETS),
    }),
    output: configFilesSchema,
  },
  applyConfigFiles: {
    summary: 'Write or remove config files',
    route: 'POST /admin/config/files',
    isAtomic: true,
    right: 'write',
    grants: 'denied',
    input: changeSchema.extend({
      files: z.array(z.strictObject({ path: z.string(), content: z.string().nullable() })),
      prune: z.boolean().optional(),
      document: z
        .string()
        .optional()
        .describe('A YAML map that first replaces all sections, as `PUT /admin/config` does.'),
    }),
    bodyBytesMax: LARGE_BODY_BYTES,
    output: withLeftOut(configOutcomeSchema),
    audit: [],
  },
  getConfigHistory: {
    summary: 'List config versions',
    route: 'GET /admin/config/history',
    right: 'read',
    grants: 'ignored',
    input: z.object({ extended: queryFlag.describe('`true` adds `canRollBack`.') }),
    output: configHistorySchema,
  },
  diffConfig: {
    summary: 'Compare two config versions',
    route: 'GET /admin/config/diff',
    right: 'read',
    grants: 'ignored',
    input: z.object({
      from: version.describe('Default: the version before `to`.'),
      to: version.describe('Default: the active version.'),
    }),
    output: configDiffSchema,
  },
  rollBackConfig: {
    summary: 'Restore the files of an earlier version',
    route: 'POST /admin/config/rollback',
    isAtomic: true,
    right: 'write',
    grants: 'denied',
    input: changeSchema.extend({ version: z.int().min(1) }),
    output: withLeftOut(configOutcomeSchema),
    audit: ['version'],
  },
  reapplyConfig: {
    summary: 'Make instances apply the config again',
    route: 'POST /admin/config/reapply',
    right: 'write',
    grants: 'denied',
    input: z.strictObject({ instances: z.array(z.string()).optional() }).prefault({}),
    output: z.object({ reapplied: z.array(z.string()) }),
    audit: ['instances'],
  },
  getConfigSchemas: {
    summary: "Get the JSON Schema of each role's section",
    route: 'GET /admin/config/schemas',
    right: 'read',
    grants: 'ignored',
    output: z.object({
      schemas: z.array(z.object({ role: z.string(), section: z.string(), schema: jsonSchema })),
    }),
  },

  // The steps of a two-phase commit are not audited, because the whole change appears as one `config.changed` event.
  prepareChange: {
    summary: 'Prepare a config change',
    route: 'POST /admin/twophase/prepare',
    right: 'cluster',
    grants: 'denied',
    input: prepareRequestSchema,
    carriesStoredConfig: true,
    bodyBytesMax: LARGE_BODY_BYTES,
    output: prepareAnswerSchema,
    audit: false,
  },
  commitChange: {
    summary: 'Commit a prepared change',
    route: 'POST /admin/twophase/commit',
    right: 'cluster',
    grants: 'denied',
    input: finishRequestSchema,
    output: changeStateSchema,
    audit: false,
  },
  abortChange: {
    summary: 'Abort a prepared change',
    route: 'POST /admin/twophase/abort',
    right: 'cluster',
    grants: 'denied',
    input: finishRequestSchema,
    output: changeStateSchema,
    audit: false,
  },
  getChange: {
    summary: 'Get the state of a change',
    route: 'GET /admin/twophase/:changeId',
    right: 'read',
    grants: 'checked',
    output: changeStateSchema,
  },
  notifyExpelled: {
    summary: 'Tell this instance that it was expelled',
    route: 'POST /admin/expelled',
    right: 'cluster',
    grants: 'denied',
    input: z.strictObject({ config: clusterConfigSchema }),
    carriesStoredConfig: true,
    bodyBytesMax: LARGE_BODY_BYTES,
    output: nothing,
    status: 202,
    audit: [],
  },
} as const satisfies Declarations;
