/**
 * `@tonearm/runtime/internal`: code that the runtime shares with the operator and the CLI of the same version. It is not
 * for applications, and any release may change or remove its names.
 *
 * The operator's core imports this entry point, so it exports only code without I/O.
 */
export { looksLikeKey, parseKeyFile } from '../backup/core/key-file.ts';
export { describeUnsealedTakeover } from '../backup/core/takeover-message.ts';
export { findOtherOwner } from '../config/core/topology/volume-owner.ts';
export type { AsideFolder } from '../contract/admin/aside.ts';
export type { ClusterFunctions, JobRuns } from '../contract/admin/function-stats.ts';
export type { IntentList } from '../contract/admin/intents.ts';
export {
  changesNothing,
  type ExportedKey,
  exportedKeySchema,
  type KeyCopy,
  type KeyErasure,
  type KeyRestore,
  keyErasureSchema,
  type SavedKey,
  savedKeySchema,
} from '../contract/admin/keys.ts';
export type {
  ListedConflict,
  MergeSide,
  MergeStatus,
  ResolvedConflicts,
} from '../contract/admin/merge.ts';
export { withPluginCommands } from '../contract/admin/printed-commands.ts';
export type { BusiestKeys, FunctionList, LargestKeys } from '../contract/admin/support.ts';
export type { Verification } from '../contract/admin/verify.ts';
export { alarmDelayMs } from '../contract/alarm-delay.ts';
export { COPIES_TO_RECEIVE, REPLICAS_LABEL } from '../contract/capacity/bucket-intake.ts';
export { MEMORY_SHARE_MAX, usedShareOf } from '../contract/capacity/memory-use.ts';
export { describeSkew, NONCE_HEADER } from '../contract/clock-skew.ts';
export { hasCode, hasTopic, type IssueTopic, raise } from '../contract/issues/issue-codes.ts';
export type { BUILT_IN_HEADER } from '../contract/operations/built-in-header.ts';
export { providerTroubleIn } from '../contract/provider-trouble.ts';
export { type KeyUses, keyIdIn } from '../contract/recovery/backup-keys.ts';
export { describeWork, stepOf } from '../contract/recovery/long-work.ts';
export { hasNeverSynced } from '../contract/recovery/never-synced.ts';
export { adviseOnAside, REPAIR_SECTION } from '../contract/recovery/self-repair.ts';
export { followRecurrence, INHERITED_FLAPPING, type Recurrence } from '../contract/recurrence.ts';
export { findStraySpace, passwordInText } from '../contract/security/password-text.ts';
export {
  KUBERNETES_USER_HEADER,
  SSO_BEARER_PREFIX,
  SSO_GROUPS_MAX,
  SSO_TICKET_SECONDS_MAX,
  type SsoSession,
  type SsoSettings,
  type SsoStatus,
  type StoredSso,
  ssoCredentialsSchema,
  ssoSettingsSchema,
  storedSsoSchema,
} from '../contract/security/sso.ts';
export { readMetadata } from '../crud/core/fields.ts';
export { eventKinds } from '../events/core/event-kinds.ts';
export {
  CHECK_FILES,
  CHECK_FOLDER_VARIABLE,
  type CheckReport,
  type CheckVerdict,
  checkReportSchema,
  isWorse,
} from '../evolution/core/check-report.ts';
export { backoffMs } from '../foundation/backoff.ts';
export { hideKeysInJson } from '../foundation/hide-keys.ts';
export { findRepeatedOption } from '../foundation/repeated-options.ts';
export { suggest } from '../foundation/suggest.ts';
export { timerMs } from '../foundation/timer-delay.ts';
export { toRfc3339, ZONE_PATTERN, zonedTimeProblem } from '../foundation/timestamps.ts';
export { OPTION_NAMES, optionMeantBy } from '../instance/options/core/misspelt-option.ts';
export { awaitsResume } from '../jobs/core/paused.ts';
export { hasPaths, keysOf } from '../storage/core/spaces/index-paths.ts';
export { filledLength, withMissingValues } from '../storage/core/spaces/missing-values.ts';
