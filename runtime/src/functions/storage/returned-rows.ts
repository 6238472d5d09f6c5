/**
 * Gives a caller a result as its own version declares the spaces (see `core/versions/translate-result.ts`), or makes the
 * call wait. That happens inside the run's transaction, so a mutation that waits is rolled back.
 */

import { AppError } from '../../foundation/app-error.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import type { AnyFunction } from '../../roles/api/define-function.ts';
import type { DefinedSpace } from '../../roles/api/spaces/defined-space.ts';
import type { Transaction } from '../../roles/api/transaction.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { encodeResult, encodeValue } from '../core/function-values.ts';
import { isPlainObject } from '../core/value-encoder.ts';
import { ownVersionOf } from '../core/versions/describe-function.ts';
import { hasRenamed, hasTraces } from '../core/versions/field-traces.ts';
import { waitForCode } from '../core/versions/other-version.ts';
import { candidatesIn, valueAt } from '../core/versions/result-objects.ts';
import { isTransformed } from '../core/versions/result-types.ts';
import {
  type OwnSpaces,
  readReceiptNote,
  readStepNote,
  writeReceiptNote,
  writeStepNote,
} from '../core/versions/row-notes.ts';
import { fieldsOf, type SpaceRows } from '../core/versions/row-terms.ts';
import {
  type ErrorData,
  requireSameError,
  translateResult,
} from '../core/versions/translate-result.ts';
import {
  type CallerRows,
  changedFor,
  type Obstacle,
  Untranslatable,
  type WholeRow,
} from '../core/versions/translate-rows.ts';
import { describeSpaceRows } from '../describe-rows.ts';
import { isBudgetExceeded } from '../function-budgets.ts';
import { openTransaction, type RunningCall } from '../transaction/local-space.ts';
import type { Row, RowReader } from '../transaction/row-decoder.ts';
import { SpaceLayout } from '../transaction/space-layout.ts';
import type { Caller } from './caller-versions.ts';
import { originOfRow, type RowOrigin, stampRow } from './row-origins.ts';
import { isOfTheStorage } from './storage-errors.ts';
import { type Deleting, UndeclaredFields } from './undeclared-fields.ts';

export interface NotedResult {
  /** The result before its translation. It is undefined if the run has thrown. */
  readonly result: Uint8Array | undefined;
  readonly note: Uint8Array;
}

export interface ReturnedRowsOptions {
  readonly fn: string;
  readonly definition: AnyFunction;
  readonly own: Caller;
  readonly caller: Caller;
  /** Who reads the outcome later, and needs a note about its rows (see `core/versions/row-notes.ts`). */
  readonly noteFor: 'receipt' | 'step' | undefined;
}

const USE_OUTPUT =
  'To avoid this, first roll out an "output" for the function. When you change the field, change its key there too, or let "run" return the former key.';
const RETURN_ROWS = 'To avoid this, return whole rows, or values under keys that no field has.';
const ADVICE: Readonly<Record<Obstacle, string | undefined>> = {
  key: RETURN_ROWS,
  text: RETURN_ROWS,
  copy: RETURN_ROWS,
  listing: 'An "output" does not avoid this, but returning whole rows does.',
  reused: 'To avoid this, free a name in one rollout, and give it to another field in the next.',
  value: undefined,
};

/** Serves one call, if its caller has other rows or its outcome needs a note. */
export class ReturnedRows {
  readonly #options: ReturnedRowsOptions;
  readonly #used = new Set<SpaceRows>();
  #noted: NotedResult | undefined;

  constructor(options: ReturnedRowsOptions) {
    this.#options = options;
  }

  get caller(): Caller {
    return this.#options.caller;
  }

