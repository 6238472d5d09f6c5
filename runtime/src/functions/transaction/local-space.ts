/** What `tx(space)` returns: the rows of one space within a function's transaction. */

import { positionRow } from '../../crud/core/select/page-position.ts';
import { checkOptions, keysOf } from '../../foundation/check-options.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { copyTuple } from '../../net/core/msgpack/decode-exact.ts';
import { exactItem } from '../../net/core/values/remembered.ts';
import { declaredError, type Written } from '../../roles/api/declared-errors.ts';
import type { AnyJob } from '../../roles/api/defined-job.ts';
import {
  listingOf,
  type Page,
  type PageOptions,
  readPageOptions,
  writeCursor,
} from '../../roles/api/pages.ts';
import { type DefinedSpace, isDeclaredSpace } from '../../roles/api/spaces/define-space.ts';
import { checkUpdatedRow, type Repeat } from '../../roles/api/spaces/space-validator.ts';
import type { OrderOptions, ScanOptions, Transaction } from '../../roles/api/transaction.ts';
import { type Condition, parseConditions } from '../../storage/core/conditions.ts';
import type { UpdateOperation } from '../../storage/core/engine.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { hasPaths } from '../../storage/core/spaces/index-paths.ts';
import { REFERENCE_KEY } from '../../storage/core/spaces/reference-spaces.ts';
import { refuseTotalWrite } from '../../storage/core/spaces/total-definition.ts';
import { isSameKey, showKey } from '../core/call-key.ts';
import type { ScanUse } from '../core/scan-shape.ts';
import type { SpaceMarks } from '../core/space-marks.ts';
import type { CallMeter } from './call-meter.ts';
import { type KeyedCall, KeyScope } from './key-scope.ts';
import {
  countOrPlan,
  type LocalPlan,
  type LocalQuery,
  type PlannedScope,
  planScan,
} from './local-plan.ts';
import { LocalScan } from './local-scan.ts';
import { openRows } from './ranged-rows.ts';
import type { Row, RowReader } from './row-decoder.ts';
import { SliceScope } from './slice-scope.ts';
import { SpaceLayout } from './space-layout.ts';

export interface RunningCall {
  /** The function's full name, `<role>.<function>`. */
  readonly fn: string;
  /** The call's sharding key and bucket. It is undefined for a query over all keys. */
  readonly keyed: KeyedCall | undefined;
  readonly mayWrite: boolean;
  readonly isGuard?: true;
  readonly meter: CallMeter;
  /** The buckets that one slice of a query over all keys may see, in ascending order. */
  readonly buckets?: readonly number[] | undefined;
  /** Whether a query over all keys has asked for the whole copy of a reference space. */
  readonly scansCopy?: true;
  /** Keeps the generated defaults of rows, if the call may be run again. */
  readonly repeat?: Repeat | undefined;
  /** Replaces the decoders, if the call has to know which objects are rows. */
  readonly readerOf?: ((layout: SpaceLayout) => RowReader) | undefined;
}

/** Stores what a mutation enqueues and cancels. */
export interface TransactionJobs {
  enqueue(
    engine: MemoryTransaction,
    call: KeyedCall & { readonly user: string },
    given: readonly [job: AnyJob, input: unknown, options: object | undefined],
    spaces: SpaceMarks,
  ): string;
  /** Replaces the spaces of a job that the transaction has enqueued, unless it has cancelled the job again. */
  setSpaces(engine: MemoryTransaction, id: string, spaces: SpaceMarks): void;
  cancel(engine: MemoryTransaction, call: KeyedCall, id: unknown): boolean;
  /** Runs `work`, and also returns the IDs of the jobs that it enqueues, which a caller can wait for until that time. */
  track<T>(until: number, work: () => T): readonly [result: T, jobs: readonly string[]];
  /** The `until` of the running `track`, or null outside one. */
  readonly awaitedUntil: number | null;
  /** Adds the jobs of a step in another bucket to those that the running `track` returns. */
  adopt(ids: readonly string[]): void;
}

/**
 * Adds `enqueue` and `cancel` to the transaction of a mutation. Returns a function that must be called after the run,
 * because a job also belongs to the spaces that the run opens after it has enqueued the job.
 */
