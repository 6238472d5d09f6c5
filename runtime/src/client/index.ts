export { AppError } from '../foundation/app-error.ts';
export type { Effect } from '../foundation/effect.ts';
export { ClusterError, type ErrorCode } from '../foundation/errors.ts';
export { DateTime } from '../net/core/values/datetime.ts';
export { Decimal, decimal, type Rounding } from '../net/core/values/decimal.ts';
export { BatchError } from '../roles/api/batch-error.ts';
export { type ChangeEvent, isChangeOf } from '../roles/api/define-stream.ts';
export type {
  MutationCallOptions,
  QueryCallOptions,
  WatchOptions,
} from '../roles/api/function-client.ts';
export type { Page } from '../roles/api/pages.ts';
export { type DefinedSpace, defineSpace } from '../roles/api/spaces/define-space.ts';
export type {
  ConditionOf,
  KeyOf,
  NewRowOf,
  OperationOf,
  RowOf,
} from '../roles/api/spaces/row-types.ts';
export type { CallOptions } from './calls.ts';
export type { Client, ClientRole, ClientSpace, FunctionOptions } from './client.ts';
export type { ClientJob } from './client-jobs.ts';
export { type ClientTls, type ConnectOptions, connect } from './connect.ts';
export type { JobHandler, WorkOptions } from './job-worker.ts';
export type {
  ClientStream,
  ConsumeOptions,
  StreamBatch,
  StreamReadOptions,
} from './remote-stream.ts';
