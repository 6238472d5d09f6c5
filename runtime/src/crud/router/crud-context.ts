/** Builds `context.crud` for roles, which works with rows as objects. */

import { effectOfRow } from '../../net/core/effects.ts';
import { BatchError } from '../../roles/api/batch-error.ts';
import type {
  Crud,
  CrudCondition,
  CrudManyOptions,
  CrudManyResult,
  CrudRowOptions,
  CrudSelectOptions,
  CrudWriteOptions,
} from '../../roles/api/crud.ts';
import { withOrder } from '../../roles/core/row-order.ts';
import { parseConditions } from '../../storage/core/conditions.ts';
import { strictly } from '../../storage/core/strict-upsert.ts';
import type { CrudOptions } from '../core/call-options.ts';
import type { RowObject } from '../core/flatten.ts';
import { readRoleOptions as read } from '../core/role-options.ts';
import type { CrudRouter } from './crud-router.ts';
import { type CrudRows, objectsOf } from './crud-rows.ts';
import type { ManyChange, ManyRow } from './many-operations.ts';
import type { Operations } from './place-rows.ts';

export function crudContext({ rows, many, selects, whole }: CrudRouter): Crud {
  const writeMany = async <Row>(
    change: ManyChange,
    space: string,
    given: readonly ManyRow[],
    options?: CrudManyOptions,
  ): Promise<CrudManyResult<Row>> => {
    const { written, count, errors } = await many.write(change, space, given, read(options));
    const encodedErrors = errors.map(({ row, kind, code, message }) => ({
      row,
      kind,
      code,
      message,
      effect: effectOfRow({ kind, code }),
    }));
    const result = { rows: objectsOf(written) as readonly Row[], errors: encodedErrors };
    if (errors.length > 0) throw new BatchError(space, result, count > 0);
    return result;
  };
  return {
    async insert<Row extends object>(space: string, row: Row, options?: CrudWriteOptions) {
      return first(await rows.put('insert', space, row as RowObject, read(options))) as Row;
    },
    async replace<Row extends object>(space: string, row: Row, options?: CrudWriteOptions) {
      return first(await rows.put('replace', space, row as RowObject, read(options))) as Row;
    },
    async upsert(space, row, operations, options) {
      await rows.upsert(space, row as RowObject, strictly(operations), read(options));
    },
    async get<Row extends object>(space: string, key: unknown, options?: CrudOptions) {
      return first(await rows.get(space, key, read(options))) as Row | undefined;
    },
    async update<Row extends object>(
      space: string,
      key: unknown,
      operations: Operations,
      options?: CrudRowOptions,
    ) {
      return first(await rows.update(space, key, operations, read(options))) as Row | undefined;
    },
    async delete<Row extends object>(space: string, key: unknown, options?: CrudRowOptions) {
      return first(await rows.delete(space, key, read(options))) as Row | undefined;
    },
    insertMany: (space, given, options) => writeMany('insert', space, toMany(given), options),
    replaceMany: (space, given, options) => writeMany('replace', space, toMany(given), options),
    upsertMany: (space, given, options) => writeMany('upsert', space, given.map(toUpsert), options),
    ...scans(selects, whole),
  };
}

type Scans = Pick<
  Crud,
  'select' | 'pairs' | 'min' | 'max' | 'count' | 'len' | 'truncate' | 'explain'
>;

function scans(selects: CrudRouter['selects'], whole: CrudRouter['whole']): Scans {
  return {
    async select<Row extends object>(
      space: string,
      conditions?: readonly CrudCondition[],
      options?: CrudSelectOptions,
    ) {
      const found = await selects.select(space, parseConditions(conditions), read(options));
      return withOrder(objectsOf(found), found) as readonly Row[];
    },
    async *pairs<Row extends object>(
      space: string,
      conditions?: readonly CrudCondition[],
      options?: CrudSelectOptions,
    ) {
      const found = selects.pairs(space, parseConditions(conditions), read(options));
      for await (const row of found) yield first(row) as Row;
    },
    async min<Row extends object>(space: string, index?: string, options?: CrudOptions) {
      return first(await whole.border('min', space, index, read(options))) as Row | undefined;
    },
    async max<Row extends object>(space: string, index?: string, options?: CrudOptions) {
      return first(await whole.border('max', space, index, read(options))) as Row | undefined;
    },
    count: async (space, conditions, options) =>
      whole.count(space, parseConditions(conditions), read(options)),
    len: async (space, options) => whole.length(space, read(options)),
    async truncate(space, options) {
      await whole.truncate(space, read(options));
    },
    explain: async (space, conditions, options) =>
      selects.explain(space, parseConditions(conditions), read(options)),
  };
}

function toMany(rows: readonly object[]): readonly ManyRow[] {
  return rows.map((row) => ({ row: row as RowObject }));
}

function toUpsert({ row, operations }: Parameters<Crud['upsertMany']>[1][number]): ManyRow {
  return { row: row as RowObject, operations: strictly(operations) };
}

function first(found: CrudRows): object | undefined {
  return objectsOf(found)[0];
}
