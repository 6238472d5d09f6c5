/**
 * Typed access to one sharded space. A role gets it from `context.crud.space(employees)`, and an external client from
 * `client.space(employees)`.
 */
import { checkOptions } from '../../../foundation/check-options.ts';
import type {
  Crud,
  CrudCallOptions,
  CrudCondition,
  CrudFieldOptions,
  CrudManyOptions,
  CrudManyResult,
  CrudPlan,
  CrudReadOptions,
  CrudRowOptions,
  CrudScanOptions,
  CrudSelectOptions,
} from '../crud.ts';
import { getMany, selectPage } from '../crud-pages.ts';
import { withDeclaration } from '../declared-crud.ts';
import type { PageOptions, Page as RowPage } from '../pages.ts';
import type { OrderOptions } from '../transaction.ts';
import { type DeclaredTotal, type DefinedSpace, isDeclaredSpace } from './define-space.ts';
import type {
  ConditionOf,
  FieldNameOf,
  IndexNameOf,
  KeyOf,
  NewRowOf,
  OperationOf,
  RowOf,
} from './row-types.ts';

/** Options whose `fields` list narrows the type of the returned rows. Without it, rows have all fields. */
type Giving<Options, Name> = Omit<Options, 'fields' | 'skipsNullability' | 'after'> & {
  readonly fields?: readonly Name[];
};

type Page<S extends DefinedSpace, Name extends FieldNameOf<S>> = Giving<CrudSelectOptions, Name> & {
  /** A row of the previous page, exactly as it was returned. The new page starts after it. */
  readonly after?: Pick<RowOf<S>, Name> | undefined;
};

/** The operations of `Crud` for one space, with the same errors. `More` adds options to every operation. */
export interface TypedSpace<S extends DefinedSpace, More = unknown> {
  insert<Name extends FieldNameOf<S> = FieldNameOf<S>>(
    row: NewRowOf<S>,
    options?: Giving<CrudRowOptions, Name> & More,
  ): Promise<Pick<RowOf<S>, Name>>;
  replace<Name extends FieldNameOf<S> = FieldNameOf<S>>(
    row: NewRowOf<S>,
    options?: Giving<CrudRowOptions, Name> & More,
  ): Promise<Pick<RowOf<S>, Name>>;
  upsert(
    row: NewRowOf<S>,
    operations: readonly OperationOf<S>[],
    options?: Omit<CrudRowOptions, 'fields'> & More,
  ): Promise<void>;
  get<Name extends FieldNameOf<S> = FieldNameOf<S>>(
    key: KeyOf<S>,
    options?: Giving<CrudRowOptions & CrudReadOptions, Name> & More,
  ): Promise<Pick<RowOf<S>, Name> | undefined>;
  /** Returns one item per key, in the same order. The rows are read separately, not as one snapshot. */
  getMany<Name extends FieldNameOf<S> = FieldNameOf<S>>(
    keys: readonly KeyOf<S>[],
    options?: Giving<CrudFieldOptions & CrudReadOptions, Name> & More,
  ): Promise<(Pick<RowOf<S>, Name> | undefined)[]>;
  update<Name extends FieldNameOf<S> = FieldNameOf<S>>(
    key: KeyOf<S>,
    operations: readonly OperationOf<S>[],
    options?: Giving<CrudRowOptions, Name> & More,
  ): Promise<Pick<RowOf<S>, Name> | undefined>;
  delete<Name extends FieldNameOf<S> = FieldNameOf<S>>(
    key: KeyOf<S>,
    options?: Giving<CrudRowOptions, Name> & More,
  ): Promise<Pick<RowOf<S>, Name> | undefined>;
  insertMany<Name extends FieldNameOf<S> = FieldNameOf<S>>(
    rows: readonly NewRowOf<S>[],
    options?: Giving<CrudManyOptions, Name> & More,
  ): Promise<CrudManyResult<Pick<RowOf<S>, Name>, NewRowOf<S>>>;
  replaceMany<Name extends FieldNameOf<S> = FieldNameOf<S>>(
    rows: readonly NewRowOf<S>[],
    options?: Giving<CrudManyOptions, Name> & More,
  ): Promise<CrudManyResult<Pick<RowOf<S>, Name>, NewRowOf<S>>>;
  upsertMany(
    rows: readonly { readonly row: NewRowOf<S>; readonly operations: readonly OperationOf<S>[] }[],
    options?: Omit<CrudManyOptions, 'fields'> & More,
  ): Promise<CrudManyResult<never, NewRowOf<S>>>;
  select<Name extends FieldNameOf<S> = FieldNameOf<S>>(
    conditions?: readonly ConditionOf<S>[],
    options?: Page<S, Name> & More,
  ): Promise<readonly Pick<RowOf<S>, Name>[]>;
  /** Returns one page of the rows that `select` would return, and an opaque cursor for the next page. */
  page<Name extends FieldNameOf<S> = FieldNameOf<S>>(
    conditions: readonly ConditionOf<S>[],
    options: Giving<CrudScanOptions, Name> & PageOptions & OrderOptions<IndexNameOf<S>> & More,
  ): Promise<RowPage<Pick<RowOf<S>, Name>>>;
  pairs<Name extends FieldNameOf<S> = FieldNameOf<S>>(
    conditions?: readonly ConditionOf<S>[],
    options?: Page<S, Name> & More,
  ): AsyncIterable<Pick<RowOf<S>, Name>>;
  min<Name extends FieldNameOf<S> = FieldNameOf<S>>(
    index?: IndexNameOf<S>,
    options?: Giving<CrudFieldOptions & CrudReadOptions, Name> & More,
  ): Promise<Pick<RowOf<S>, Name> | undefined>;
  max<Name extends FieldNameOf<S> = FieldNameOf<S>>(
    index?: IndexNameOf<S>,
    options?: Giving<CrudFieldOptions & CrudReadOptions, Name> & More,
  ): Promise<Pick<RowOf<S>, Name> | undefined>;
  count(conditions?: readonly ConditionOf<S>[], options?: CrudScanOptions & More): Promise<number>;
  len(options?: CrudCallOptions & CrudReadOptions & More): Promise<number>;
  truncate(options?: CrudCallOptions & More): Promise<void>;
  explain(
    conditions?: readonly ConditionOf<S>[],
    options?: CrudSelectOptions & More,
  ): Promise<CrudPlan>;
}

