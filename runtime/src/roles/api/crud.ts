/**
 * The types of `context.crud`, which reads and writes sharded spaces from any instance. Rows are objects keyed by field
 * name.
 */

import type { Effect } from '../../foundation/effect.ts';
import type { Condition, ConditionOperator } from '../../storage/core/conditions.ts';
import type { UpdateOperation } from '../../storage/core/engine.ts';

export type CrudRow = Readonly<Record<string, unknown>>;

/**
 * A condition of the form `[operator, field or index, value]`. A list of values is a full or partial index key. The
 * first condition that can use an index determines the sort order. If there is none, rows are sorted by primary key.
 * `in` takes a list of up to 1,000 values or keys.
 */
export type CrudCondition = readonly [
  operator: ConditionOperator | '==',
  field: Condition['operand'],
  value: unknown,
];

export interface CrudCallOptions {
  /**
   * The timeout in milliseconds, at most one day. A call that times out while it waits for a leader or for a moving
   * bucket fails with NO_LEADER or BUCKET_MOVING, and has had no effect. Default: 2000.
   */
  readonly timeoutMs?: number;
  /** The vshard group that stores the space. Default: `default`. */
  readonly group?: string;
}

export interface CrudFieldOptions extends CrudCallOptions {
  /** The names of the fields to return. Default: all fields. */
  readonly fields?: readonly string[];
}

export interface CrudRowOptions extends CrudFieldOptions {
  /** The row's bucket. Set it if the bucket cannot be computed from the sharding key. */
  readonly bucketId?: number;
}

export interface CrudWriteOptions extends CrudRowOptions {
  /** Allows the row to omit non-nullable fields, so that a sequence can fill them in. Default: false. */
  readonly skipsNullability?: boolean;
}

export interface CrudReadOptions {
  /** With `write`, only leaders serve the read. With `read`, followers may serve it too. Default: `read`. */
  readonly mode?: 'read' | 'write';
  /** Tries followers before the leader. Default: false. */
  readonly preferReplica?: boolean;
  /** Spreads reads over the instances round-robin. Default: false. */
  readonly balance?: boolean;
}

export interface CrudManyOptions extends CrudFieldOptions {
  readonly skipsNullability?: boolean;
  /** After an error, the replica set skips its remaining rows. Default: false. */
  readonly stopOnError?: boolean;
  /** After an error, the replica set rolls back the rows that it wrote for this call. Default: false. */
  readonly rollbackOnError?: boolean;
}

export interface CrudScanOptions extends CrudRowOptions, CrudReadOptions {
  /** Queries every replica set, even if the conditions select a single bucket. Default: false. */
  readonly forceMapCall?: boolean;
  /** Lifts the limit of 100,000 scanned rows per replica set. Default: false. */
  readonly fullscan?: boolean;
}

export interface CrudSelectOptions extends CrudScanOptions {
  /** The maximum number of rows. With -n, the n rows just before `after` are returned. Default: no limit. */
  readonly first?: number;
  /** A row of the previous page, exactly as it was returned. The new page starts after it. */
  readonly after?: object | undefined;
  /**
   * The index that orders the rows. Pass it for every page, including the first, so that the order stays the same if
   * a better index is created between pages. `pairs` does this automatically. Default: the best index for the
   * conditions.
   */
  readonly index?: string;
  /** The sort direction. Default: descending if the condition that chooses the index uses `<` or `<=`. */
  readonly order?: 'asc' | 'desc' | undefined;
  /** The number of rows per response from a storage. Default: 100 at first, growing as the scan continues. */
  readonly batchSize?: number;
}

export interface CrudManyResult<Row, Given = unknown> {
  readonly rows: readonly Row[];
  /**
   * This is empty in a result, because a batch with errors rejects with a `BatchError`. There, it lists the rows that
   * were not written, each with a `kind`:
   * - `failed`: the row itself was rejected.
   * - `left-out`: another row failed, so `stopOnError` skipped this one.
   * - `taken-back`: another row failed, so `rollbackOnError` rolled this one back.
   */
  readonly errors: readonly {
    /** The row as the caller passed it. */
    readonly row: Given;
    readonly kind: 'failed' | 'left-out' | 'taken-back';
    readonly code: string;
    readonly message: string;
    /** It is `unknown` if the row may have been written after all, and otherwise `none`. */
    readonly effect: Effect;
  }[];
}

/**
 * Reads and writes the rows of sharded spaces.
 *
 * A failed call rejects with a `ClusterError`:
 * - DUPLICATE_KEY, TUPLE_INVALID (which names the field), SCHEMA_MISSING or REQUEST_INVALID.
 * - NO_LEADER, BUCKET_MOVING or NO_ROUTE_TO_BUCKET, which mean that the call had no effect.
 * - OUTCOME_UNKNOWN, which means that a write may have been applied.
 *
 * The `Row` type parameter is the caller's assertion, and is not checked at run time.
 */
