/**
 * Implements the `*_many` writes. A batch of rows is split into slices, which are written one after another. Each
 * replica set writes its part of a slice in one independent transaction. Between slices, routers and storages are free
 * for other work, such as serving other requests and renewing their leadership leases.
 *
 * If a replica set rejects its rows because a bucket is moving or its leader has changed, only those rows are retried.
 */

import { assert } from '../../foundation/assert.ts';
import type { Turns } from '../../foundation/async/turns.ts';
import { ClusterError, type ErrorCode } from '../../foundation/errors.ts';
import { encode, MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import { refuseTotalWrite } from '../../storage/core/spaces/total-definition.ts';
import { requireFewOperations } from '../../storage/core/tuple-update-operations.ts';
import { FAILED_ROWS_MAX, requireRollbackSize } from '../core/batch-limits.ts';
import type { CrudOptions } from '../core/call-options.ts';
import { widestOf } from '../core/common-space.ts';
import { type CrudSpace, schemaHash } from '../core/crud-space.ts';
import { fieldNumbers, preservedFields, retiredFields } from '../core/fields.ts';
import type {
  Refused,
  RowError,
  Stale,
  StorageAnswer,
  WriteManyRequest,
  WriteManyResult,
} from '../core/storage-messages.ts';
import type { Moved } from '../storage/storage-writes.ts';
import { Batch } from './batch.ts';
import { type CrudRows, returnedFields, rowsOf, toValues } from './crud-rows.ts';
import { type GivenRow, type Operations, type Placed, placeGivenRow } from './place-rows.ts';
import type { SendRequest, SpaceRequests } from './space-requests.ts';
import { DEFAULT_GROUP, type StorageCalls } from './storage-calls.ts';

export type ManyChange = WriteManyRequest['change'];

export interface ManyRow {
  readonly row: GivenRow;
  /** The update operations of an `upsert`. */
  readonly operations?: Operations | undefined;
}

/** A row that was not written, and why. */
export interface ManyError {
  /** The index of the row in the request. */
  readonly at: number;
  /** The row as the caller passed it. */
  readonly row: GivenRow;
  /** The row as a tuple with its bucket id, or undefined if the bucket could not be computed. */
  readonly tuple: Tuple | undefined;
  readonly kind: RowError['kind'];
  readonly code: ErrorCode;
  readonly message: string;
  readonly field: string | undefined;
}

export interface ManyOutcome {
  readonly written: CrudRows;
  /** The number of written rows. It is counted even if the caller asked for no rows in the result. */
  readonly count: number;
  readonly errors: readonly ManyError[];
}

interface NumberedRow extends ManyRow {
  readonly at: number;
}

interface Pending extends NumberedRow {
  readonly placed: Placed;
  /** The row's update operations, converted to values that MessagePack can encode. */
  readonly changes: Tuple;
}

/** Why a row is not sent. */
type Reason = Pick<ManyError, 'kind' | 'code' | 'message'>;

const leftOut: Reason = {
  kind: 'left-out',
  code: 'REQUEST_INVALID',
  message: 'The row was not written, because another row of the request failed.',
};

const NO_CHANGES: Tuple = [];

/** The placeholder for a replica set UUID when a bucket has no known owner. */
const NOBODY = '';
const noOwner: Refused = {
  kind: 'refused',
  code: 'WRONG_BUCKET',
  message: 'no replica set is known to have the buckets.',
};

export class ManyOperations {
  readonly #requests: SpaceRequests;
  readonly #calls: StorageCalls;
  readonly #turns: Turns;
  readonly #rollbackRowsMax: (() => number | undefined) | undefined;

  constructor(
    requests: SpaceRequests,
    calls: StorageCalls,
    turns: Turns,
    rollbackRowsMax?: () => number | undefined,
  ) {
    this.#rollbackRowsMax = rollbackRowsMax;
    this.#turns = turns;
    this.#requests = requests;
    this.#calls = calls;
  }

  async write(
    change: ManyChange,
    name: string,
    rows: readonly ManyRow[] | Batch<ManyRow>,
    options: CrudOptions,
  ): Promise<ManyOutcome> {
    let batch = Batch.of(rows);
    if (batch.count === 0) {
      const message = 'At least one row is expected.';
      throw new ClusterError('REQUEST_INVALID', { field: 'tuples', message });
    }
    if (options.rollbackOnError === true) {
      requireRollbackSize(batch.count, this.#rollbackRowsMax?.());
      batch = await batch.joined(this.#turns);
    }
    const call = { change, name, options, calls: this.#calls, requests: this.#requests };
    const isRefused = batch.isSplit && !(await this.#check(call, batch));
    const work = new ManyWork(call, isRefused);
    for await (const slice of batch.inTurns(this.#turns)) await work.write(slice);
    return work.outcome();
  }

  /**
   * Reads all slices before the first is written, so that a malformed row fails the call before anything is written.
   * Returns false if `stopOnError` is set and some row cannot be sent.
   */
  async #check(call: ManyWorkOptions, batch: Batch<ManyRow>): Promise<boolean> {
    let isSendable = true;
    for await (const slice of batch.inTurns(this.#turns)) {
      if (!isSendable || call.options.stopOnError !== true) continue;
      const trial = new ManyWork(call, true);
      await trial.write(slice);
      isSendable = trial.outcome().errors.every(({ kind }) => kind !== 'failed');
    }
    return isSendable;
  }
}

interface ManyWorkOptions {
  readonly change: ManyChange;
  readonly name: string;
  readonly options: CrudOptions;
  readonly calls: StorageCalls;
  readonly requests: SpaceRequests;
}

/** The state of one batch call: the rows that are left, and the outcome of the others. */
class ManyWork {
  readonly #options: ManyWorkOptions;
  readonly #written = new MsgpackWriter();
  readonly #errors: ManyError[] = [];
  readonly #sendsNothing: boolean;
  /** The replica sets that get no further slices of this batch, each with the error to report for its skipped rows. */
  readonly #closed = new Map<string, Reason>();
  /**
   * The replica sets that have failed during the current slice. They are added to `#closed` only when the slice ends,
   * so retries within this slice can still be sent to them.
   */
  readonly #closing = new Map<string, Reason>();
  /** The replica sets that rejected their rows in the latest attempt, with an error that allows a retry. */
  readonly #refusing = new Set<string>();
  /** Set to the error for all remaining rows once no further slice can be sent to any replica set. */
  #ended: Reason | undefined;
  #count = 0;
  #writtenCount = 0;
  /** The rows of the current slice that still have to be sent. */
  #left: readonly NumberedRow[] = [];
  /** The schema whose format describes the returned rows. It is undefined until the first slice is sent. */
  #space: CrudSpace | undefined;

  constructor(options: ManyWorkOptions, sendsNothing: boolean) {
    this.#options = options;
    this.#sendsNothing = sendsNothing;
  }

  /** Writes the next slice of the batch. The call's timeout applies to each slice separately. */
  async write(rows: readonly ManyRow[]): Promise<void> {
    const { name, options, requests } = this.#options;
    this.#requireFewErrors();
    this.#left = rows.map(({ row, operations }, at) => ({ row, operations, at: this.#count + at }));
    this.#count += rows.length;
    if (this.#ended !== undefined) {
      this.#skip(this.#left, this.#ended);
      return;
    }
    try {
      await requests.run(name, options, (space, isLast) => {
        refuseTotalWrite(space.definition);
        return this.#make(space, isLast);
      });
    } catch (error) {
      if (this.#space === undefined || !(error instanceof ClusterError)) throw error;
      this.#giveUp(error);
    }
    for (const [set, reason] of this.#closing) this.#closed.set(set, reason);
  }

  #requireFewErrors(): void {
    const { length } = this.#errors;
    if (length <= FAILED_ROWS_MAX) return;
    const first = this.#errors.find(({ kind }) => kind === 'failed') ?? this.#errors[0];
    throw new ClusterError('PARTLY_DONE', {
      message: `The batch stopped at the limit of ${FAILED_ROWS_MAX} failed rows. Of its first ${this.#count} rows, ${this.#count - length} are known to be written; later rows were not sent. The first error: ${first?.message ?? ''}`,
    });
  }

  #skip(rows: readonly NumberedRow[], reason: Reason): void {
    for (const row of rows) this.#errors.push({ ...placeOf(row), ...reason, field: undefined });
  }

  #make(space: CrudSpace, isLast: boolean): SendRequest<null> {
    // This call only validates the option `fields`, so that an unknown field name throws before anything is written.
    returnedFields(space, this.#options.options);
    const pending = this.#place(space, isLast);
    return (timeoutMs) => this.#sendAll(space, pending, timeoutMs);
  }

  async #sendAll(
    space: CrudSpace,
    pending: readonly Pending[],
    timeoutMs: number,
  ): Promise<StorageAnswer<null>> {
    // While a space is being altered, an earlier attempt may have used a schema version with more fields than `space`.
    // The result must describe the rows of that attempt too, so the widest format seen so far is kept.
    this.#space = widestOf([space, this.#space ?? space]) ?? space;
    this.#left = [];
    this.#refusing.clear();
    const answers = await Promise.all(
      [...this.#bySet(pending)].map(([set, rows]) => this.#send(space, { set, rows, timeoutMs })),
    );
    return answers.find((answer) => answer !== undefined) ?? { kind: 'done', result: null };
  }

  /**
   * Fails the rows of this slice that are still unwritten. Later slices skip the replica sets that caused the failure,
   * because each slice would otherwise wait for the same failure again.
   */
  #giveUp(error: ClusterError): void {
    for (const row of this.#left) this.#errors.push(errorOf(row, error));
    if (this.#refusing.size === 0) this.#ended = afterFailure(error);
    for (const set of this.#refusing) this.#closing.set(set, afterFailure(error));
    this.#refusing.clear();
  }

  outcome(): ManyOutcome {
    const { name, options } = this.#options;
    const space = this.#space;
    if (space === undefined) throw new ClusterError('SCHEMA_MISSING', { details: { space: name } });
    const fields = fieldNumbers(space.definition, options.fields);
    const written = rowsOf(space, this.#written.take(), fields);
    return { written, count: this.#writtenCount, errors: this.#errors };
  }

  /**
   * Computes the bucket of each row, and returns the rows to send. A row whose bucket cannot be computed gets an error.
   * With `stopOnError` or `rollbackOnError`, such an error means that no row is sent.
   */
  #place(space: CrudSpace, isLast: boolean): readonly Pending[] {
    const { options, calls } = this.#options;
    const { group = DEFAULT_GROUP, skipsNullability } = options;
    const placing = {
      skipsNullability,
      bucketCount: calls.bucketCount(group),
      checksBucket: options.checksBucket ?? calls.checksBucket(),
    };
    const pending: Pending[] = [];
    for (const one of this.#left) {
      try {
        const { row, operations, at } = one;
        requireFewOperations(operations?.length ?? 0);
        const placed = placeGivenRow(space, row, placing);
        const changes = operations === undefined ? NO_CHANGES : toValues(operations, 'operations');
        pending.push({ row, operations, at, placed, changes });
      } catch (error) {
        if (!isLast || !(error instanceof ClusterError)) throw error;
        this.#errors.push(errorOf(one, error));
      }
    }
    return this.#sendable(pending);
  }

  #sendable(pending: readonly Pending[]): readonly Pending[] {
    const { stopOnError, rollbackOnError = false } = this.#options.options;
    const isWhole = pending.length === this.#left.length;
    const isStopped = !isWhole && (stopOnError === true || rollbackOnError);
    if (!isStopped && !this.#sendsNothing) return pending;
    if (!this.#sendsNothing) this.#ended = leftOut;
    this.#skip(pending, rollbackOnError ? { ...leftOut, kind: 'taken-back' } : leftOut);
    return [];
  }

  #bySet(pending: readonly Pending[]): ReadonlyMap<string, readonly Pending[]> {
    const { options, calls } = this.#options;
    const { group = DEFAULT_GROUP } = options;
    const sets = new Map<string, Pending[]>();
    for (const row of pending) {
      const set = calls.ownerOf(group, row.placed.bucketId) ?? NOBODY;
      const rows = sets.get(set);
      if (rows === undefined) sets.set(set, [row]);
      else rows.push(row);
    }
    return sets;
  }

  /** Sends rows to one replica set. Returns why they must be retried, or undefined if every row has an outcome. */
  async #send(
    space: CrudSpace,
    to: { readonly set: string; readonly rows: readonly Pending[]; readonly timeoutMs: number },
  ): Promise<Refused | Stale | undefined> {
    const { set, rows, timeoutMs } = to;
    const { options, calls } = this.#options;
    const closed = this.#closed.get(set);
    if (closed !== undefined) {
      this.#skip(rows, closed);
      return undefined;
    }
    if (set === NOBODY) {
      this.#keep(set, rows);
      const ids = rows.map(({ placed }) => placed.bucketId);
      return calls.lost(options.group ?? DEFAULT_GROUP, ids) ?? noOwner;
    }
    const request = this.#request(space, rows);
    const fn = options.preparation ?? 'writeMany';
    const call = { fn, mode: 'write', request, timeoutMs, options } as const;
    try {
      const { answer } = await calls.ofReplicaSet<WriteManyResult>(set, call);
      if (answer.kind === 'done') {
        this.#take(set, rows, answer.result);
        return undefined;
      }
      this.#keep(set, rows);
      return answer.kind === 'refused' ? this.#learn(rows, answer) : answer;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      for (const row of rows) this.#errors.push(errorOf(row, error));
      this.#closing.set(set, afterFailure(error));
      return undefined;
    }
  }

  /** Queues the rows that a replica set has rejected for the next attempt, and records that set as rejecting. */
  #keep(set: string, rows: readonly Pending[]): void {
    this.#left = [...this.#left, ...rows];
    this.#refusing.add(set);
  }

  /**
   * Updates the bucket routes with the new owners that a storage's rejection names, and returns the reason to retry.
   */
  #learn(rows: readonly Pending[], refused: Refused): Refused {
    const { options, calls } = this.#options;
    const { group = DEFAULT_GROUP } = options;
    let reason = refused;
    for (const { at, destination } of (refused.details?.['moved'] ?? []) as readonly Moved[]) {
      const { bucketId = 0 } = rows[at]?.placed ?? {};
      if (typeof destination === 'string') calls.moved(group, bucketId, destination);
      else reason = calls.lost(group, [bucketId]) ?? reason;
    }
    return reason;
  }

  #request(space: CrudSpace, rows: readonly Pending[]): WriteManyRequest {
    const { change, name, options } = this.#options;
    const preserved = preservedFields(space.definition, change, options.knownFields);
    const retired = retiredFields(space.definition, change, options.retiredFields);
    return {
      space: name,
      hash: schemaHash(space),
      ...(preserved && { preserved }),
      ...(retired && { retired }),
      ...(options.checkedFields && { checkedFields: options.checkedFields }),
      change,
      tuples: encode(rows.map(({ placed }) => placed.values)),
      operations: change === 'upsert' ? encode(rows.map(({ changes }) => changes)) : null,
      fields: returnedFields(space, options),
      stopOnError: options.stopOnError ?? false,
      rollbackOnError: options.rollbackOnError ?? false,
    };
  }

  #take(set: string, rows: readonly Pending[], { rows: written, errors }: WriteManyResult): void {
    if (errors.length > 0 && this.#options.options.stopOnError === true)
      this.#closing.set(set, leftOut);
    this.#written.raw(written, 0, written.length);
    this.#writtenCount += rows.length - errors.length;
    for (const { at, kind, code, message, field } of errors) {
      const row = rows[at];
      assert(row !== undefined, 'each error must refer to a row that was sent');
      this.#errors.push({ ...placeOf(row), kind, code, message, field });
    }
  }
}

function placeOf(
  one: NumberedRow & Partial<Pick<Pending, 'placed'>>,
): Pick<ManyError, 'at' | 'row' | 'tuple'> {
  return { at: one.at, row: one.row, tuple: one.placed?.values };
}

function afterFailure({ code, message }: ClusterError): Reason {
  return {
    kind: 'left-out',
    // A row that was never sent was certainly not written, so it must not be reported as OUTCOME_UNKNOWN.
    code: code === 'OUTCOME_UNKNOWN' ? leftOut.code : code,
    message: `The row was not sent, because an earlier slice of the batch failed: ${message}`,
  };
}

function errorOf(row: NumberedRow, { code, message, field }: ClusterError): ManyError {
  return { ...placeOf(row), kind: 'failed', code, message, field };
}