/** The operations of `TypedSpace` that only read, which are all that a total has. */
export type TypedTotal<S extends DefinedSpace, More = unknown> = Pick<
  TypedSpace<S, More>,
  'get' | 'getMany' | 'select' | 'page' | 'pairs' | 'min' | 'max' | 'count' | 'len' | 'explain'
>;

export interface TypedSpaceOptions {
  /** Returned rows also have the stored fields that the declaration omits, although their type does not. Default: false. */
  readonly keepUndeclared?: boolean | undefined;
}

export interface TypedSpaces {
  /** Returns the typed reads of a total, such as `events.totals.monthly`. */
  space<S extends DeclaredTotal>(total: S, options?: TypedSpaceOptions): TypedTotal<S>;
  /** Returns typed operations for a space that was declared with `defineSpace`. */
  space<S extends DefinedSpace>(space: S, options?: TypedSpaceOptions): TypedSpace<S>;
}

const operations = [
  ...['insert', 'replace', 'upsert', 'get', 'update', 'delete'],
  ...['insertMany', 'replaceMany', 'upsertMany'],
  ...['select', 'pairs', 'min', 'max', 'count', 'len', 'truncate', 'explain'],
] as readonly (keyof Crud & keyof TypedSpace<DefinedSpace>)[];

type Run = (space: string, ...args: readonly unknown[]) => unknown;

/** Binds every operation of `crud` to the name of the space. */
export function typedSpace<S extends DefinedSpace, More>(
  crud: Crud,
  space: S,
  settings?: TypedSpaceOptions,
): TypedSpace<S, More> {
  checkOptions('a typed space', settings, ['keepUndeclared']);
  const { name } = space;
  const declared = isDeclaredSpace(space)
    ? withDeclaration(crud, space, settings?.keepUndeclared === true)
    : undefined;
  const checked = declared ?? crud;
  const all = checked as unknown as Readonly<Record<keyof Crud, Run>>;
  const bound = operations.map((operation) => {
    return [operation, (...args: readonly unknown[]) => all[operation](name, ...args)] as const;
  });
  return {
    ...Object.fromEntries(bound),
    getMany: getMany.bind(undefined, checked, name),
    page: (conditions: readonly CrudCondition[], options: PageOptions) =>
      declared?.page(conditions, options) ?? selectPage(crud, name, conditions, options),
  } as unknown as TypedSpace<S, More>;
}

/** Builds `context.crud` by adding the `space` method. */
export function withSpaces(crud: Crud): Crud & TypedSpaces {
  const space = <S extends DefinedSpace>(given: S, options?: TypedSpaceOptions): TypedSpace<S> =>
    typedSpace(crud, given, options);
  return { ...crud, space };
}
