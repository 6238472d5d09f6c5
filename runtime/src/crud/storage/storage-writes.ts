/**
 * Serves crud writes on the storage that owns the bucket. Each request is one transaction.
 *
 * A router may retry a write only if nothing was written. A thrown error does not prove that, because in general a
 * function that a router calls on a storage can write first and throw later. So a failure that is known to have written
 * nothing is returned to the router as a result, and not thrown.
 */

import type { Turns } from '../../foundation/async/turns.ts';
import { ClusterError } from '../../foundation/errors.ts';
import {
  copyTuple,
  decodeAs,
  exactOperations,
  exactTuple,
  listOf,
  plainValue,
} from '../../net/core/msgpack/decode-exact.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { exactItem } from '../../net/core/values/remembered.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import type { DeclaredSpace } from '../../roles/api/spaces/define-space.ts';
import type { SpaceStorage } from '../../sharding/spaces/space-access.ts';
import type { Transaction, UpdateOperation } from '../../storage/core/engine.ts';
import { copyFields } from '../../storage/core/memory/tuples/copy-fields.ts';
import { fieldCount } from '../../storage/core/memory/tuples/raw-values.ts';
import { refuseOwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import { encodeTuple } from '../../storage/core/spaces/tuple-bytes.ts';
import { SMALL_BATCH_ROWS } from '../core/batch-limits.ts';
import { bucketFieldOf, type CrudSpace, primaryOf } from '../core/crud-space.ts';
import { fixedFieldsOf } from '../core/sharding-key.ts';
import type {
  Change,
  RowError,
  RowsResult,
  Stale,
  WriteManyRequest,
  WriteManyResult,
  WriteRequest,
} from '../core/storage-messages.ts';
import type { CrudKeys } from '../top/crud-keys.ts';
import { type CheckedFields, writeChecked } from './checked-fields.ts';
import { openCrudSpace } from './storage-spaces.ts';

type Operations = readonly UpdateOperation[];

export interface StorageWritesOptions {
  readonly storage: () => SpaceStorage;
  readonly checksBucket: () => boolean;
  /** The queue that gives each large batch request its own turn of the event loop, so other work runs in between. */
  readonly turns: Turns;
  readonly crudKeys?: CrudKeys | undefined;
  readonly declaredSpaces?: (() => readonly DeclaredSpace[]) | undefined;
}

export class StorageWrites {
  readonly #options: StorageWritesOptions;

  constructor(options: StorageWritesOptions) {
    this.#options = options;
  }

  async write(request: WriteRequest): Promise<RowsResult | Stale> {
    refuseOwnSpace(request.space);
    const { storage, crudKeys } = this.#options;
    crudKeys?.write(request);
    const values = decodeAs(exactTuple, request.values) as Tuple;
    const operations =
      request.operations === null ? [] : (decodeAs(exactOperations, request.operations) as never);
    return storage().write((transaction) => {
      const space = openCrudSpace(transaction, request);
      if ('kind' in space) return space;
      const kept = fixedFieldsOf(space, this.#options.checksBucket());
      const tuple = change(transaction, space, {
        change: request.change,
        values,
        operations,
        kept,
        preserved: request.preserved,
        retired: request.retired,
        checked: this.#checkedFields(request),
      });
      const rows = new MsgpackWriter();
      if (tuple !== undefined) addRow(rows, space, tuple, request.fields);
      return { rows: rows.take() };
    });
  }

  /** Writes every row that can be written, unless a failed row stops or rolls back the others. */
  async writeMany(request: WriteManyRequest): Promise<WriteManyResult | Stale> {
    refuseOwnSpace(request.space);
    const { storage, turns } = this.#options;
    if (fieldCount(request.tuples, 0) > SMALL_BATCH_ROWS) await turns.next();
    try {
      return await storage().write((transaction) => {
        const written = this.#writeEach(transaction, request);
        const isKept = 'kind' in written || written.errors.length === 0 || !request.rollbackOnError;
        if (!isKept) throw new TakenBack(written);
        return written;
      });
    } catch (error) {
      if (error instanceof TakenBack) return takeBack(error.written, request);
      throw error;
    }
  }

  /** A dry run of `writeMany`: reports the same errors, from a transaction that is rolled back. */
  async checkMany(request: WriteManyRequest): Promise<WriteManyResult | Stale> {
    refuseOwnSpace(request.space);
    const { storage, turns } = this.#options;
    await turns.next();
    try {
      return await storage().write((transaction) => {
        const written = this.#writeEach(transaction, { ...request, fields: 'none' });
        if ('kind' in written) return written;
        throw new TakenBack(written);
      });
    } catch (error) {
      if (error instanceof TakenBack) return error.written;
      throw error;
    }
  }

  /**
   * Reserves primary keys for the tuples by advancing the space's sequence, without inserting them. Returns
   * `[bucket, key]` for each tuple. A client that inserts with these keys can repeat a write whose outcome is unknown
   * without creating duplicate rows.
   */
  async reserveKeys(request: WriteManyRequest): Promise<WriteManyResult | Stale> {
    refuseOwnSpace(request.space);
    const tuples = decodeAs(listOf(exactTuple), request.tuples) as readonly Tuple[];
    return this.#options.storage().write((transaction) => {
      const space = openCrudSpace(transaction, request);
      if ('kind' in space) return space;
      const { sequence, parts } = primaryOf(space);
      if (sequence === undefined) {
        const message = `The primary index of "${request.space}" has no sequence.`;
        throw new ClusterError('REQUEST_INVALID', { field: 'space', message });
      }
      const rows = new MsgpackWriter();
      for (const tuple of tuples) {
        const key = plainValue(tuple[parts[0]?.field ?? 0] ?? null);
        if (typeof key === 'bigint' || Number.isSafeInteger(key))
          transaction.passSequence(sequence, key as bigint | number);
        rows.value([tuple[bucketFieldOf(space)] ?? null, key ?? transaction.nextOf(sequence)]);
      }
      return { rows: rows.take(), errors: [] };
    });
  }

  /** Deletes all rows. Returns false if the space does not exist. */
  async truncate(space: string): Promise<boolean> {
    refuseOwnSpace(space);
    return this.#options.storage().write((transaction) => {
      if (transaction.space(space) === undefined) return false;
      transaction.truncate(space);
      return true;
    });
  }

  #checkedFields(request: WriteRequest | WriteManyRequest): CheckedFields | undefined {
    const { space, change: kind, checkedFields: names } = request;
    if (names === undefined || (kind !== 'update' && kind !== 'upsert')) return undefined;
    const declared = this.#options.declaredSpaces?.().find(({ name }) => name === space);
    return declared && { declared, names };
  }

  #writeEach(transaction: Transaction, request: WriteManyRequest): WriteManyResult | Stale {
    const space = openCrudSpace(transaction, request);
    if ('kind' in space) return space;
    const tuples = decodeAs(listOf(exactTuple), request.tuples) as readonly Tuple[];
    const operations =
      request.operations === null
        ? []
        : (decodeAs(listOf(exactOperations), request.operations) as Operations[]);
    const rows = new MsgpackWriter();
    const errors: RowError[] = [];
    const moved: Moved[] = [];
    const checked = this.#checkedFields(request);
    const kept = fixedFieldsOf(space, this.#options.checksBucket());
    for (const [at, values] of tuples.entries()) {
      if (errors.length > 0 && request.stopOnError) {
        errors.push(leftOut(at));
        continue;
      }
      const one = {
        change: request.change,
        values,
        operations: operations[at] ?? [],
        kept,
        preserved: request.preserved,
        retired: request.retired,
        checked,
      };
      try {
        const tuple = change(transaction, space, one);
        if (tuple !== undefined) addRow(rows, space, tuple, request.fields);
      } catch (error) {
        if (isElsewhere(error)) moved.push(movedBy(at, error));
        else errors.push(failed(at, error));
      }
    }
    // If any row's bucket is not writable here, the whole request is rolled back. The error lists all such rows, so
    // that the router can reroute them in one retry.
    if (moved.length > 0) throw notHere(moved);
    return { rows: rows.take(), errors };
  }
}