export function addJobs(
  tx: Transaction,
  jobs: TransactionJobs,
  engine: MemoryTransaction,
  {
    call,
    meter,
  }: { readonly call: KeyedCall & { readonly user: string }; readonly meter: CallMeter },
): () => void {
  let enqueued: (readonly [id: string, spaces: SpaceMarks])[] | undefined;
  tx.enqueue = (job, ...[input, options]) => {
    meter.beforeOperation();
    const spaces = spacesOfJobs(meter);
    const id = jobs.enqueue(engine, call, [job, input, options], spaces);
    enqueued ??= [];
    enqueued.push([id, spaces]);
    return id;
  };
  tx.cancel = (id) => {
    meter.beforeOperation();
    return jobs.cancel(engine, call, id);
  };
  return () => {
    if (enqueued === undefined) return;
    const used = spacesOfJobs(meter);
    for (const [id, spaces] of enqueued) if (spaces !== used) jobs.setSpaces(engine, id, used);
  };
}

/** A step's key may equal its caller's by chance, so its spaces count only if the caller has none. */
function spacesOfJobs({ spaces, stepSpaces }: CallMeter): SpaceMarks {
  return spaces.length > 0 ? spaces : stepSpaces;
}

export function openTransaction(engine: MemoryTransaction, call: RunningCall): Transaction {
  let lastSpace: DefinedSpace | undefined;
  let last: LocalSpace | undefined;
  const open = (space: DefinedSpace): LocalSpace => {
    // A function often opens one space several times in a row.
    if (last === undefined || space !== lastSpace) last = new LocalSpace(engine, call, space);
    lastSpace = space;
    return last;
  };
  return open as unknown as Transaction;
}

class LocalSpace {
  readonly #engine: MemoryTransaction;
  readonly #call: RunningCall;
  readonly #layout: SpaceLayout;
  readonly #decoder: RowReader;
  /**
   * Confines access to the call's sharding key. It is undefined where all rows may be read: in a query over all keys,
   * and in a space that is not sharded.
   */
  readonly #scope: KeyScope | undefined;
  readonly #slice: SliceScope | undefined;

  constructor(engine: MemoryTransaction, call: RunningCall, space: DefinedSpace) {
    this.#engine = engine;
    this.#call = call;
    try {
      this.#layout = SpaceLayout.of(engine, space);
    } catch (error) {
      throw this.#failing(error);
    }
    this.#decoder = call.readerOf?.(this.#layout) ?? this.#layout.decoder;
    const refusal = this.#layout.refusal(engine);
    if (refusal !== undefined) throw call.meter.fail(refusal);
    const keyed = this.#layout.bucketField === undefined ? undefined : call.keyed;
    this.#scope = keyed && new KeyScope(keyed, this.#layout);
    const { buckets, meter, fn } = call;
    const layout = this.#layout;
    if (keyed !== undefined) meter.opened(layout.marks);
    if (buckets !== undefined && layout.bucketField !== undefined)
      this.#slice = new SliceScope({ engine, meter, layout, buckets }, layout.bucketField, fn);
  }

