/** The types of `tx`, which gives a mutation or query typed, synchronous access to the rows on this storage. */

import type { DefinedJob, EnqueueArguments, InsideEnqueueOptions } from './defined-job.ts';
import type { Page, PageOptions } from './pages.ts';
import type { DeclaredTotal, DefinedSpace } from './spaces/define-space.ts';
import type {
  ConditionOf,
  IndexKeyOf,
  IndexNameOf,
  KeyOf,
  NewRowOf,
  OperationOf,
  RowOf,
} from './spaces/row-types.ts';

export interface OrderOptions<Index = string> {
  /** The index that orders the rows. Default: the index of the first indexed condition, or else the primary index. */
  readonly index?: Index | undefined;
  /**
   * The sort direction. Default: descending if a condition on the scanned index uses `<` or `<=`, otherwise ascending.
   */
  readonly order?: 'asc' | 'desc' | undefined;
}

export interface ScanOptions<Index = string> extends OrderOptions<Index> {
  /** The maximum number of rows. Default: no limit. */
  readonly first?: number | undefined;
}

/**
 * Reads the rows of one space. If the space is sharded and the mutation or query declares a sharding key with `by`,
 * these methods see only the rows of that key, and throw if an argument names a different sharding key.
 */
export interface SpaceReader<S extends DefinedSpace> {
  get(key: KeyOf<S>): RowOf<S> | undefined;
  /** Throws NOT_FOUND if there is no such row. */
  getOrThrow(key: KeyOf<S>): RowOf<S>;
  /** Returns one item per key, in the same order. */
  getMany(keys: readonly KeyOf<S>[]): (RowOf<S> | undefined)[];
  /** Finds a row by the whole key of a unique index. */
  getBy<Index extends IndexNameOf<S>>(
    index: Index,
    key: IndexKeyOf<S, Index>,
  ): RowOf<S> | undefined;
  select(conditions?: readonly ConditionOf<S>[], options?: ScanOptions<IndexNameOf<S>>): RowOf<S>[];
  /** Iterates over the same rows as `select`, without holding them all in memory. The loop does not see its own writes. */
  pairs(
    conditions?: readonly ConditionOf<S>[],
    options?: ScanOptions<IndexNameOf<S>>,
  ): Iterable<RowOf<S>>;
  page(
    conditions: readonly ConditionOf<S>[],
    options: PageOptions & OrderOptions<IndexNameOf<S>>,
  ): Page<RowOf<S>>;
  count(conditions?: readonly ConditionOf<S>[]): number;
  /**
   * Lets a `queryAll` scan or count a reference space. Every part of the query sees all its rows, so `merge` must not
   * add up what the parts have found in it.
   */
  wholeCopy(): SpaceReader<S>;
}

/** Reads and writes the rows of one space. Each write except `delete` returns the row as it is stored afterwards. */
export interface SpaceWriter<S extends DefinedSpace> extends SpaceReader<S> {
  /** Throws DUPLICATE_KEY if the row exists. */
  insert(row: NewRowOf<S>): RowOf<S>;
  replace(row: NewRowOf<S>): RowOf<S>;
  /** Throws NOT_FOUND if there is no such row. */
  update(key: KeyOf<S>, operations: readonly OperationOf<S>[]): RowOf<S>;
  /** Inserts the row, or applies the operations to the one that has its primary key. */
  upsert(row: NewRowOf<S>, operations: readonly OperationOf<S>[]): RowOf<S>;
  /** Returns the deleted row, if there was one. */
  delete(key: KeyOf<S>): RowOf<S> | undefined;
}

export type ReadTransaction = <S extends DefinedSpace>(space: S) => SpaceReader<S>;

/** A function from `mutation` or `query`. */
interface Step<Input, Result> {
  readonly kind: 'mutation' | 'query';
  readonly '~types'?: { readonly input: Input; readonly result: Result };
}

export interface Transaction {
  /** A total follows the writes to its space, including those of this transaction, and cannot be written itself. */
  <S extends DeclaredTotal>(total: S): SpaceReader<S>;
  <S extends DefinedSpace>(space: S): SpaceWriter<S>;
  /**
   * Runs one of the application's `steps` on the rows of its own sharding key, as a part of this transaction, and returns
   * its result. A step's error fails the mutation, even if `run` catches it.
   *
   * `run` is repeated after each step, and must make the same calls again. So pass a step only values that come from the
   * input, from rows, from earlier steps, from `context.now` or from `context.uuid()`.
   */
  call<Input, Result>(
    step: Step<Input, Result>,
    ...input: undefined extends Input ? [input?: NoInfer<Input>] : [input: NoInfer<Input>]
  ): Result;
  /** Enqueues a job, which exists if and only if this transaction commits. Returns its ID. */
  enqueue<Input>(
    job: DefinedJob<Input>,
    ...rest: EnqueueArguments<NoInfer<Input>, InsideEnqueueOptions>
  ): string;
  /** Removes a job that this sharding key has enqueued. Returns false if the job is running or has ended. */
  cancel(id: string): boolean;
  /**
   * Deletes this sharding key's rows in these spaces, and returns their number. It also deletes the key's stored results and
   * plain jobs, except those whose mutation used only other spaces, and those that this transaction enqueues. A keyed hash
   * remains, so that `tonearm key restore` does not bring the rows back.
   *
   * Throws KEY_BUSY, and deletes nothing, while the key has enqueued a mutation job that is pending or dead.
   */
  erase(spaces: readonly DefinedSpace[]): number;
}
