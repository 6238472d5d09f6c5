/** Selects the rows that match conditions, either all at once or as an iterator. */

import { ClusterError } from '../../foundation/errors.ts';
import type { Condition } from '../../storage/core/conditions.ts';
import { type CrudOptions, TIMEOUT_MS_DEFAULT } from '../core/call-options.ts';
import { explainPlan, type PlanExplanation } from '../core/select/explain-plan.ts';
import { joinRows, type RowSlice } from '../core/select/merge-rows.ts';
import { planSelect } from '../core/select/plan-select.ts';
import { type CrudRows, rowsOf } from './crud-rows.ts';
import type { CrudStats } from './crud-stats.ts';
import { SelectCursor } from './select-cursor.ts';
import type { SelectShortcut } from './select-shortcut.ts';
import type { SpaceCache } from './space-cache.ts';
import { type SpaceRequests } from './space-requests.ts';
import { DEFAULT_GROUP, type StorageCalls } from './storage-calls.ts';

/** The size limit of one result. Larger results must be read in pages or with `pairs`. */
const RESULT_BYTES_MAX = 128 * 1024 * 1024;

export interface SelectOperationsOptions {
  readonly requests: SpaceRequests;
  readonly spaces: SpaceCache;
  readonly calls: StorageCalls;
  readonly stats: CrudStats;
  readonly shortcut?: SelectShortcut | undefined;
}

export class SelectOperations {
  readonly #options: SelectOperationsOptions;

  constructor(options: SelectOperationsOptions) {
    this.#options = options;
  }

  async select(
    name: string,
    conditions: readonly Condition[],
    options: CrudOptions,
  ): Promise<CrudRows> {
    const cursor = this.#open(name, conditions, options);
    await cursor.fetch();
    const { isReversed } = cursor.plan;
    const parts: RowSlice[] = [];
    let byteLength = 0;
    for (;;) {
      // The rows of each fetch are concatenated into one buffer, because keeping a `RowSlice` object per row would take
      // many times the memory of a small row.
      const rows: RowSlice[] = [];
      for (let row = cursor.next(); row !== undefined; row = cursor.next()) rows.push(row);
      const bytes = joinRows(isReversed ? rows.toReversed() : rows);
      byteLength += bytes.length;
      if (byteLength > RESULT_BYTES_MAX) throw refuseSize(name);
      parts.push({ bytes, start: 0, end: bytes.length });
      if (cursor.isOver) break;
      await cursor.fetch();
    }
    const rows = joinRows(isReversed ? parts.toReversed() : parts);
    // A select that has not returned a row yet is planned again if the schema changes.
    const { fields, index, order } = cursor.plan;
    const found = rowsOf(cursor.space, rows, fields);
    if (options.index === undefined) return found;
    const { format } = cursor.space.definition;
    const sortFields = order.map(({ field }) => format[field]?.name ?? `[${field}]`);
    return { ...found, index: index.name, sortFields };
  }

  /** Iterates over any number of rows, and holds only a few batches at a time. */
  async *pairs(
    name: string,
    conditions: readonly Condition[],
    options: CrudOptions,
  ): AsyncGenerator<CrudRows, void> {
    if ((options.first ?? 0) < 0) {
      throw new ClusterError('REQUEST_INVALID', {
        field: 'first',
        message: 'An iterator cannot page backwards: "first" must not be negative.',
      });
    }
    const cursor = this.#open(name, conditions, { ...options, fullscan: true });
    await cursor.fetch();
    while (!cursor.isOver) {
      const row = cursor.next();
      if (row === undefined) await cursor.fetch();
      else yield rowsOf(cursor.space, row.bytes.subarray(row.start, row.end), cursor.plan.fields);
    }
  }

  /** Returns the plan that a select would use. */
  async explain(
    name: string,
    conditions: readonly Condition[],
    options: CrudOptions,
  ): Promise<PlanExplanation> {
    const { spaces, calls } = this.#options;
    const { group = DEFAULT_GROUP, timeoutMs = TIMEOUT_MS_DEFAULT } = options;
    // The schema is fetched from a storage, because the cached one may lack a new index that the plan would use.
    const space = await spaces.latest(group, name, timeoutMs);
    const plan = planSelect(space, { ...options, conditions }, calls.bucketCount(group));
    return explainPlan(space.definition, plan);
  }

  #open(name: string, conditions: readonly Condition[], options: CrudOptions): SelectCursor {
    const { requests, calls, stats, shortcut } = this.#options;
    const query = { ...options, conditions };
    return new SelectCursor({ name, query, options, requests, calls, stats, shortcut });
  }
}

function refuseSize(space: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', {
    field: 'first',
    message: `The rows of "${space}" take more than ${RESULT_BYTES_MAX} bytes: paginate with "first" and "after".`,
  });
}
