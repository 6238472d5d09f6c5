/** What `tx(space)` returns: the rows of one space within a function's transaction. */
import { ClusterError } from '../foundation/errors.ts';
import { exactItem } from '../net/core/values/remembered.ts';
import type { Tuple } from '../net/core/values/values.ts';
import { type DefinedSpace, isDeclaredSpace } from '../roles/api/define-space.ts';
import type { AnyJob } from '../roles/api/defined-job.ts';
import {
  listingOf,
  type Page,
  type PageOptions,
  readPageOptions,
  writeCursor,
} from '../roles/api/pages.ts';
import { checkUpdatedRow, rowToWrite } from '../roles/api/space-validator.ts';
import type { OrderOptions, ScanOptions, Transaction } from '../roles/api/transaction.ts';
import { parseConditions } from '../storage/core/conditions.ts';
import type { Transaction as EngineTransaction, UpdateOperation } from '../storage/core/engine.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import type { CallMeter } from './call-meter.ts';
import { showKey } from './core/call-key.ts';
import { type KeyedCall, KeyScope } from './key-scope.ts';
import { LocalScan } from './local-scan.ts';
import { OpenScans } from './open-scans.ts';
import { type Row, SpaceLayout } from './space-layout.ts';

export interface RunningCall {
  /** The function's full name, `<role>.<function>`. */
  readonly fn: string;
  /** The call's sharding key and bucket. It is undefined for a query over all keys. */
  readonly keyed: KeyedCall | undefined;
  readonly mayWrite: boolean;
  readonly meter: CallMeter;
}

/** Stores what a mutation enqueues and cancels. */
export interface TransactionJobs {
  enqueue(
    engine: MemoryTransaction,
    call: KeyedCall & { readonly user: string },
    given: readonly [job: AnyJob, input: unknown, options: object | undefined],
  ): string;
  cancel(engine: MemoryTransaction, call: KeyedCall, id: unknown): boolean;
}

/** Adds `enqueue` and `cancel` to the transaction of a mutation. */
export function addJobs(
  tx: Transaction,
  jobs: TransactionJobs,
  engine: MemoryTransaction,
  call: KeyedCall & { readonly user: string },
  meter: CallMeter,
): void {
  tx.enqueue = (job, ...[input, options]) => {
    meter.beforeOperation();
    return jobs.enqueue(engine, call, [job, input, options]);
  };
  tx.cancel = (id) => {
    meter.beforeOperation();
    return jobs.cancel(engine, call, id);
  };
}

export function openTransaction(engine: EngineTransaction, call: RunningCall): Transaction {
  const scans = new OpenScans();
  const open = (space: DefinedSpace): LocalSpace => new LocalSpace(engine, call, scans, space);
  return open as unknown as Transaction;
}

class LocalSpace {
  readonly #engine: EngineTransaction;
  readonly #call: RunningCall;
  readonly #scans: OpenScans;
  readonly #layout: SpaceLayout;
  /**
   * Confines access to the call's sharding key. It is undefined where all rows may be read: in a query over all keys,
   * and in a space that is not sharded.
   */
  readonly #scope: KeyScope | undefined;

  constructor(engine: EngineTransaction, call: RunningCall, scans: OpenScans, space: DefinedSpace) {
    this.#engine = engine;
    this.#call = call;
    this.#scans = scans;
    this.#layout = SpaceLayout.of(engine, space);
    const keyed = this.#layout.bucketField === undefined ? undefined : call.keyed;
    this.#scope = keyed && new KeyScope(keyed, this.#layout);
  }

  get(key: unknown): Row | undefined {
    return this.getBy(undefined, key);
  }

  getOrThrow(key: unknown): Row {
    return this.get(key) ?? this.#notFound(key);
  }

  getMany(keys: readonly unknown[]): (Row | undefined)[] {
    return keys.map((key) => this.get(key));
  }

