/** Converts the plan of a select or count to a request for storages. */

import { ClusterError } from '../../foundation/errors.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import { isMultikey } from '../../storage/core/spaces/index-paths.ts';
import type { CrudOptions } from '../core/call-options.ts';
import { type CommonSpace, hashesOf } from '../core/common-space.ts';
import { writeFilter } from '../core/filters/filter-messages.ts';
import type { SelectPlan } from '../core/select/plan-select.ts';
import type { CountRequest } from '../core/storage-messages.ts';

/**
 * The most rows that a select or count may scan on one replica set. A longer scan is usually a mistake, such as an
 * unindexed condition on a space that has grown. The limit does not apply with an indexed equality or `fullscan`.
 * A count of an index range scans no rows (see `plan-count.ts`).
 */
export const SCANNED_ROWS_MAX = 100_000;

const YIELD_EVERY_DEFAULT = 1000;

export function scanRequest(
  space: CommonSpace,
  plan: SelectPlan,
  { fullscan = false, yieldEvery = YIELD_EVERY_DEFAULT }: CrudOptions,
): CountRequest {
  const { index, iterator, key, filters, isNarrow } = plan;
  return {
    space: space.definition.name,
    ...hashesOf(space, index.name),
    index: index.name,
    iterator: iterator as CountRequest['iterator'],
    key: encode(key),
    yieldEvery,
    filters: filters.map(writeFilter),
    ...(plan.isReversed && isMultikey(index) ? { isReversed: true } : {}),
    seenMax: fullscan || isNarrow ? null : SCANNED_ROWS_MAX + 1,
  };
}

export function refuseLongScan(space: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', {
    field: 'fullscan',
    message:
      `More than ${SCANNED_ROWS_MAX} rows of "${space}" on one replica set would have to be scanned: ` +
      'set "fullscan" if that is intended, add an equality on an index, or, for a select, lower "first".',
  });
}

export function refuseLongCount(space: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', {
    field: 'timeout',
    message:
      `The rows of "${space}" could not be counted before the timeout: ` +
      'raise "timeout" (and "request_timeout" if that is shorter), or use a condition that matches fewer rows.',
  });
}
