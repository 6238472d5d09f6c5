/** The schemas and types that instances share with the operator and the CLI. */
export type { Activity, ActivityPoint } from '../contract/admin/activity.ts';
export { type AdminFunctionInfo, adminCallLineSchema } from '../contract/admin/admin-functions.ts';
export {
  type ConfigDiff,
  type ConfigFile,
  type ConfigFileSet,
  type ConfigOutcome,
  type ConfigRevision,
  configHistorySchema,
  type FileDiff,
} from '../contract/admin/config-files.ts';
export type { ConsoleResult } from '../contract/admin/console.ts';
export { type ErrorBody, errorBodySchema } from '../contract/admin/error-body.ts';
export {
  type ClusterEvent,
  clusterEventSchema,
  type EventPage,
  eventPageSchema,
  type ListedEvent,
  listedEventSchema,
} from '../contract/admin/events.ts';
export {
  type FailoverOverview,
  failoverOverviewSchema,
  type LedReplicaSet,
} from '../contract/admin/failover-overview.ts';
export {
  type ChangedJobs,
  type JobPage,
  type JobState,
  type JobsOverview,
  jobPageSchema,
  jobStates,
  jobsOverviewSchema,
  type MissingSets,
  PAUSED_SECTION,
  type PausedBy,
  pausedSectionSchema,
  type StreamsOverview,
  streamsOverviewSchema,
} from '../contract/admin/jobs.ts';
export {
  type MigratedReplicaSet,
  type MigrationState,
  type MigrationsOverview,
  type MigrationView,
  migrationsOverviewSchema,
} from '../contract/admin/migrations.ts';
export type { OperatorStatus } from '../contract/admin/operator-status.ts';
export {
  type BalancedGroup,
  type BucketMap,
  bucketMapSchema,
  type RebalancePreview,
  type RebalancerOverview,
  rebalancePreviewSchema,
  rebalancerOverviewSchema,
} from '../contract/admin/rebalancer-overview.ts';
export type { BucketCopyRequest } from '../contract/admin/repair.ts';
export type { RowsPage, SpaceOverview, SpacesOverview } from '../contract/admin/spaces.ts';
export type { BuiltInPage, WebUiSettings } from '../contract/admin/web-ui.ts';
export { type Capability, capabilities, isTooOld, OLDEST_LEVEL } from '../contract/capabilities.ts';
export { MEMORY_LIMIT_MIN_BYTES, rowMemoryFor } from '../contract/capacity/memory-limit.ts';
export {
  type ClusterConfig,
  clusterConfigSchema,
  type FailoverConfig,
  HOST_PORT,
  ORIGINS_SECTION,
  READ_ONLY_SECTION,
  RESTORED_SETS_SECTION,
  type ReplicaSetConfig,
  type Sections,
  type Server,
  SITE_SECTION,
  SOURCES_SECTION,
  STANDBY_SECTION,
  type StateProviderConfig,
  sectionNameSchema,
  type Topology,
  topologySchema,
  type VshardGroup,
  type VshardGroups,
  vshardGroupsSchema,
} from '../contract/cluster-config.ts';
export {
  type InstanceStateName,
  type InstanceStatus,
  type Issue,
  instanceStatusSchema,
  type Position,
  type ReplicaSetView,
  type StandbyView,
  statusFor,
} from '../contract/instance-status.ts';
export type { Json } from '../contract/json.ts';
export { type AdminRequest, requestOf } from '../contract/operations/declared-request.ts';
export { promotionsSchema } from '../contract/operations/failover.ts';
export { instanceOperations } from '../contract/operations/instance.ts';
export { adminRequest } from '../contract/operations/request.ts';
export { ssoOperations } from '../contract/operations/sso.ts';
export {
  adminOperations,
  type OperationArguments,
  type OperationName,
  type OperationOutput,
} from '../contract/operations/table.ts';
export {
  decodeStream,
  decodeText,
  EncodingError,
  markedEncoding,
} from '../contract/parsing/text.ts';
export { loadYaml, loadYamlDocuments, YamlError } from '../contract/parsing/yaml.ts';
export {
  ARCHIVE_FAILING,
  BACKUP_CREDENTIALS_SECTION,
  BACKUP_SECTION,
  BACKUP_VOLUME_VARIABLES,
  type BackupCredentials,
  type BackupDestination,
  type BackupJob,
  type BackupLocation,
  type BackupOverview,
  type BackupRetention,
  backupIdOf,
  backupIdSchema,
  backupJobSchema,
  backupOverviewSchema,
  backupSettingsSchema,
  certificatesIn,
  type DestinationSurvey,
  type DestinationSurveyRequest,
  destinationSchema,
  type ListedBackup,
  PROXY_URL,
  RESTORED_SECTION,
  type RestoredSet,
  type RestorePlan,
  type RestorePlanRequest,
  type RestoreProgress,
  type RestoreRequest,
  type RestoreTarget,
  restoredSetName,
  restorePlanSchema,
  restoreProgressSchema,
  restoreTargetSchema,
  type S3Destination,
} from '../contract/recovery/backup.ts';
export { isReadOnly, type Seal, sealNameSchema, sealOf } from '../contract/recovery/read-only.ts';
export {
  describeLostBuckets,
  type SetRestore,
  type SetRestoreRequest,
  setRestoreRecordsOf,
  setRestoreSchema,
} from '../contract/recovery/replica-set-restore.ts';
export {
  isFrozen,
  type StandbySection,
  SUPERSEDED_TOPIC,
  siteOf,
  standbyOf,
  standbyOfSuccessor,
  standbySectionSchema,
} from '../contract/recovery/site.ts';
export { namesOfRole, resolveRole } from '../contract/role-aliases.ts';
export {
  BUILT_IN_DATABASE_USERS,
  DATABASE_USER_NAME,
  type DatabaseUser,
  FUNCTION_GRANT,
  GRANTS_MAX,
  type GrantLists,
  PASSWORD_GRACE_SECONDS_MAX,
  PASSWORD_LENGTH_MAX,
  SPACE_GRANT,
} from '../contract/security/database-users.ts';
export { dialsTls, type TlsMode, tlsModes, tlsPolicySchema } from '../contract/security/tls.ts';
export { TLS_FILES, TLS_POLICY_FILE, type TlsBundle } from '../contract/security/tls-files.ts';
export {
  type CreatedToken,
  type Token,
  type User,
  type UserRole,
  userRoles,
} from '../contract/security/users.ts';
export type { BucketStatus, PlannedMove, RebalancerView } from '../contract/sharding.ts';
export type {
  ChangeState,
  ConfigPatch,
  FinishRequest,
  PrepareAnswer,
  PrepareRequest,
} from '../contract/two-phase.ts';
export { BALANCES } from '../contract/vshard-options.ts';