  /** Returns the note about the last run, if it needs one. A run that has returned can still fail afterwards. */
  notedFor(isSuccess: boolean): NotedResult | undefined {
    return (this.#noted?.result !== undefined) === isSuccess ? this.#noted : undefined;
  }

  /** Starts a run, and returns the transaction that it must use. */
  open(engine: MemoryTransaction, call: RunningCall): Transaction {
    const { fn, keyed, mayWrite, meter, buckets, repeat } = call;
    const opened = new Map<SpaceRows, UndeclaredFields>();
    this.#used.clear();
    this.#noted = undefined;
    const undeclaredOf = (of: SpaceRows, layout: SpaceLayout): UndeclaredFields => {
      const fields = opened.get(of) ?? new UndeclaredFields(engine, layout, keyed?.bucketId);
      opened.set(of, fields);
      this.#used.add(of);
      return fields;
    };
    const readerOf = (layout: SpaceLayout): RowReader => {
      const { declared, decoder } = layout;
      const of = this.#listed(declared);
      if (of === undefined) return decoder;
      const fields = undeclaredOf(of, layout);
      const source = { of, othersOf: (row: Row) => fields.of(row) };
      return {
        misfitIn: (row) => decoder.misfitIn(row),
        decode: (bytes, start, key) => stampRow(decoder.decode(bytes, start, key), source),
      };
    };
    const tx = openTransaction(engine, { fn, keyed, mayWrite, meter, buckets, repeat, readerOf });
    const open = (space: DefinedSpace): Deleting => {
      const local = (tx as unknown as (space: DefinedSpace) => Deleting)(space);
      const of = this.#listed(space);
      if (of !== undefined) undeclaredOf(of, SpaceLayout.of(engine, space)).watch(local);
      return local;
    };
    return open as unknown as Transaction;
  }

  /** Returns the counterpart for a step that runs in the same transaction. */
  ofStep(fn: string, definition: AnyFunction): ReturnedRows {
    const { own } = this.#options;
    return new ReturnedRows({ fn, definition, own, caller: own, noteFor: 'step' });
  }

  /** Stamps the rows in the result of a step. A step that has failed or runs on 0.6.0 has no note, and may have used any space. */
  adopt(step: string, result: unknown, note: Uint8Array | undefined): void {
    const { own } = this.#options;
    const [used, rows] = note === undefined ? [own.spaces.keys(), []] : readStepNote(note);
    for (const space of used) {
      const of = own.spaces.get(space);
      if (of !== undefined) this.#used.add(of);
    }
    for (const [path, space, others] of rows) {
      const [row, of] = [valueAt(result, path), own.spaces.get(space)];
      if (of === undefined || !isPlainObject(row) || !this.#isRowForCaller(step, of)) continue;
      const hasChosenKeys = own.stepKeys?.[step] !== undefined;
      if (fieldsOf(of).every((name) => Object.hasOwn(row, name)))
        stampRow(row, { of, othersOf: () => others, hasChosenKeys });
    }
  }

  /** Validates and encodes what `run` has returned, with the caller's rows. Throws SCHEMA_STALE if the call must wait. */
  encode(returned: unknown): Uint8Array {
    const { definition, caller, noteFor } = this.#options;
    // The `output` of a `queryAll` describes the merged result, and not a part.
    const isPart = definition.kind === 'queryAll';
    const encoded = encodeResult(isPart ? undefined : definition.output, returned);
    const spaces = this.#spaces();
    const isChanged = this.#isChanged(spaces);
    if (!isChanged && noteFor === undefined) return encoded;
    const result = decode(encoded);
    const [rows, lasting] = this.#wholeRows(result, returned);
    const note =
      noteFor === 'step'
        ? writeStepNote(result, rows, spaces, caller)
        : noteFor && writeReceiptNote(result, lasting, spaces, caller);
    if (note !== undefined) this.#noted = { result: encoded, note };
    return isChanged ? this.#translate(result, rows, spaces) : encoded;
  }

  #translate(result: unknown, rows: ReadonlyMap<unknown, WholeRow>, spaces: OwnSpaces): Uint8Array {
    const { fn, definition, caller } = this.#options;
    const isPart = definition.kind === 'queryAll';
    try {
      const reader = isPart ? { ...caller, output: null } : caller;
      return encodeValue(translateResult(result, rows, spaces, reader), 'result');
    } catch (error) {
      if (!(error instanceof Untranslatable)) throw error;
      const advice = ADVICE[error.obstacle];
      const needsOutput = advice === RETURN_ROWS && caller.output === null && !isPart;
      throw waitForCode(
        fn,
        `returns ${error.message}`,
        error.field,
        needsOutput ? USE_OUTPUT : advice,
      );
    }
  }

  /** Returns what the call ends with after `run` has thrown. It waits if the error has names that the caller lacks. */
  failure(thrown: unknown): unknown {
    const { fn, caller, noteFor } = this.#options;
    if (!isRunFailure(thrown)) return thrown;
    const [data, spaces] = [dataOf(thrown), this.#spaces()];
    const note =
      noteFor === 'receipt' ? writeReceiptNote(data, new Map(), spaces, caller) : undefined;
    if (note !== undefined) this.#noted = { result: undefined, note };
    try {
      requireSameError(data, spaces, caller);
      return thrown;
    } catch (error) {
      if (!(error instanceof Untranslatable)) throw error;
      return waitForCode(fn, `fails with ${thrown.code}, which has ${error.message}`, error.field);
    }
  }

  /** The caller's counterpart of a declaration that no role lists is not known. */
  #listed(space: DefinedSpace): SpaceRows | undefined {
    const rows = describeSpaceRows(space);
    const listed = this.#options.own.spaces.get(rows.space);
    return listed?.fingerprint === rows.fingerprint ? listed : undefined;
  }

  #spaces(): OwnSpaces {
    const unused = [...this.#options.own.spaces.values()].filter((of) => !this.#used.has(of));
    return { used: [...this.#used], unused };
  }

  #isChanged({ used, unused }: OwnSpaces): boolean {
    const { caller } = this.#options;
    return caller.hasOtherRows && [...used, ...unused].some((of) => changedFor(caller, of));
  }

  /** Whether the caller's version of a step returns a row too, and has no `output` that keeps other keys. */
  #isRowForCaller(step: string, of: SpaceRows): boolean {
    const { own, caller } = this.#options;
    const [theirs, keys] = [changedFor(caller, of), caller.stepKeys?.[step]];
    if (theirs === undefined) return true;
    if (keys === undefined) return own.stepKeys?.[step] === undefined;
    const wanted = fieldsOf(theirs);
    const isFormer = (name: string): boolean => !wanted.includes(name) && keys.includes(name);
    const hasNewName = wanted.some((name) => !fieldsOf(of).includes(name));
    // If two fields only swap their names, the keys do not show whether they follow the fields.
    const isClear = hasNewName || wanted.every((name, at) => name === fieldsOf(of)[at]);
    return isClear && wanted.every((name) => keys.includes(name)) && !fieldsOf(of).some(isFormer);
  }

  /** Returns the whole rows in a decoded result, and those among them that are rows for a caller of any version. */
  #wholeRows(result: unknown, returned: unknown): [Map<unknown, WholeRow>, Map<unknown, WholeRow>] {
    const { definition } = this.#options;
    const output = definition.kind === 'queryAll' ? null : ownVersionOf(definition).output;
    const [rows, lasting] = [new Map<unknown, WholeRow>(), new Map<unknown, WholeRow>()];
    for (const { object, path, of } of candidatesIn(result, [...this.#used])) {
      if (output !== null && isTransformed(output, path)) continue;
      const given = valueAt(returned, path);
      const origin = originOfRow(given);
      if (origin?.of !== of || this.#hasAssignedNames(given as Row, object, origin)) continue;
      const row = { of, others: origin.othersOf(origin.original) };
      rows.set(object, row);
      if (origin.hasChosenKeys !== true) lasting.set(object, row);
    }
    return [rows, lasting];
  }

  /** What the function has assigned to a field is not stored data, so it may depend on the declarations. */
  #hasAssignedNames(given: Row, decoded: Row, { of, original }: RowOrigin): boolean {
    const hasNames = (value: unknown): boolean =>
      [...this.#used].some((each) => hasTraces(value, each) || hasRenamed(value, each));
    return fieldsOf(of).some((name) => given[name] !== original[name] && hasNames(decoded[name]));
  }
}

function isRunFailure(thrown: unknown): thrown is ClusterError {
  return !isOfTheStorage(thrown) && !isBudgetExceeded(thrown) && thrown instanceof ClusterError;
}

function dataOf(error: ClusterError): ErrorData {
  const { message, code, field, details } = error;
  const isWritten = error instanceof AppError && message !== code;
  return { message: isWritten ? message : undefined, field, details };
}

/** Returns a receipt's result for a caller, or the error that says that the mutation was applied all the same. */
export function replayResult(
  fn: string,
  encoded: Uint8Array,
  note: Uint8Array | undefined,
  caller: CallerRows,
): Uint8Array | ClusterError {
  try {
    const result = decode(encoded);
    const [rows, spaces] = readReceiptNote(result, note, caller);
    if (![...spaces.used, ...spaces.unused].some((of) => changedFor(caller, of))) return encoded;
    return encodeValue(translateResult(result, rows, spaces, caller), 'result');
  } catch (error) {
    if (!(error instanceof Untranslatable)) throw error;
    return new ClusterError('OUTCOME_UNKNOWN', {
      effect: 'applied',
      field: error.field,
      message: `${fn} was applied by another version of the code, which returned ${error.message}. Do not repeat it as a new call.`,
    });
  }
}

/** Returns what a caller gets in place of a receipt's error, if it would misread that. */
export function replaceFailure(
  fn: string,
  recorded: ClusterError,
  note: Uint8Array | undefined,
  caller: CallerRows,
): ClusterError | undefined {
  const data = dataOf(recorded);
  try {
    requireSameError(data, readReceiptNote(data, note, caller)[1], caller);
    return undefined;
  } catch (error) {
    if (!(error instanceof Untranslatable)) throw error;
    return new ClusterError('SCHEMA_CONFLICT', {
      effect: recorded.effect,
      field: error.field,
      message: `${fn} has failed under another version of the code with ${recorded.code}, which has ${error.message}. Nothing was applied. Repeat the call with a new idempotency key.`,
    });
  }
}
