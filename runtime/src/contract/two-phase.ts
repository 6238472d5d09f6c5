/**
 * The messages of the two-phase commit of a config change, between its coordinator (an instance or the operator) and
 * the participating instances.
 */
import { z } from 'zod';
import {
  clusterConfigSchema,
  configVersionSchema,
  hostPortSchema,
  sectionNameSchema,
  uuidSchema,
} from './cluster-config.ts';
import { jsonSchema } from './json.ts';
import { hasMoreLevels, SECTION_LEVELS_MAX, tooManyLevels } from './parsing/section-levels.ts';

/** The new content of a section. Its nesting depth is checked first, because `jsonSchema` recurses once per level. */
const wantedSectionSchema = z
  .unknown()
  .refine((value) => !hasMoreLevels(value, SECTION_LEVELS_MAX), tooManyLevels('the section'))
  .pipe(jsonSchema);

/** The sections that a change replaces, by name. A section set to `null` is removed. */
export const configPatchSchema = z.record(sectionNameSchema, wantedSectionSchema);
export type ConfigPatch = z.infer<typeof configPatchSchema>;

export const participantSchema = z.object({ uuid: uuidSchema, httpUri: hostPortSchema });
export type Participant = z.infer<typeof participantSchema>;

export const changeSchema = z.object({
  /**
   * A hash of what defines the change, such as the old and new config and the participants (see `computeChangeId`). A
   * coordinator that restarts computes the same ID again, and so can continue the change where it stopped. A retry
   * after an abort gets a new ID.
   */
  changeId: z.string().regex(/^[0-9a-f]{64}$/),
  clusterUuid: uuidSchema,
  base: configVersionSchema,
  /**
   * Where the decision to commit or abort is recorded: in the state provider (such as etcd) or, if the cluster has
   * none, on all of the participating instances.
   */
  authority: z.enum(['provider', 'participants']),
  /** Every instance that must prepare the change. The instances that stay in the cluster come first. */
  participants: z.array(participantSchema).min(1),
  author: z.string().max(200),
  message: z.string().max(1000),
  time: z.string(),
  /** Set by a participant in its stored copy, once it has promised not to ask the state provider about this change. */
  isDetached: z.literal(true).optional(),
});
export type Change = z.infer<typeof changeSchema>;

export const prepareRequestSchema = z.object({
  change: changeSchema,
  /** The version and checksum that the new config must have. Every participant computes its own and compares them. */
  result: configVersionSchema,
  patch: configPatchSchema,
  /**
   * The whole new config. It is sent only to instances that lack the config version on which the patch is based, such
   * as instances that are joining or have missed a change.
   */
  full: clusterConfigSchema.optional(),
});
export type PrepareRequest = z.infer<typeof prepareRequestSchema>;

export const refusalSchema = z.object({
  code: z.string(),
  message: z.string(),
  /** The path of the invalid field, such as `sections.metrics.export[0].path`. */
  field: z.string().optional(),
});
export type Refusal = z.infer<typeof refusalSchema>;

export const prepareAnswerSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('prepared') }),
  /**
   * The participant lacks the config version on which the patch is based. The coordinator must repeat the request with
   * the whole new config in `full`.
   */
  z.object({ kind: z.literal('base-differs'), has: configVersionSchema }),
  z.object({ kind: z.literal('refused'), refusal: refusalSchema }),
  z.object({ kind: z.literal('decided'), decision: z.enum(['commit', 'abort']) }),
]);
export type PrepareAnswer = z.infer<typeof prepareAnswerSchema>;

export const finishRequestSchema = z.object({
  changeId: z.string(),
  reason: z.string().max(1000).default(''),
  /**
   * Set when aborting a change that the participants decide among themselves, although the cluster has a state provider.
   * A recipient that has never seen the change records the abort itself, instead of asking its provider. One that has
   * prepared it for the provider to decide detaches it (see `config/core/two-phase/decisions.ts`).
   */
  withoutProvider: z.boolean().optional(),
});
export type FinishRequest = z.infer<typeof finishRequestSchema>;

export const stateRequestSchema = z.object({
  changeId: z.string(),
  reason: z.string().max(1000).default(''),
  /** The UUID of the intended recipient. A different instance at the same address rejects the request. */
  of: uuidSchema.optional(),
});

/**
 * The state of a config change on one instance. `prepared` means that the instance has accepted the change, and admits
 * no other until it learns whether to commit or abort. `unknown` means that the instance has never seen the change.
 */
export const changeStateSchema = z.object({
  changeId: z.string(),
  state: z.enum(['unknown', 'prepared', 'committed', 'aborted']),
  reason: z.string(),
  config: configVersionSchema,
  /** Set in the reply to a ping if the instance is still starting or has failed to, and so would refuse any change. */
  isUnready: z.literal(true).optional(),
  /** Set if the change is prepared here, and this instance will not ask the state provider about it any more. */
  isDetached: z.literal(true).optional(),
});
export type ChangeState = z.infer<typeof changeStateSchema>;
