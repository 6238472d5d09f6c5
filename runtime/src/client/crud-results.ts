/** What functions `crud.*` return: a result and an error, or errors of single rows. */
import { unflatten } from '../crud/core/flatten.ts';
import { ClusterError, type ErrorCode, isErrorCode } from '../foundation/errors.ts';
import type { Tuple, Value } from '../net/core/values/values.ts';
import type { Page } from './pages.ts';

/** A row that was not written. */
export interface RowError {
  /** As it was given. */
  readonly row: unknown;
  /** `left-out` and `taken-back`: because of another row, as the options say. */
  readonly kind: 'failed' | 'left-out' | 'taken-back';
  readonly code: ErrorCode;
  readonly message: string;
}

interface ErrorMap {
  readonly code?: Value;
  readonly err?: string;
  readonly field?: Value;
  /** Only of errors of single rows. */
  readonly operation_data?: Value;
  /** The place of that row in the request. */
  readonly at?: number;
  readonly kind?: RowError['kind'];
}

/** Rows as objects by the names of their fields; none where nothing is given back. */
export function rowsIn([result = null]: readonly Value[]): readonly object[] {
  if (result === null) return [];
  const { metadata, rows = [] } = result as unknown as {
    readonly metadata: readonly { readonly name: string }[];
    readonly rows?: readonly Tuple[];
  };
  return rows.map((row) => unflatten(metadata, row));
}

/** Of a select with the option `index`. */
export function pageIn(returned: readonly Value[]): Page {
  const { index } = returned[0] as Partial<Page>;
  return { rows: rowsIn(returned), index };
}

/** Of the call as a whole: nothing came of it. */
export function crudErrorIn(returned: readonly Value[]): ClusterError | undefined {
  const [error] = errorsIn(returned);
  if (error === undefined || error.operation_data !== undefined) return undefined;
  const { field } = error;
  return new ClusterError(codeOf(error), {
    message: error.err ?? '',
    ...(typeof field === 'string' ? { field } : {}),
  });
}

export function rowErrorsIn(
  returned: readonly Value[],
  given: readonly unknown[],
): readonly RowError[] {
  return errorsIn(returned).map((error) => ({
    row: given[error.at ?? 0],
    kind: error.kind ?? 'failed',
    code: codeOf(error),
    message: error.err ?? '',
  }));
}

function errorsIn([, told = null]: readonly Value[]): readonly ErrorMap[] {
  if (told === null) return [];
  return (Array.isArray(told) ? told : [told]) as readonly ErrorMap[];
}

function codeOf({ code }: ErrorMap): ErrorCode {
  return typeof code === 'string' && isErrorCode(code) ? code : 'INTERNAL';
}