  wholeCopy(): LocalSpace {
    return new LocalSpace(this.#engine, { ...this.#call, scansCopy: true }, this.#layout.declared);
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
  getBy(name: string | undefined, key: unknown): Row | undefined {
    this.#call.meter.beforeOperation();
    const index = this.#index(name);
    const handle = this.#engine.find(this.#layout.name, this.#ownKey(key, index), index);
    if (handle === 0) return undefined;
    const { arena } = this.#engine;
    const isOwn =
      (this.#scope ?? this.#slice)?.owns(arena.chunkOf(handle), arena.startOf(handle)) ?? true;
    return isOwn ? this.#rowAt(handle) : undefined;
  }

  select(conditions?: unknown, options: ScanOptions = {}): Row[] {
    this.#call.meter.beforeOperation();
    const first = firstOf(options);
    return this.#scan(this.#plan(this.#conditions(conditions), options), first).all();
  }

  /** Returns the matching rows. Each iteration scans again, so a second loop over the same result is not empty. */
  pairs(conditions?: unknown, options: ScanOptions = {}): Iterable<Row> {
    this.#call.meter.beforeOperation();
    const first = firstOf(options);
    const use = this.#call.mayWrite ? 'writing loop' : 'rows';
    const plan = this.#plan(this.#conditions(conditions), options, use);
    // A range is stable only once its scan has begun, so the loop's writes would show in the later ranges of an `in`.
    if (plan.range.filters !== undefined && this.#call.mayWrite)
      return { [Symbol.iterator]: () => this.#scan(plan, first).all().values() };
    return new ScannedRows(() => this.#scan(plan, first));
  }

  page(given: unknown, options: PageOptions & OrderOptions): Page<Row> {
    this.#call.meter.beforeOperation();
    const layout = this.#layout;
    checkOptions('a page', options, PAGE_OPTIONS);
    const { first, order } = options;
    const index = this.#index(options.index);
    const conditions = this.#conditions(given);
    const listing = listingOf(layout.name, conditions, [this.#scope?.call.key, index, order]);
    const start = readPageOptions(listing, options);
    const plan = this.#storedPlan(conditions, {
      index: start?.index ?? index,
      order,
      after: start?.after,
      use: index === undefined ? 'rows' : undefined,
    });
    const { rows, end } = this.#scan(plan, first + 1).page();
    if (end === undefined) return { rows, next: null };
    const { format } = layout.stored.definition;
    const after = Object.fromEntries(
      plan.order.map(({ field }) => [
        format[field]?.name ?? '',
        exactItem(end, field, end[field] ?? null),
      ]),
    );
    const entry = hasPaths(plan.index)
      ? this.#storedPlan(conditions, { index: plan.index.name, order, after }).after
      : undefined;
    const position = entry ? positionRow(layout.stored.definition, plan.order, entry) : after;
    return { rows, next: writeCursor(listing, { index: plan.index.name, after: position }) };
  }

  count(given?: unknown): number {
    this.#call.meter.beforeOperation();
    const conditions = this.#conditions(given);
    if (conditions.length === 0 && (this.#scope ?? this.#slice) === undefined)
      return this.#engine.count(this.#layout.name);
    // An index does not know how many of its rows are in the buckets of a slice.
    if (this.#slice !== undefined) return this.#scan(this.#plan(conditions, {}, 'count')).count();
    const found = this.#planning(conditions, countOrPlan, undefined);
    return typeof found === 'number' ? found : this.#scan(found).count();
  }

  insert(row: Row): Row {
    this.#call.meter.beforeOperation();
    return this.#put(this.#ownTuple(row), 'insert', row);
  }

  replace(row: Row): Row {
    this.#call.meter.beforeOperation();
    const { undeclaredFields, retiredFields } = this.#layout;
    const tuple = this.#ownTuple(row);
    const handle = this.#changing(this.#primaryKeyOf(tuple));
    // Stored fields that this code does not declare keep their values, so that during a rollout old code does not erase
    // what newer code has written.
    if (handle !== 0 && undeclaredFields.length > 0) {
      const { arena } = this.#engine;
      const previous = copyTuple(arena.chunkOf(handle), arena.startOf(handle));
      for (const at of undeclaredFields) tuple[at] ??= previous[at];
      for (const at of retiredFields) if (at >= 0) tuple[at] = previous[at] ?? null;
    }
    return this.#put(tuple, 'replace', row);
  }

  update(key: unknown, operations: readonly UpdateOperation[]): Row {
    this.#call.meter.beforeOperation();
    const handle = this.#changing(this.#ownKey(key));
    return handle === 0 ? this.#notFound(key) : this.#updateAt(handle, operations);
  }

  upsert(row: Row, operations: readonly UpdateOperation[]): Row {
    this.#call.meter.beforeOperation();
    const tuple = this.#ownTuple(row);
    const handle = this.#changing(this.#primaryKeyOf(tuple));
    if (handle !== 0) return this.#updateAt(handle, operations);
    return this.#put(tuple, 'insert', row);
  }

  delete(key: unknown): Row | undefined {
    this.#call.meter.beforeOperation();
    const handle = this.#changing(this.#ownKey(key));
    if (handle === 0) return undefined;
    const row = this.#rowAt(handle);
    this.#engine.deleteAt(this.#layout.name, handle);
    return row;
  }

  #put(tuple: readonly unknown[], change: 'insert' | 'replace', row: Row): Row {
    try {
      return this.#rowAt(this.#engine.put(this.#layout.name, tuple, change));
    } catch (error) {
      throw this.#restated(error, { row });
    }
  }

  /** Restates an error in the declaration's terms. SCHEMA_STALE fails the whole call, even if the function catches it. */
  #restated(thrown: unknown, written?: Written): unknown {
    const { view, access } = this.#layout;
    const isPlain = access.kind === 'always' && !view.isRenamed;
    return this.#failing(isPlain ? thrown : declaredError(view, thrown, written));
  }

  #failing(error: unknown): unknown {
    const isStale = error instanceof ClusterError && error.code === 'SCHEMA_STALE';
    return isStale ? this.#call.meter.fail(error) : error;
  }

  #updateAt(handle: number, operations: readonly UpdateOperation[]): Row {
    const { name, declared, fixedFields, view } = this.#layout;
    const changes = view.storedOperations(operations);
    let row: Row;
    try {
      row = this.#rowAt(this.#engine.updateAt(name, handle, changes, fixedFields));
    } catch (error) {
      throw this.#restated(error, { operations });
    }
    const previous = this.#engine.replaced;
    try {
      if (isDeclaredSpace(declared)) checkUpdatedRow(declared, row);
    } catch (error) {
      // The previous row is put back, because the function may catch the error and still commit.
      this.#engine.putBack(name, previous);
      throw error;
    }
    return row;
  }

  #rowAt(handle: number): Row {
    const { arena } = this.#engine;
    const key = this.#scope?.call.key[0];
    const decoder = this.#decoder;
    const row = decoder.decode(arena.chunkOf(handle), arena.startOf(handle), key);
    const misfit = decoder.misfitIn(row);
    if (misfit !== undefined) throw this.#call.meter.fail(misfit);
    return row;
  }

  /** Every scan and count begins here. */
  #conditions(given: unknown): readonly Condition[] {
    const { fn, keyed, scansCopy } = this.#call;
    if (this.#layout.isReference && keyed === undefined && scansCopy !== true) {
      throw new ClusterError('NOT_SUPPORTED', {
        message:
          `${fn} is a queryAll, so each of its parts would find the same rows in reference space "${this.#layout.name}". ` +
          'Look rows up with get or getBy, scan the space in a query with "by: reference", or use tx(space).wholeCopy() if merge allows for the repeats.',
      });
    }
    return parseConditions(this.#layout.view.storedConditions(given));
  }

  /** Returns the stored name of an index, and throws if it is not stored as it is declared. */
  #index(name: string | undefined): string | undefined {
    const index = this.#layout.view.storedIndex(name);
    if (index !== undefined && this.#layout.access.staleIndexes.includes(index))
      throw this.#staleIndex(index);
    return index;
  }

  #staleIndex(index: string): ClusterError {
    const error = this.#layout.view.stale([`index "${index}" is not stored as it is declared`]);
    return this.#call.meter.fail(error);
  }

  #plan(
    conditions: readonly Condition[],
    { index, order }: OrderOptions,
    use: ScanUse = 'rows',
  ): LocalPlan {
    return this.#storedPlan(conditions, {
      index: this.#index(index),
      order,
      after: undefined,
      use: index === undefined ? use : undefined,
    });
  }

