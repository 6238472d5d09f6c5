/**
 * Wraps crud for a declared space. It validates written rows and fills in their defaults, translates declared names to
 * stored ones, and returns rows exactly as they are declared, unless `keepUndeclared` is set.
 *
 * A role's router checks the declaration against the schema that each request is built for (`SchemaGuard`), so a write
 * to a space that does not fit is never sent. A client has no schema, and relies on the checks of rows and errors here.
 */

import { ClusterError, isErrorCode } from '../../foundation/errors.ts';
import { GuardOnly, type SchemaGuard } from '../core/schema-guard.ts';
import { BatchError } from './batch-error.ts';
import type { Crud, CrudCondition, CrudManyResult, CrudPlan, CrudRow } from './crud.ts';
import { selectPage } from './crud-pages.ts';
import { declaredError, type Written } from './declared-errors.ts';
import type { Page, PageOptions } from './pages.ts';
import type { DeclaredSpace } from './spaces/define-space.ts';
import { RowView } from './spaces/row-view.ts';
import { checkAssignments, rowToWrite } from './spaces/space-validator.ts';

type Operations = Parameters<Crud['update']>[2];

interface Options {
  readonly fields?: readonly string[] | undefined;
  readonly index?: string | undefined;
  readonly after?: unknown;
}

export interface DeclaredCrud extends Crud {
  page(conditions: readonly CrudCondition[], options: PageOptions): Promise<Page<CrudRow>>;
}

/**
 * The stored form of selected rows that have fields which their declaration hides. The planner may order rows by such a
 * field, and then needs its value when the row is passed as `after`.
 */
const storedRows = new WeakMap<object, CrudRow>();

export function withDeclaration(
  crud: Crud,
  space: DeclaredSpace,
  keepUndeclared = false,
): DeclaredCrud {
  const calls = new DeclaredCalls(space, crud, keepUndeclared);
  return { ...crud, ...writes(crud, calls), ...reads(crud, calls) } as DeclaredCrud;
}

function writes(crud: Crud, calls: DeclaredCalls): Partial<Record<keyof Crud, unknown>> {
  const put =
    (change: 'insert' | 'replace') => async (name: string, given: CrudRow, options?: Options) => {
      const row = calls.completed(given);
      const stored = calls.view.toStored(row);
      try {
        return calls.written(await crud[change](name, stored, calls.of(options, change)), options);
      } catch (error) {
        throw declaredError(calls.view, error, { row });
      }
    };
  const putMany =
    (change: 'insert' | 'replace') =>
    async (name: string, given: readonly CrudRow[], options?: Options) => {
      const rows = given.map((row) => calls.view.toStored(calls.completed(row)));
      const result = crud[`${change}Many`](name, rows, calls.of(options, change));
      return calls.many(result, options);
    };
  return {
    insert: put('insert'),
    replace: put('replace'),
    insertMany: putMany('insert'),
    replaceMany: putMany('replace'),
    async upsert(name: string, given: CrudRow, operations: Operations, options?: Options) {
      const changes = calls.operations(operations);
      const row = calls.completed(given);
      const result = crud.upsert(
        name,
        calls.view.toStored(row),
        changes,
        calls.changing(operations, options),
      );
      await calls.restating(result, { row, operations });
    },
    async update(name: string, key: unknown, operations: Operations, options?: Options) {
      const changes = calls.operations(operations);
      if (calls.isSuspect) await calls.probe(key, options);
      try {
        return calls.written(
          await crud.update(name, key, changes, calls.changing(operations, options)),
          options,
        );
      } catch (error) {
        throw declaredError(calls.view, error, { operations });
      }
    },
    async delete(name: string, key: unknown, options?: Options) {
      if (calls.isSuspect) await calls.probe(key, options);
      return calls.written(
        await calls.restating(crud.delete(name, key, calls.of(options))),
        options,
      );
    },
    async upsertMany(name: string, given: Parameters<Crud['upsertMany']>[1], options?: Options) {
      const rows = given.map(({ row, operations }) => ({
        operations: calls.operations(operations),
        row: calls.view.toStored(calls.completed(row as CrudRow)),
      }));
      const all = given.flatMap(({ operations }) => operations);
      return calls.many(crud.upsertMany(name, rows, calls.changing(all, options)));
    },
  };
}

