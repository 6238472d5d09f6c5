export { hasRight, type Identity, type Right } from '../../auth/core/identity.ts';
export { type NeededGrants, requireGrants } from '../../auth/core/needed-grants.ts';
export { callerOf, needs } from '../../auth/route-rights.ts';
export type { MergeConflict, MergeResolution } from '../../contract/admin/merge.ts';
export { AppError, type AppErrorOptions } from '../../foundation/app-error.ts';
export type { Effect } from '../../foundation/effect.ts';
export { ClusterError, type ErrorCode } from '../../foundation/errors.ts';
export type { Budget } from '../../foundation/guards/budget.ts';
export { DateTime } from '../../net/core/values/datetime.ts';
export { Decimal, decimal, type Rounding } from '../../net/core/values/decimal.ts';
export type { AdminClient } from './admin-client.ts';
export {
  type AdminArgument,
  type AdminCall,
  type AdminFunction,
  defineAdminFunction,
} from './admin-function.ts';
export { BatchError } from './batch-error.ts';
export type {
  Crud,
  CrudCondition,
  CrudManyResult,
  CrudPlan,
  CrudSelectOptions,
} from './crud.ts';
export { type BrowserApi, defineBrowserApi, type EndUser } from './define-browser-api.ts';
export {
  type DefinedFunction,
  type FunctionContext,
  mutation,
  query,
  queryAll,
  reference,
  type ShardingKey,
} from './define-function.ts';
export { externalJob, type JobAttempt, type JobInfo, job, mutationJob } from './define-job.ts';
export {
  type ChangeRow,
  type ChangeRowsOptions,
  defineMigration,
  type Migration,
  type MigrationContext,
  type RemakeRow,
} from './define-migration.ts';
export {
  type AnyRole,
  defineRole,
  type Role,
  type RoleDefinition,
  type RoleFunction,
  type RoleIssue,
  type RoleOptions,
} from './define-role.ts';
export { type AnyStream, type ChangeEvent, isChangeOf, stream } from './define-stream.ts';
export type { AnyJob, DefinedJob, EnqueueOptions, ExternalJob, Jobs } from './defined-job.ts';
export type { Guard } from './exposures.ts';
export type {
  FunctionClient,
  MutationCallOptions,
  QueryCallOptions,
  RoleWithFunctions,
  WatchOptions,
} from './function-client.ts';
export type { Metrics } from './metrics.ts';
export type { Page, PageOptions } from './pages.ts';
export type {
  AtomicRows,
  RoleContext,
  RpcCallOptions,
  Schema,
  SelectRowsOptions,
  Space,
  SpaceDefinition,
  SpaceDescription,
  SpaceRow,
  WriteRowOptions,
} from './role-context.ts';
export type { GraphqlField, GraphqlResolver, RoleGraphql } from './role-graphql.ts';
export type { RoleRoutes, ZodTypeProvider } from './role-http.ts';
export type { RoleTask, TaskRun } from './role-task.ts';
export {
  type DeclaredSpace,
  type DeclaredTotal,
  type DefinedSpace,
  defineSpace,
  type FieldDeclaration,
  type IndexDeclaration,
  type InferredSpace,
  type InferredTotal,
} from './spaces/define-space.ts';
export { keyOfRow } from './spaces/key-of-row.ts';
export type {
  ConditionOf,
  IndexKeyOf,
  IndexNameOf,
  KeyOf,
  NewRowOf,
  OperationOf,
  RowOf,
  ShardingKeyOf,
} from './spaces/row-types.ts';
export type { FormatOf, IndexListOf } from './spaces/space-declaration.ts';
export type { TypedSpace, TypedSpaceOptions, TypedTotal } from './spaces/typed-space.ts';
export {
  bigIntegerSchema,
  binarySchema,
  dateTimeSchema,
  decimalSchema,
  uuidSchema,
} from './spaces/value-schemas.ts';
export type { ReadTransaction, SpaceReader, SpaceWriter, Transaction } from './transaction.ts';
export type { RoleClient, RoleConfig, RoleTypes, Services } from './typed-role.ts';
export type {
  BucketKey,
  BucketKeyPart,
  CallMode,
  CallOptions,
  MapWriteOptions,
  RouterAlert,
  RouterInfo,
  Vshard,
} from './vshard.ts';
