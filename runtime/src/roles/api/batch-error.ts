/** The error of `insertMany`, `replaceMany` and `upsertMany`, for roles and clients alike. */

import { effectOfAttempts } from '../../foundation/effect.ts';
import { ClusterError, type ErrorCode, isErrorCode } from '../../foundation/errors.ts';
import type { CrudManyResult, CrudRow } from './crud.ts';

type RowErrors = CrudManyResult<unknown>['errors'];

/**
 * Some rows of a batch were not written. The code is `PARTLY_DONE` if others were, `OUTCOME_UNKNOWN` if some may have
 * been, and otherwise that of the first row that failed.
 */
export class BatchError extends ClusterError {
  /** The rows that were written. It is empty for `upsertMany`, which returns no rows. */
  declare readonly rows: readonly CrudRow[];
  /** The rows that have failed, each with the reason. One whose `effect` is `unknown` may have been written. */
  declare readonly errors: RowErrors;

  /** `isPartlyDone` says that other rows of the batch were written. */
  constructor(space: string, { rows, errors }: CrudManyResult<unknown>, isPartlyDone: boolean) {
    const first = errors.find(({ kind }) => kind === 'failed') ?? errors[0];
    const unknown = errors.filter(({ effect }) => effect === 'unknown').length;
    const doubt = unknown === 0 ? '' : `, of which ${unknown} may have been written too`;
    const failed = isPartlyDone
      ? `The batch for space "${space}" was written except for ${errors.length} of its rows${doubt}`
      : `No row of the batch for space "${space}" is known to be written`;
    super(isPartlyDone ? 'PARTLY_DONE' : codeOf(errors, first?.code), {
      message: `${failed}. The error's "errors" has the reason for each row. The first is: ${first?.message ?? ''}`,
      effect: isPartlyDone
        ? 'partial'
        : errors.map(({ effect }) => effect).reduce(effectOfAttempts, 'none'),
    });
    // The rows are not enumerable, so that logging the error does not log them.
    Object.defineProperties(this, { rows: { value: rows }, errors: { value: errors } });
  }
}

function codeOf(errors: RowErrors, first = ''): ErrorCode {
  if (errors.some(({ code }) => code === 'OUTCOME_UNKNOWN')) return 'OUTCOME_UNKNOWN';
  return isErrorCode(first) ? first : 'INTERNAL';
}