  #storedPlan(conditions: readonly Condition[], query: LocalQuery): LocalPlan {
    return this.#planning(conditions, planScan, query);
  }

  #planning<Query, Plan>(
    conditions: readonly Condition[],
    plan: (planned: PlannedScope, asked: readonly Condition[], query: Query) => Plan,
    query: Query,
  ): Plan {
    const { view, access, stored } = this.#layout;
    if (access.staleIndexes.length > 0) {
      const operands = conditions.map(({ operand }) => operand);
      const stale = view.staleIndexIn(stored.definition, operands);
      if (stale !== undefined) throw this.#staleIndex(stale);
    }
    try {
      return plan(
        { engine: this.#engine, layout: this.#layout, scope: this.#scope },
        conditions,
        query,
      );
    } catch (error) {
      throw this.#restated(error);
    }
  }

  #scan({ range, suggestion }: LocalPlan, first?: number): LocalScan {
    const { name: space } = this.#layout;
    const key = this.#scope?.call.key[0];
    const batches = this.#slice?.open(range) ?? openRows(this.#engine, space, range);
    const { meter } = this.#call;
    const source = { batches, meter, space: this.#layout, decoder: this.#decoder, key, suggestion };
    return new LocalScan(source, range, first);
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
    const { bucketField = 0 } = this.#layout;
    let tuple: unknown[];
    try {
      tuple = this.#layout.toTuple(given, this.#call.repeat);
    } catch (error) {
      throw this.#failing(error);
    }
    if (scope === undefined) return tuple;
    scope.requireRow(tuple);
    tuple[bucketField] = scope.call.bucketId;
    return tuple;
  }

  #primaryKeyOf(tuple: readonly unknown[]): readonly unknown[] {
    return this.#layout.stored.definition.indexes[0]?.parts.map(({ field }) => tuple[field]) ?? [];
  }

  /** Returns the handle of the row that a write is about to change, or 0. Throws if it has another sharding key. */
  #changing(key: readonly unknown[]): number {
    const scope = this.#writeScope();
    const handle = this.#engine.find(this.#layout.name, key);
    const { arena } = this.#engine;
    if (handle !== 0) scope?.requireStored(arena.chunkOf(handle), arena.startOf(handle));
    return handle;
  }

  /** Returns the sharding key's scope for a write, or throws if the call may not write. A reference space has no scope. */
  #writeScope(): KeyScope | undefined {
    const { fn, mayWrite } = this.#call;
    const { name, stored } = this.#layout;
    refuseTotalWrite(stored.definition);
    if (!mayWrite) {
      const message = this.#call.isGuard
        ? `The guard of ${fn} cannot write to space "${name}".`
        : `${fn} is a query, and cannot write to space "${name}". Make it a mutation.`;
      throw new ClusterError('WRITE_IN_READ_CALL', { message });
    }
    if (this.#scope !== undefined) return this.#scope;
    if (this.#layout.isReference) {
      this.#openReference();
      return undefined;
    }
    throw new ClusterError('WRONG_SHARDING_KEY', {
      message:
        `${fn} cannot write to space "${name}", which is not sharded: the change would reach only one replica set. ` +
        "Give the space a sharding key, declare it with shardingKey: 'everywhere', or write to it on every replica set with vshard.mapCallrw.",
    });
  }

  #openReference(): void {
    const { fn, keyed } = this.#call;
    const { name } = this.#layout;
    const key = keyed?.key ?? [];
    if (!isSameKey(key, [REFERENCE_KEY])) {
      throw new ClusterError('WRONG_SHARDING_KEY', {
        message:
          `${fn} was called for the sharding key ${showKey(key)}, so it can only read reference space "${name}". ` +
          'Write to it in a mutation with "by: reference", or enqueue a mutation job with "by: reference".',
      });
    }
    this.#engine.references.open(name);
  }

  #notFound(key: unknown): never {
    const shown = showKey(Array.isArray(key) ? key : [key]);
    throw new ClusterError('NOT_FOUND', {
      message: `Space "${this.#layout.name}" has no row with the key ${shown}.`,
    });
  }
}

const SCAN_OPTIONS = keysOf<ScanOptions>({ index: 0, order: 0, first: 0 });
const PAGE_OPTIONS = [...SCAN_OPTIONS, 'after'];

function firstOf(options: ScanOptions): number | undefined {
  checkOptions('a select', options, SCAN_OPTIONS);
  const { first } = options;
  if (first === undefined || (Number.isSafeInteger(first) && first >= 0)) return first;
  const message = `first must be a non-negative integer, not ${first}.`;
  throw new ClusterError('REQUEST_INVALID', { field: 'first', message });
}

class ScannedRows implements Iterable<Row> {
  readonly #scan: () => LocalScan;

  constructor(scan: () => LocalScan) {
    this.#scan = scan;
  }

  [Symbol.iterator](): Iterator<Row> {
    return this.#scan().each();
  }
}
