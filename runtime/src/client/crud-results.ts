/** Parses the two values that a `crud.*` function returns: a result, and an error or a list of row errors. */
import { readMetadata } from '../crud/core/fields.ts';
import { unflatten } from '../crud/core/flatten.ts';
import { type Effect, isEffect } from '../foundation/effect.ts';
import { ClusterError, type ErrorCode, isErrorCode } from '../foundation/errors.ts';
import { effectOfRow, withSentEffect } from '../net/core/effects.ts';
import type { Tuple, Value } from '../net/core/values/values.ts';
import { BatchError } from '../roles/api/batch-error.ts';
import type { CrudManyResult } from '../roles/api/crud.ts';
import { withOrder } from '../roles/core/row-order.ts';
import type { Page } from './pages.ts';

/** A row of a batch that was not written, and why. */
interface RowError {
  /** The row as the caller passed it. */
  readonly row: unknown;
  /**
   * `failed` means that this row caused an error. Because of an error in another row, this row may instead have been
   * skipped (`left-out`) or rolled back (`taken-back`).
   */
  readonly kind: 'failed' | 'left-out' | 'taken-back';
  readonly code: ErrorCode;
  readonly message: string;
  readonly effect: Effect;
}

interface ErrorMap {
  readonly code?: Value;
  readonly err?: string;
  readonly effect?: Value;
  readonly field?: Value;
  /** Present only in the error of a single row. */
  readonly operation_data?: Value;
  /** The index of that row in the request. */
  readonly at?: number;
  readonly kind?: RowError['kind'];
}

/** Converts the returned rows to objects. A nil result gives an empty list. */
export function rowsIn([result = null]: readonly Value[]): readonly object[] {
  if (result === null) return [];
  const { metadata, rows = [] } = result as unknown as {
    readonly metadata: readonly { readonly name: string }[];
    readonly rows?: readonly Tuple[];
  };
  const format = readMetadata(metadata);
  return rows.map((row) => unflatten(format, row));
}

/** Parses the result of a select, which names its order if the call had the `index` option. */
export function pageIn(returned: readonly Value[]): Page {
  const { index, sort_fields: sortFields } = returned[0] as {
    readonly index?: string;
    readonly sort_fields?: readonly string[];
  };
  return { rows: withOrder(rowsIn(returned), { index, sortFields }), index };
}

/** Returns the error if the call failed as a whole, rather than for single rows. */
export function crudErrorIn(returned: readonly Value[]): ClusterError | undefined {
  const [error] = errorsIn(returned);
  if (error === undefined || error.operation_data !== undefined) return undefined;
  const { field } = error;
  const decoded = new ClusterError(codeOf(error), {
    message: error.err ?? '',
    ...(typeof field === 'string' ? { field } : {}),
  });
  return withSentEffect(decoded, error.effect);
}

/** Returns the result of a batch, or throws a `BatchError` if some of the `given` rows were not written. */
export function batchIn<Row>(
  returned: readonly Value[],
  space: string,
  given: readonly unknown[],
): CrudManyResult<Row> {
  const result = { rows: rowsIn(returned) as readonly Row[], errors: rowErrorsIn(returned, given) };
  // The first value is nil if no row was written.
  if (result.errors.length > 0) throw new BatchError(space, result, (returned[0] ?? null) !== null);
  return result;
}

function rowErrorsIn(returned: readonly Value[], given: readonly unknown[]): readonly RowError[] {
  return errorsIn(returned).map((error) => ({
    row: given[error.at ?? 0],
    kind: error.kind ?? 'failed',
    code: codeOf(error),
    message: error.err ?? '',
    effect: isEffect(error.effect)
      ? error.effect
      : effectOfRow({ kind: error.kind, code: codeOf(error) }),
  }));
}

function errorsIn([, told = null]: readonly Value[]): readonly ErrorMap[] {
  if (told === null) return [];
  return (Array.isArray(told) ? told : [told]) as readonly ErrorMap[];
}

function codeOf({ code }: ErrorMap): ErrorCode {
  return typeof code === 'string' && isErrorCode(code) ? code : 'INTERNAL';
}
