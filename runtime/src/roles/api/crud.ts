/** `context.crud`: rows of sharded spaces, wherever they are. Rows are objects by field name. */
import type { Condition, Operator } from '../../storage/core/conditions.ts';
import type { UpdateOperation } from '../../storage/core/engine.ts';

export type CrudRow = Readonly<Record<string, unknown>>;

/**
 * `[operator, field or index, value]`. Several values are a key of an index, or the beginning of one. The first condition
 * that an index can answer decides how the rows are sorted; without one it is the primary key.
 */
export type CrudCondition = readonly [
  operator: Operator | '==',
  field: Condition['operand'],
  value: unknown,
];

export interface CrudCallOptions {
  /** Milliseconds until it fails: with NO_LEADER or BUCKET_MOVING nothing happened. Default 2000, a day at most. */
  readonly timeoutMs?: number;
  /** The group of replica sets that has the space. Default `default`. */
  readonly group?: string;
}

export interface CrudFieldOptions extends CrudCallOptions {
  /** Names of the fields that are given back. Default: all. */
  readonly fields?: readonly string[];
}

export interface CrudRowOptions extends CrudFieldOptions {
  /** Of the row, where its bucket does not follow from its sharding key. */
  readonly bucketId?: number;
}

export interface CrudWriteOptions extends CrudRowOptions {
  /** Fields that must not be nil may be left out, as a sequence gives them a value. Default false. */
  readonly skipsNullability?: boolean;
}

export interface CrudReadOptions {
  /** `write` reads on leaders. Default `read`: where it is possible. */
  readonly mode?: 'read' | 'write';
  /** Followers are asked first. Default false. */
  readonly preferReplica?: boolean;
  /** Instances are asked in turn. Default false. */
  readonly balance?: boolean;
}

export interface CrudManyOptions extends CrudFieldOptions {
  readonly skipsNullability?: boolean;
  /** After an error a replica set writes none of the rows that follow. Default false. */
  readonly stopOnError?: boolean;
  /** After an error a replica set takes back what it has written. Default false. */
  readonly rollbackOnError?: boolean;
}

export interface CrudScanOptions extends CrudRowOptions, CrudReadOptions {
  /** All replica sets are asked, whatever the conditions say. Default false. */
  readonly forceMapCall?: boolean;
  /** However many rows have to be looked at; without it 100,000 of a replica set are the most. Default false. */
  readonly fullscan?: boolean;
}

export interface CrudSelectOptions extends CrudScanOptions {
  /** The most rows; a negative number is for those before `after`. Default: all. */
  readonly first?: number;
  /** A row of the page before, as it was given: the page begins behind it. */
  readonly after?: object | undefined;
  /**
   * Rows come along this one, as `explain` names it. Give it with every page, the first too: then they keep their order,
   * though a better index is made meanwhile.
   * `pairs` does so by itself. Default: the best one.
   */
  readonly index?: string;
  /** Rows in one answer of a storage. Default: 100, and more while they go on. */
  readonly batchSize?: number;
}

export interface CrudManyResult<Row, Given = unknown> {
  readonly rows: readonly Row[];
  /** `left-out` and `taken-back`: because of another row, as the options say. */
  readonly errors: readonly {
    /** As it was given. */
    readonly row: Given;
    readonly kind: 'failed' | 'left-out' | 'taken-back';
    readonly code: string;
    readonly message: string;
  }[];
}

/**
 * Rejects with a `ClusterError`: DUPLICATE_KEY, TUPLE_INVALID (names the field), SCHEMA_MISSING, REQUEST_INVALID,
 * NO_LEADER, BUCKET_MOVING or NO_ROUTE_TO_BUCKET (nothing happened), or OUTCOME_UNKNOWN (a write may have happened).
 *
 * The type of rows is what the caller says: nothing checks it.
 */
export interface Crud {
  /** Gives the row as it is stored, with its bucket. */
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
  /** Inserts the row, or does the operations on the one that has its primary key. */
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
  /** The row after the update; undefined when there is none with that primary key. */
  update<Row extends object = CrudRow>(
    space: string,
    key: unknown,
    operations: readonly UpdateOperation[],
    options?: CrudRowOptions,
  ): Promise<Row | undefined>;
  /** The row that was there. */
  delete<Row extends object = CrudRow>(
    space: string,
    key: unknown,
    options?: CrudRowOptions,
  ): Promise<Row | undefined>;
  /** Writes slices of 1,000 rows, each as one transaction per replica set. With `rollbackOnError` there is one slice. */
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
  /** With `fields` the rows also have those that `after` needs. */
  select<Row extends object = CrudRow>(
    space: string,
    conditions?: readonly CrudCondition[],
    options?: CrudSelectOptions,
  ): Promise<readonly Row[]>;
  /** The same one after another, however many there are. */
  pairs<Row extends object = CrudRow>(
    space: string,
    conditions?: readonly CrudCondition[],
    options?: CrudSelectOptions,
  ): AsyncIterable<Row>;
  /** The first row in the order of an index, which is the primary one if none is named. */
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
  /** Of all rows, without looking at them. */
  len(space: string, options?: CrudCallOptions & CrudReadOptions): Promise<number>;
  /** Begins nowhere before all replica sets can do it. Rejects with PARTLY_DONE where some have, and others may have not. */
  truncate(space: string, options?: CrudCallOptions): Promise<void>;
  /** How a select would find its rows, and why. */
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
  /** Conditions that rows are held against one by one. */
  readonly filters: readonly (readonly [
    operator: string,
    fields: readonly string[],
    values: readonly unknown[],
  ])[];
  /** Fields by which rows are sorted. */
  readonly order: readonly string[];
  /** The one bucket that has all rows; null: all replica sets are asked. */
  readonly bucketId: number | null;
  readonly isNarrow: boolean;
  readonly reasons: readonly string[];
}
