/**
 * Writes of many rows: those of one replica set are one transaction, those of different ones know nothing of each other.
 *
 * What was not done, because a bucket was on its way or a leader gave way, is done again for those rows alone.
 */

import { assert } from '../../foundation/assert.ts';
import { ClusterError, type ErrorCode } from '../../foundation/errors.ts';
import { encode, MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import type { CrudOptions } from '../core/call-options.ts';
import { widestOf } from '../core/common-space.ts';
import { type CrudSpace, schemaHash } from '../core/crud-space.ts';
import { fieldNumbers } from '../core/fields.ts';
import type {
  Refused,
  RowError,
  Stale,
  StorageAnswer,
  WriteManyRequest,
  WriteManyResult,
} from '../core/storage-messages.ts';
import type { Moved } from '../storage/storage-writes.ts';
import { type CrudRows, returnedFields, rowsOf, toValues } from './crud-rows.ts';
import { type GivenRow, type Operations, type Placed, placeGivenRow } from './place-rows.ts';
import type { SendRequest, SpaceRequests } from './space-requests.ts';
import { DEFAULT_GROUP, type StorageCalls } from './storage-calls.ts';

export type ManyChange = WriteManyRequest['change'];

export interface ManyRow {
  readonly row: GivenRow;
  /** Of `upsert`. */
  readonly operations?: Operations;
}

/** A row that was not written, and why. */
export interface ManyError {
  /** Its place in the request. */
  readonly at: number;
  /** As it was given. */
  readonly row: GivenRow;
  /** With its bucket, if that was found. */
  readonly tuple: Tuple | undefined;
  readonly kind: RowError['kind'];
  readonly code: ErrorCode;
  readonly message: string;
  readonly field: string | undefined;
}

export interface ManyOutcome {
  readonly written: CrudRows;
  /** How many rows were written, also where none are given back. */
  readonly count: number;
  readonly errors: readonly ManyError[];
}

interface NumberedRow extends ManyRow {
  readonly at: number;
}

interface Pending extends NumberedRow {
  readonly placed: Placed;
  /** The operations as they are sent. */
  readonly changes: Tuple;
}

/** In the place of a replica set: nobody is known to have the bucket. */
const NOBODY = '';
const noOwner: Refused = {
  kind: 'refused',
  code: 'WRONG_BUCKET',
  message: 'no replica set is known to have the buckets.',
};

export class ManyOperations {
  readonly #requests: SpaceRequests;
  readonly #calls: StorageCalls;

  constructor(requests: SpaceRequests, calls: StorageCalls) {
    this.#requests = requests;
    this.#calls = calls;
  }

  async write(
    change: ManyChange,
    name: string,
    rows: readonly ManyRow[],
    options: CrudOptions,
  ): Promise<ManyOutcome> {
    if (rows.length === 0) {
      const message = 'At least one row is expected.';
      throw new ClusterError('REQUEST_INVALID', { field: 'tuples', message });
    }
    const work = new ManyWork({ change, name, options, calls: this.#calls }, rows);
    try {
      await this.#requests.run(name, options, (space, isLast) => work.make(space, isLast));
    } catch (error) {
      if (!work.hasBegun || !(error instanceof ClusterError)) throw error;
      work.giveUp(error);
    }
    return work.outcome();
  }
}

interface ManyWorkOptions {
  readonly change: ManyChange;
  readonly name: string;
  readonly options: CrudOptions;
  readonly calls: StorageCalls;
}

/** One call: the rows that are left, and what has become of the others. */
class ManyWork {
  readonly #options: ManyWorkOptions;
  readonly #written = new MsgpackWriter();
  readonly #errors: ManyError[] = [];
  readonly #count: number;
  #left: readonly NumberedRow[];
  #space: CrudSpace | undefined;

  constructor(options: ManyWorkOptions, rows: readonly ManyRow[]) {
    this.#options = options;
    this.#count = rows.length;
    this.#left = rows.map((row, at) => ({ ...row, at }));
  }

  /** Was anything asked of a storage? */
  get hasBegun(): boolean {
    return this.#space !== undefined;
  }

  make(space: CrudSpace, isLast: boolean): SendRequest<null> {
    // Refused before anything is sent.
    returnedFields(space, this.#options.options);
    const pending = this.#place(space, isLast);
    return (timeoutMs) => this.#sendAll(space, pending, timeoutMs);
  }

  async #sendAll(
    space: CrudSpace,
    pending: readonly Pending[],
    timeoutMs: number,
  ): Promise<StorageAnswer<null>> {
    // Rows that were written before may have more fields.
    this.#space = widestOf([space, this.#space ?? space]) ?? space;
    this.#left = [];
    const answers = await Promise.all(
      [...this.#bySet(pending)].map(([set, rows]) => this.#send(space, { set, rows, timeoutMs })),
    );
    return answers.find((answer) => answer !== undefined) ?? { kind: 'done', result: null };
  }

  giveUp(error: ClusterError): void {
    for (const row of this.#left) this.#errors.push(errorOf(row, error));
    this.#left = [];
  }

  outcome(): ManyOutcome {
    const { name, options } = this.#options;
    const space = this.#space;
    if (space === undefined) throw new ClusterError('SCHEMA_MISSING', { details: { space: name } });
    const fields = fieldNumbers(space.definition, options.fields);
    const written = rowsOf(space, this.#written.take(), fields);
    return { written, count: this.#count - this.#errors.length, errors: this.#errors };
  }

  /** Those that cannot be sent have failed already; if that concerns the others, none is. */
  #place(space: CrudSpace, isLast: boolean): readonly Pending[] {
    const { options, calls } = this.#options;
    const { group = DEFAULT_GROUP, skipsNullability } = options;
    const { stopOnError, rollbackOnError = false } = options;
    const placing = {
      skipsNullability,
      bucketCount: calls.bucketCount(group),
      checksBucket: calls.checksBucket(),
    };
    const pending: Pending[] = [];
    for (const one of this.#left) {
      try {
        const placed = placeGivenRow(space, one.row, placing);
        pending.push({ ...one, placed, changes: toValues(one.operations ?? [], 'operations') });
      } catch (error) {
        if (!isLast || !(error instanceof ClusterError)) throw error;
        this.#errors.push(errorOf(one, error));
      }
    }
    const isWhole = pending.length === this.#left.length;
    if (isWhole || !(stopOnError === true || rollbackOnError)) return pending;
    const kind = rollbackOnError ? 'taken-back' : 'left-out';
    this.#errors.push(...pending.map((row) => notSent(row, kind)));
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

  /** Undefined when its rows are dealt with; else why they have to be tried again. */
  async #send(
    space: CrudSpace,
    to: { readonly set: string; readonly rows: readonly Pending[]; readonly timeoutMs: number },
  ): Promise<Refused | Stale | undefined> {
    const { set, rows, timeoutMs } = to;
    const { options, calls } = this.#options;
    if (set === NOBODY) {
      this.#left = [...this.#left, ...rows];
      const ids = rows.map(({ placed }) => placed.bucketId);
      return calls.lost(options.group ?? DEFAULT_GROUP, ids) ?? noOwner;
    }
    const request = this.#request(space, rows);
    const call = { fn: 'writeMany', mode: 'write', request, timeoutMs, options } as const;
    try {
      const { answer } = await calls.ofReplicaSet<WriteManyResult>(set, call);
      if (answer.kind === 'done') {
        this.#take(rows, answer.result);
        return undefined;
      }
      this.#left = [...this.#left, ...rows];
      return answer.kind === 'refused' ? this.#learn(rows, answer) : answer;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      for (const row of rows) this.#errors.push(errorOf(row, error));
      return undefined;
    }
  }

  /** Gives why the rows have to be tried again. */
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
    return {
      space: name,
      hash: schemaHash(space),
      change,
      tuples: encode(rows.map(({ placed }) => placed.values)),
      operations: change === 'upsert' ? encode(rows.map(({ changes }) => changes)) : null,
      fields: returnedFields(space, options),
      stopOnError: options.stopOnError ?? false,
      rollbackOnError: options.rollbackOnError ?? false,
    };
  }

  #take(rows: readonly Pending[], { rows: written, errors }: WriteManyResult): void {
    this.#written.raw(written, 0, written.length);
    for (const { at, kind, code, message, field } of errors) {
      const row = rows[at];
      assert(row !== undefined, 'errors are of rows that were sent');
      this.#errors.push({ ...placeOf(row), kind, code, message, field });
    }
  }
}

function placeOf(
  one: NumberedRow & Partial<Pick<Pending, 'placed'>>,
): Pick<ManyError, 'at' | 'row' | 'tuple'> {
  return { at: one.at, row: one.row, tuple: one.placed?.values };
}

function notSent(row: Pending, kind: 'left-out' | 'taken-back'): ManyError {
  const message = 'The row was not written, because another one of the request failed.';
  return { ...placeOf(row), kind, code: 'REQUEST_INVALID', message, field: undefined };
}

function errorOf(row: NumberedRow, { code, message, field }: ClusterError): ManyError {
  return { ...placeOf(row), kind: 'failed', code, message, field };
}
