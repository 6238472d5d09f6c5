/** Implements `Crud` outside the cluster. Each operation calls a `crud.*` function on an instance, which routes it. */
import type { CrudOptions } from '../crud/core/call-options.ts';
import { checkCrudOptions, renderOptions } from '../crud/core/option-names.ts';
import { renderOperations } from '../crud/router/update-operations.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Value } from '../net/core/values/values.ts';
import type { Crud, CrudManyOptions, CrudManyResult, CrudPlan } from '../roles/api/crud.ts';
import { strictly } from '../storage/core/strict-upsert.ts';
import type { Call, CallOptions, Calls } from './calls.ts';
import { batchIn, pageIn, rowsIn } from './crud-results.ts';
import type { DirectRoutes } from './direct-routes.ts';
import type { CallKind } from './judge-outcome.ts';
import { type Page, pagesOf } from './pages.ts';
import { callFrame } from './question.ts';

type Options = CallOptions &
  Omit<CrudOptions, 'timeoutMs' | 'requestTimeoutMs' | 'after'> & {
    readonly after?: object | undefined;
  };
type Ask = (
  name: string,
  args: Readonly<Record<string, unknown>>,
  options?: Options,
) => Promise<readonly Value[]>;

type Kind = Pick<Call, keyof CallKind | 'isForRow'>;

const reads: Kind = { isRead: true, isWhole: true, isCrud: true };
const writes: Kind = { isRead: false, isWhole: true, isCrud: true };

export function remoteCrud(calls: Calls, routes?: DirectRoutes): Crud {
  const asking =
    (kind: Kind): Ask =>
    async (name, args, { timeoutMs, signal, ...options } = {}) => {
      checkCrudOptions(options);
      const { space, row, key } = args;
      const { group, bucketId, preferReplica, balance } = options;
      const isForLeader =
        kind.isForRow === true && group === undefined && preferReplica !== true && balance !== true;
      const call = {
        ...kind,
        isForRow: kind.isForRow === true && timeoutMs === undefined,
        frame: callFrame(`crud.${name}`, args),
        options: renderOptions(options),
        nearest: isForLeader ? routes?.find(space as string, { row, key, bucketId }) : undefined,
      };
      const result = calls.run(call, { timeoutMs, signal });
      if (options.checkedFields === undefined) return result;
      return result.catch((error: unknown) => {
        // A router of 0.6.0 rejects the option before it sends anything to a storage.
        if (!(error instanceof ClusterError) || error.field !== 'opts.checked_fields') throw error;
        const unchecked = renderOptions({ ...options, checkedFields: undefined });
        return calls.run({ ...call, options: unchecked }, { timeoutMs, signal });
      });
    };
  return {
    ...rowWrites(asking({ ...writes, isForRow: true })),
    ...manyWrites(asking(writes)),
    get: getting(asking({ ...reads, isForRow: true })),
    ...reading(asking(reads)),
    ...selecting(asking(reads)),
    async truncate(space, options) {
      await asking(writes)('truncate', { space }, options);
    },
  };
}

function rowWrites(ask: Ask): Pick<Crud, 'insert' | 'replace' | 'upsert' | 'update' | 'delete'> {
  return {
    async insert<Row extends object>(space: string, row: Row, options?: Options) {
      return rowsIn(await ask('insert_object', { space, row }, options))[0] as Row;
    },
    async replace<Row extends object>(space: string, row: Row, options?: Options) {
      return rowsIn(await ask('replace_object', { space, row }, options))[0] as Row;
    },
    async upsert(space, row, operations, options) {
      const args = { space, row, operations: renderOperations(strictly(operations)) };
      await ask('upsert_object', args, options);
    },
    async update<Row extends object>(
      space: string,
      key: unknown,
      operations: Parameters<typeof renderOperations>[0],
      options?: Options,
    ) {
      const args = { space, key, operations: renderOperations(operations) };
      return rowsIn(await ask('update', args, options))[0] as Row | undefined;
    },
    async delete<Row extends object>(space: string, key: unknown, options?: Options) {
      return rowsIn(await ask('delete', { space, key }, options))[0] as Row | undefined;
    },
  };
}

function manyWrites(ask: Ask): Pick<Crud, 'insertMany' | 'replaceMany' | 'upsertMany'> {
  const write = async <Row>(
    name: string,
    args: { readonly space: string; readonly rows: readonly unknown[] },
    options?: CrudManyOptions,
  ): Promise<CrudManyResult<Row>> => {
    const returned = await ask(name, args, options);
    return batchIn<Row>(returned, args.space, args.rows);
  };
  return {
    insertMany: (space, rows, options) => write('insert_object_many', { space, rows }, options),
    replaceMany: (space, rows, options) => write('replace_object_many', { space, rows }, options),
    async upsertMany(space, given, options) {
      const rows = given.map(({ row, operations }) => [
        row,
        renderOperations(strictly(operations)),
      ]);
      const returned = await ask('upsert_object_many', { space, rows }, options);
      return batchIn<never>(
        returned,
        space,
        given.map(({ row }) => row),
      );
    },
  };
}

function getting(ask: Ask): Crud['get'] {
  return async <Row extends object>(space: string, key: unknown, options?: Options) =>
    rowsIn(await ask('get', { space, key }, options))[0] as Row | undefined;
}

function reading(ask: Ask): Pick<Crud, 'min' | 'max' | 'count' | 'len'> {
  return {
    async min<Row extends object>(space: string, index?: string, options?: Options) {
      return rowsIn(await ask('min', { space, index }, options))[0] as Row | undefined;
    },
    async max<Row extends object>(space: string, index?: string, options?: Options) {
      return rowsIn(await ask('max', { space, index }, options))[0] as Row | undefined;
    },
    async count(space, conditions, options) {
      return (await ask('count', { space, conditions }, options))[0] as number;
    },
    async len(space, options) {
      return (await ask('len', { space }, options))[0] as number;
    },
  };
}

function selecting(ask: Ask): Pick<Crud, 'select' | 'pairs' | 'explain'> {
  const select = async (space: string, conditions: unknown, options?: Options): Promise<Page> =>
    pageIn(await ask('select', { space, conditions }, options));
  return {
    select: (async (...given) => (await select(...given)).rows) as Crud['select'],
    pairs: ((space, conditions, options = {}) =>
      pagesOf((page) => select(space, conditions, page), options)) as Crud['pairs'],
    async explain(space, conditions, options) {
      const [plan] = await ask('explain', { space, conditions }, options);
      return plan as unknown as CrudPlan;
    },
  };
}