function reads(crud: Crud, calls: DeclaredCalls): Partial<Record<keyof DeclaredCrud, unknown>> {
  const { view } = calls;
  type Conditions = readonly CrudCondition[] | undefined;
  const border =
    (end: 'min' | 'max') => async (name: string, given?: string, options?: Options) => {
      const index = view.storedIndex(given);
      const found = crud[end](name, index, calls.using([index], options));
      return calls.shown(await calls.restating(found), options);
    };
  return {
    async get(name: string, key: unknown, options?: Options) {
      try {
        return calls.shown(await crud.get(name, key, calls.of(options)), options);
      } catch (error) {
        throw declaredError(view, error);
      }
    },
    async select(name: string, conditions: Conditions, options?: Options) {
      const rows = await calls.restating(crud.select(name, ...calls.scan(conditions, options)));
      return rows.map((row) => calls.selected(row, options));
    },
    async *pairs(name: string, conditions: Conditions, options?: Options) {
      try {
        for await (const row of crud.pairs(name, ...calls.scan(conditions, options)))
          yield calls.selected(row, options);
      } catch (error) {
        throw declaredError(view, error);
      }
    },
    // The cursor is built from the stored rows, so that it stays valid when a field is renamed.
    async page(given: readonly CrudCondition[], options: PageOptions & Options) {
      const [conditions, stored] = calls.scan(given, options);
      const page = selectPage(crud, view.name, conditions, stored as PageOptions);
      const { rows, next } = await calls.restating(page);
      return { rows: rows.map((row) => calls.shown(row, options)), next };
    },
    min: border('min'),
    max: border('max'),
    count: async (name: string, conditions: Conditions, options?: Options) =>
      calls.restating(crud.count(name, ...calls.scan(conditions, options))),
    explain: async (name: string, conditions: Conditions, options?: Options) =>
      calls.plan(await calls.restating(crud.explain(name, ...calls.scan(conditions, options)))),
  };
}

const defaultOptions = new WeakMap<RowView, { readonly guard: SchemaGuard }>();

/** For each router or client, the declarations that a returned row has not fitted. Their writes read first until one fits. */
const suspects = new WeakMap<Crud, WeakSet<RowView>>();

function guardOf(view: RowView, indexes: readonly unknown[]): SchemaGuard {
  return {
    misfit(definition) {
      const access = view.accessTo(definition);
      if (access.kind === 'always') return undefined;
      if (access.kind === 'never') return view.stale(access.reasons).message;
      const index = view.staleIndexIn(definition, indexes);
      return index && view.stale([`index "${index}" is not stored as it is declared`]).message;
    },
  };
}

/** Converts the arguments and results of the calls for one declaration. */
class DeclaredCalls {
  readonly view: RowView;
  readonly #space: DeclaredSpace;
  readonly #crud: Crud;
  readonly #keepUndeclared: boolean;
  readonly #defaults: { readonly guard: SchemaGuard };