interface OneChange {
  readonly change: Change;
  /** A tuple or a key. */
  readonly values: Tuple;
  readonly operations: Operations;
  /** Fields that the operations must not change. */
  readonly kept: readonly number[];
  readonly preserved: WriteRequest['preserved'];
  readonly retired: WriteRequest['retired'];
  readonly checked: CheckedFields | undefined;
}

/**
 * Applies one change, and returns the resulting row or, for a delete, the old row. Returns undefined for an upsert, or
 * if the key does not exist.
 */
function change(transaction: Transaction, space: CrudSpace, one: OneChange): Tuple | undefined {
  const { checked } = one;
  if (checked === undefined) return apply(transaction, space, one);
  return writeChecked(transaction, space, { ...one, checked }, () =>
    apply(transaction, space, one),
  );
}

function apply(
  transaction: Transaction,
  space: CrudSpace,
  { change: kind, values, operations, kept, preserved, retired }: OneChange,
): Tuple | undefined {
  const { name } = space.definition;
  switch (kind) {
    case 'insert':
      return transaction.insert(name, values);
    case 'replace':
      return transaction.replace(
        name,
        (preserved ?? retired)
          ? withStored(transaction, space, values, { preserved, retired })
          : values,
      );
    case 'update':
      return transaction.update(name, values, operations, kept, copyTuple);
    case 'delete':
      return transaction.delete(name, values, copyTuple);
    default:
      transaction.upsert(name, values, operations, kept);
      return undefined;
  }
}