export interface Crud {
  /** Inserts a row and returns it as stored, including its bucket ID. */
  insert<Row extends object = CrudRow>(
    space: string,
    row: Row,
    options?: CrudWriteOptions,
  ): Promise<Row>;
  replace<Row extends object = CrudRow>(
    space: string,
    row: Row,
    options?: CrudWriteOptions,
  ): Promise<Row>;
  /** Inserts the row, or applies the operations to the existing row with the same primary key, as `update` does. */
  upsert(
    space: string,
    row: object,
    operations: readonly UpdateOperation[],
    options?: CrudWriteOptions,
  ): Promise<void>;
  get<Row extends object = CrudRow>(
    space: string,
    key: unknown,
    options?: CrudRowOptions & CrudReadOptions,
  ): Promise<Row | undefined>;
  /** Returns the updated row, or undefined if no row has that primary key. */
  update<Row extends object = CrudRow>(
    space: string,
    key: unknown,
    operations: readonly UpdateOperation[],
    options?: CrudRowOptions,
  ): Promise<Row | undefined>;
  /** Returns the deleted row, or undefined if no row has that primary key. */
  delete<Row extends object = CrudRow>(
    space: string,
    key: unknown,
    options?: CrudRowOptions,
  ): Promise<Row | undefined>;
  /**
   * Inserts rows in batches of 1,000, each of which is one transaction per replica set. With `rollbackOnError`, all
   * rows form one batch. Like its siblings, it rejects with a `BatchError` unless every row was written.
   */
  insertMany<Row extends object = CrudRow>(
    space: string,
    rows: readonly Row[],
    options?: CrudManyOptions,
  ): Promise<CrudManyResult<Row>>;
  replaceMany<Row extends object = CrudRow>(
    space: string,
    rows: readonly Row[],
    options?: CrudManyOptions,
  ): Promise<CrudManyResult<Row>>;
  upsertMany(
    space: string,
    rows: readonly { readonly row: object; readonly operations: readonly UpdateOperation[] }[],
    options?: CrudManyOptions,
  ): Promise<CrudManyResult<never>>;
  /**
   * Returns the matching rows. Even if `fields` omits the fields that the rows are sorted by, the rows include them, so
   * that a row can be passed as `after`.
   */
  select<Row extends object = CrudRow>(
    space: string,
    conditions?: readonly CrudCondition[],
    options?: CrudSelectOptions,
  ): Promise<readonly Row[]>;
  /** Iterates over the same rows as `select`, fetching them in batches, so the result may be of any size. */
  pairs<Row extends object = CrudRow>(
    space: string,
    conditions?: readonly CrudCondition[],
    options?: CrudSelectOptions,
  ): AsyncIterable<Row>;
  /** Returns the first row in index order. The default index is the primary one. */
  min<Row extends object = CrudRow>(
    space: string,
    index?: string,
    options?: CrudFieldOptions & CrudReadOptions,
  ): Promise<Row | undefined>;
  max<Row extends object = CrudRow>(
    space: string,
    index?: string,
    options?: CrudFieldOptions & CrudReadOptions,
  ): Promise<Row | undefined>;
  count(
    space: string,
    conditions?: readonly CrudCondition[],
    options?: CrudScanOptions,
  ): Promise<number>;
  /** Returns the number of rows in the space without scanning them. */
  len(space: string, options?: CrudCallOptions & CrudReadOptions): Promise<number>;
  /**
   * Deletes all rows. No replica set starts deleting until every replica set is ready. Rejects with PARTLY_DONE if some
   * replica sets have finished and others may not have.
   */
  truncate(space: string, options?: CrudCallOptions): Promise<void>;
  /** Returns the plan that `select` would use, with the reasons for choosing it. */
  explain(
    space: string,
    conditions?: readonly CrudCondition[],
    options?: CrudSelectOptions,
  ): Promise<CrudPlan>;
}

export interface CrudPlan {
  readonly index: string;
  readonly iterator: string;
  readonly key: readonly unknown[];
  /** The conditions that are checked against each scanned row. */
  readonly filters: readonly (readonly [
    operator: string,
    fields: readonly string[],
    values: readonly unknown[],
  ])[];
  /** The fields that the rows are sorted by. */
  readonly order: readonly string[];
  /** The single bucket that holds all matching rows, or null if the query goes to every replica set. */
  readonly bucketId: number | null;
  readonly isNarrow: boolean;
  readonly reasons: readonly string[];
  /** If `after` is given and the index has a path: that row, with only the values that determine its position. */
  readonly after?: CrudRow;
}