  constructor(space: DeclaredSpace, crud: Crud, keepUndeclared: boolean) {
    this.#keepUndeclared = keepUndeclared;
    this.#crud = crud;
    const view = RowView.of(space);
    this.view = view;
    this.#space = space;
    this.#defaults = defaultOptions.get(view) ?? new GuardOnly(guardOf(view, []));
    defaultOptions.set(view, this.#defaults);
  }

  get isSuspect(): boolean {
    return suspects.get(this.#crud)?.has(this.view) === true;
  }

  /** Reads the row that a write is about to change, so that the write is not sent if that row does not fit. */
  async probe(key: unknown, options: Options | undefined): Promise<void> {
    const terms = { ...this.of(options), mode: 'write' } as const;
    const stored = await this.restating(this.#crud.get(this.view.name, key, terms));
    if (this.shown(stored, options) !== undefined) suspects.get(this.#crud)?.delete(this.view);
  }

  completed(row: CrudRow): CrudRow {
    return rowToWrite(this.#space, row);
  }

  operations(operations: Operations): Operations {
    checkAssignments(this.#space, operations);
    return this.view.storedOperations(operations);
  }

  of(options: Options | undefined, change?: 'insert' | 'replace'): object {
    if (options == null && change !== 'replace') return this.#defaults;
    return {
      ...options,
      guard: this.#defaults.guard,
      ...this.#translated(options ?? {}),
      ...(change === 'replace' && this.#kept()),
    };
  }

  /** Returns the options of a call with these update operations. */
  changing(operations: Operations, options: Options | undefined): object {
    const checkedFields = this.view.fieldsToCheck(operations);
    return checkedFields.length === 0 ? this.of(options) : { ...this.of(options), checkedFields };
  }

  /** Returns the options of a call that names these indexes or fields. */
  using(operands: readonly unknown[], options: Options | undefined): object {
    return { ...this.of(options), guard: guardOf(this.view, operands) };
  }

  scan<Conditions>(given: Conditions, options: Options | undefined): [Conditions, object] {
    const conditions = this.view.storedConditions(given);
    const listed: readonly unknown[] = Array.isArray(conditions) ? conditions : [];
    const operands = listed.map((each): unknown => (Array.isArray(each) ? each[1] : undefined));
    return [conditions, this.using(operands, options)];
  }

  shown(stored: CrudRow | undefined, options: Options | undefined): CrudRow | undefined {
    if (stored === undefined) return undefined;
    try {
      const row = this.view.fromStored(stored, options?.fields == null ? 'whole' : 'part');
      if (this.#keepUndeclared) this.view.addUndeclared(stored, row);
      return row;
    } catch (error) {
      suspects.set(this.#crud, (suspects.get(this.#crud) ?? new WeakSet()).add(this.view));
      throw error;
    }
  }

  selected(stored: CrudRow, options: Options | undefined): CrudRow | undefined {
    const row = this.shown(stored, options);
    if (row !== undefined && (this.view.retired.length > 0 || this.view.hasUndeclared(stored)))
      storedRows.set(row, stored);
    return row;
  }

  /** Like `shown`, for a write that has committed. Its caller must not be told that a retry is safe. */
  written(stored: CrudRow | undefined, options: Options | undefined): CrudRow | undefined {
    try {
      return this.shown(stored, options);
    } catch (cause) {
      const message = `The write to "${this.view.name}" was applied, but its row is not as this code declares it. Do not repeat the write.`;
      throw new ClusterError('OUTCOME_UNKNOWN', { message, effect: 'applied', cause });
    }
  }

  /** Converts the result or the error of a batch. */
  async many(
    batch: Promise<CrudManyResult<CrudRow>>,
    options?: Options,
  ): Promise<CrudManyResult<unknown>> {
    const result = await batch.catch((error: unknown) => {
      if (!(error instanceof BatchError)) throw declaredError(this.view, error);
      const declared = this.#outcome(error, options);
      throw new BatchError(this.view.name, declared, error.code === 'PARTLY_DONE');
    });
    return this.#outcome(result, options);
  }

  #outcome(result: CrudManyResult<CrudRow>, options: Options | undefined): CrudManyResult<unknown> {
    const errors = result.errors.map((error) => {
      const { row: stored, code, message } = error;
      if (typeof stored !== 'object' || stored === null || Array.isArray(stored)) return error;
      const row = this.#given(stored as CrudRow);
      if (!isErrorCode(code)) return { ...error, row };
      const told = declaredError(this.view, new ClusterError(code, { message }), { row });
      return { ...error, row, code: (told as ClusterError).code, message: (told as Error).message };
    });
    return { rows: result.rows.map((row) => this.written(row, options)), errors };
  }

  plan(plan: CrudPlan): CrudPlan {
    const { view } = this;
    if (!view.isRenamed) return plan;
    const declared = (paths: readonly string[]): string[] => paths.map((p) => view.declaredPath(p));
    return {
      ...plan,
      index: view.declaredIndex(plan.index),
      order: declared(plan.order),
      filters: plan.filters.map(([operator, paths, values]) => [operator, declared(paths), values]),
    };
  }

  restating<Result>(result: Promise<Result>, written?: Written): Promise<Result> {
    return result.catch((error: unknown) => {
      throw declaredError(this.view, error, written);
    });
  }

  #given(stored: CrudRow): CrudRow {
    const { view } = this;
    return view.isRenamed || view.retired.length > 0 ? view.withDeclaredNames(stored) : stored;
  }

  #translated({ fields, index, after }: Options): Options {
    const { view } = this;
    const isRow = typeof after === 'object' && after !== null && !Array.isArray(after);
    const last = isRow ? storedRows.get(after) : undefined;
    if (!view.isRenamed) return last === undefined ? {} : { after: last };
    return {
      ...(Array.isArray(fields) && { fields: fields.map((name: string) => view.storedPath(name)) }),
      ...(index !== undefined && { index: view.storedIndex(index) }),
      ...(isRow && { after: last ?? view.withStoredNames(after as CrudRow) }),
    };
  }

  /** Makes a replace keep the fields that newer code has added, and the retired ones that older code still uses. */
  #kept(): object {
    const { fields, retired } = this.view;
    const defaulted = retired.filter(({ spec }) => spec.default !== undefined);
    return {
      knownFields: fields.map(({ stored }) => stored),
      ...(defaulted.length > 0 && { retiredFields: defaulted.map(({ stored }) => stored) }),
    };
  }
}