  /**
   * Looks a row up by an index. A row that belongs to another sharding key counts as absent, as it would be if it were
   * stored on another replica set.
   */
  getBy(index: string | undefined, key: unknown): Row | undefined {
    this.#call.meter.beforeOperation();
    const tuple = this.#engine.get(this.#layout.name, this.#ownKey(key, index), index);
    if (tuple === undefined || this.#scope?.owns(tuple) === false) return undefined;
    return this.#layout.toRow(tuple);
  }

  select(conditions?: unknown, options?: ScanOptions): Row[] {
    this.#call.meter.beforeOperation();
    return Array.from(this.#scan(conditions, options)(), (tuple) => this.#layout.toRow(tuple));
  }

  /** Returns the matching rows. Each iteration scans again, so a second loop over the same result is not empty. */
  pairs(conditions?: unknown, options?: ScanOptions): Iterable<Row> {
    this.#call.meter.beforeOperation();
    const scan = this.#scan(conditions, options);
    return new ScannedRows(() => this.#scans.read(this.#layout.name, scan()), this.#layout);
  }

  page(given: unknown, options: PageOptions & OrderOptions): Page<Row> {
    this.#call.meter.beforeOperation();
    const layout = this.#layout;
    const { first, index, order } = options;
    const conditions = parseConditions(given);
    const listing = listingOf(layout.name, conditions, [this.#scope?.call.key, index, order]);
    const start = readPageOptions(listing, options);
    const scan = new LocalScan(layout, this.#scope, conditions, { index, order, ...start });
    const tuples = [...scan.tuples(this.#engine, this.#call.meter, first + 1)];
    const rows = tuples.slice(0, first).map((tuple) => layout.toRow(tuple));
    const last = tuples[first - 1];
    if (last === undefined || tuples.length <= first) return { rows, next: null };
    const { format } = layout.stored.definition;
    const after = Object.fromEntries(
      scan.plan.order.map(({ field }) => [
        format[field]?.name ?? '',
        exactItem(last, field, last[field] ?? null),
      ]),
    );
    return { rows, next: writeCursor(listing, { index: scan.plan.index.name, after }) };
  }

  count(given?: unknown): number {
    this.#call.meter.beforeOperation();
    const conditions = parseConditions(given);
    if (conditions.length === 0 && this.#scope === undefined)
      return this.#engine.count(this.#layout.name);
    return new LocalScan(this.#layout, this.#scope, conditions, {}).count(
      this.#engine,
      this.#call.meter,
    );
  }

  insert(row: Row): Row {
    this.#call.meter.beforeOperation();
    return this.#layout.toRow(this.#engine.insert(this.#layout.name, this.#ownTuple(row)));
  }

  replace(row: Row): Row {
    this.#call.meter.beforeOperation();
    const layout = this.#layout;
    const tuple = this.#ownTuple(row);
    const previous = this.#changing(this.#primaryKeyOf(tuple));
    // Stored fields that this code does not declare keep their values, so that during a rollout old code does not erase
    // what newer code has written.
    if (previous !== undefined)
      for (const at of layout.undeclaredFields) tuple[at] ??= exactItem(previous, at, previous[at]);
    return layout.toRow(this.#engine.replace(layout.name, tuple));
  }

  update(key: unknown, operations: readonly UpdateOperation[]): Row {
    this.#call.meter.beforeOperation();
    const { name, declared, fixedFields } = this.#layout;
    const parts = this.#ownKey(key);
    const previous = this.#changing(parts);
    const tuple = previous && this.#engine.update(name, parts, operations, fixedFields);
    if (previous === undefined || tuple === undefined) return this.#notFound(key);
    const row = this.#layout.toRow(tuple);
    try {
      if (isDeclaredSpace(declared)) checkUpdatedRow(declared, row);
    } catch (error) {
      // The previous row is put back, because the function may catch the error and still commit.
      this.#engine.replace(name, previous);
      throw error;
    }
    return row;
  }

  upsert(row: Row, operations: readonly UpdateOperation[]): Row {
    this.#call.meter.beforeOperation();
    const tuple = this.#ownTuple(row);
    const key = this.#primaryKeyOf(tuple);
    if (this.#changing(key) !== undefined) return this.update(key, operations);
    return this.#layout.toRow(this.#engine.insert(this.#layout.name, tuple));
  }

  delete(key: unknown): Row | undefined {
    this.#call.meter.beforeOperation();
    const parts = this.#ownKey(key);
    const tuple = this.#changing(parts);
    if (tuple === undefined) return undefined;
    this.#engine.delete(this.#layout.name, parts);
    return this.#layout.toRow(tuple);
  }

  #scan(
    conditions: unknown,
    { first, index, order }: ScanOptions = {},
  ): () => Generator<Tuple, void> {
    if (first !== undefined && (!Number.isSafeInteger(first) || first < 0)) {
      const message = `first must be a non-negative integer, not ${first}.`;
      throw new ClusterError('REQUEST_INVALID', { field: 'first', message });
    }
    const scan = new LocalScan(this.#layout, this.#scope, parseConditions(conditions), {
      index,
      order,
    });
    return () => scan.tuples(this.#engine, this.#call.meter, first ?? Number.POSITIVE_INFINITY);
  }

  /** Returns an index key as a list of values. Throws if it contains a different sharding key than the call's. */
  #ownKey(key: unknown, index?: string): readonly unknown[] {
    const values: readonly unknown[] = Array.isArray(key) ? key : [key];
    const scope = this.#scope;
    if (scope === undefined) return values;
    const { bucketField, stored } = this.#layout;
    const { indexes } = stored.definition;
    const parts =
      (index === undefined ? indexes[0] : indexes.find(({ name }) => name === index))?.parts ?? [];
    scope.requireParts(parts, values);
    // A primary key may start with the bucket id. Callers pass null for it, and the call's bucket is filled in.
    return parts[0]?.field === bucketField && values[0] === null
      ? values.with(0, scope.call.bucketId)
      : values;
  }

  #ownTuple(given: Row): unknown[] {
    const scope = this.#writeScope();
    const layout = this.#layout;
    const { declared, bucketField = 0 } = layout;
    const tuple = layout.toTuple(
      isDeclaredSpace(declared) ? rowToWrite(declared, given) : given,
      given,
    );
    scope.requireRow(tuple);
    tuple[bucketField] = scope.call.bucketId;
    return tuple;
  }

  #primaryKeyOf(tuple: readonly unknown[]): readonly unknown[] {
    return this.#layout.stored.definition.indexes[0]?.parts.map(({ field }) => tuple[field]) ?? [];
  }

  /** Returns the row that a write is about to change, if it exists. Throws if it belongs to another sharding key. */
  #changing(key: readonly unknown[]): Tuple | undefined {
    const scope = this.#writeScope();
    const tuple = this.#engine.get(this.#layout.name, key);
    if (tuple !== undefined) scope.requireRow(tuple);
    return tuple;
  }

  /** Returns the sharding key's scope for a write, or throws if the call may not write to this space. */
  #writeScope(): KeyScope {
    const { fn, mayWrite } = this.#call;
    const { name } = this.#layout;
    if (!mayWrite) {
      const message = `${fn} is a query, and cannot write to space "${name}". Make it a mutation.`;
      throw new ClusterError('WRITE_IN_READ_CALL', { message });
    }
    this.#scans.beforeWrite(name);
    if (this.#scope !== undefined) return this.#scope;
    throw new ClusterError('WRONG_SHARDING_KEY', {
      message:
        `${fn} cannot write to space "${name}", which is not sharded: the change would reach only one replica set. ` +
        'Give the space a sharding key, or write to it on every replica set with vshard.mapCallrw.',
    });
  }

  #notFound(key: unknown): never {
    const shown = showKey(Array.isArray(key) ? key : [key]);
    throw new ClusterError('NOT_FOUND', {
      message: `Space "${this.#layout.name}" has no row with the key ${shown}.`,
    });
  }
}

class ScannedRows implements Iterable<Row> {
  readonly #scan: () => Iterable<Tuple>;
  readonly #layout: SpaceLayout;

  constructor(scan: () => Iterable<Tuple>, layout: SpaceLayout) {
    this.#scan = scan;
    this.#layout = layout;
  }

  *[Symbol.iterator](): Iterator<Row> {
    for (const tuple of this.#scan()) yield this.#layout.toRow(tuple);
  }
}