function withStored(
  transaction: Transaction,
  space: CrudSpace,
  values: Tuple,
  { preserved = [], retired = [] }: Pick<OneChange, 'preserved' | 'retired'>,
): readonly unknown[] {
  const key = primaryOf(space).parts.map(({ field }) => values[field]);
  const stored = transaction.get(space.definition.name, key);
  if (stored === undefined) return values;
  return values.map((value, at) =>
    (value === null && preserved.includes(at)) || retired.includes(at)
      ? exactItem(stored, at, stored[at] ?? null)
      : value,
  );
}

function addRow(
  rows: MsgpackWriter,
  { definition }: CrudSpace,
  tuple: Tuple,
  fields: WriteRequest['fields'],
): void {
  if (fields === 'none') return;
  if (fields === null) return encodeTuple(definition, tuple, rows);
  const whole = new MsgpackWriter();
  encodeTuple(definition, tuple, whole);
  copyFields(rows, fields, { bytes: whole.bytes, start: 0, end: whole.length });
}

/** A row whose bucket is not writable here, with the bucket's new owner if that is known. */
export interface Moved {
  readonly at: number;
  readonly destination: unknown;
  /** Whether the bucket is still here, but moving or locked. */
  readonly isHere: boolean;
}

function movedBy(at: number, { code, details }: ClusterError): Moved {
  return { at, destination: details?.['destination'], isHere: code === 'BUCKET_MOVING' };
}

function isElsewhere(error: unknown): error is ClusterError {
  const isRefusal = error instanceof ClusterError;
  return isRefusal && (error.code === 'WRONG_BUCKET' || error.code === 'BUCKET_MOVING');
}

function notHere(moved: readonly Moved[]): ClusterError {
  return new ClusterError('WRONG_BUCKET', {
    message: `The buckets of ${moved.length} rows are moving, locked, or not on this replica set.`,
    details: { moved, isHere: moved.every(({ isHere }) => isHere) },
  });
}

/** Converts an error to a row error. `MEMORY_FULL` and `READ_ONLY` are not specific to one row, so they fail the request. */
function failed(at: number, error: unknown): RowError {
  if (!(error instanceof ClusterError) || ['MEMORY_FULL', 'READ_ONLY'].includes(error.code))
    throw error;
  const { code, message, field } = error;
  return { at, kind: 'failed', code, message, ...(field === undefined ? {} : { field }) };
}

function leftOut(at: number): RowError {
  const message = 'The row was not written, because an earlier row of the request failed.';
  return { at, kind: 'left-out', code: 'REQUEST_INVALID', message };
}

class TakenBack extends Error {
  readonly written: WriteManyResult;

  constructor(written: WriteManyResult) {
    super('a row of a batch failed');
    this.written = written;
  }
}

function takeBack({ errors }: WriteManyResult, request: WriteManyRequest): WriteManyResult {
  const count = fieldCount(request.tuples, 0);
  const message = 'The row was rolled back, because another row of the request failed.';
  const failedAt = new Set(errors.map(({ at }) => at));
  const others = Array.from({ length: count }, (_, at) => at)
    .filter((at) => !failedAt.has(at))
    .map((at): RowError => ({ at, kind: 'taken-back', code: 'REQUEST_INVALID', message }));
  return { rows: new Uint8Array(), errors: [...errors, ...others] };
}
