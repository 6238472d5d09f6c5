export { ClusterError, type ErrorCode } from '../core/errors.ts';
export { DateTime } from '../core/schema/datetime.ts';
export { Decimal, decimal } from '../core/schema/decimal.ts';
export { type DefinedSpace, defineSpace } from '../role/define-space.ts';
export type { ConditionOf, KeyOf, NewRowOf, OperationOf, RowOf } from '../role/row-types.ts';
export type { CallOptions } from './calls.ts';
export type { Client, ClientSpace, FunctionOptions } from './client.ts';
export { type ConnectOptions, connect } from './connect.ts';
