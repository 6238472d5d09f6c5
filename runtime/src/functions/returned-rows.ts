/**
 * Gives a caller the rows in a result as its own version declares them (see `core/versions/translate-rows.ts`).
 *
 * The receipt of an idempotency key can be replayed to any version. It holds the result as the function returned it,
 * and a `RowNote` from which each replay is translated.
 */
import { ClusterError } from '../foundation/errors.ts';
import { decode } from '../net/core/msgpack/decode.ts';
import type { AnyFunction } from '../roles/api/define-function.ts';
import type { DefinedSpace } from '../roles/api/defined-space.ts';
import type { Transaction } from '../roles/api/transaction.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import type { Caller } from './caller-versions.ts';
import { encodeValue } from './core/function-values.ts';
import { waitForCode } from './core/versions/other-version.ts';
import type { RowNames } from './core/versions/row-terms.ts';
import { namesBesideRest } from './core/versions/source-tokens.ts';
import {
  type CallerRows,
  changedFor,
  type FoundObject,
  findObjects,
  type OtherFields,
  requireIndependent,
  translateRows,
  Untranslatable,
} from './core/versions/translate-rows.ts';
import { describeSpaceRows } from './describe-rows.ts';
import { SpaceLayout } from './space-layout.ts';
import { type Deleting, UndeclaredFields } from './undeclared-fields.ts';

/** This is a stored format. `others` has an item for each row, in the order of `findObjects`. */
type RowNote = readonly [
  spaces: readonly (readonly [space: string, fingerprint: string, names: RowNames['names']])[],
  others: readonly OtherFields[],
];

export interface NotedResult {
  readonly result: Uint8Array;
  readonly note: Uint8Array;
}

export interface ReturnedRowsOptions {
  readonly fn: string;
  readonly definition: AnyFunction;
  readonly own: CallerRows;
  readonly caller: Caller;
  readonly isNoted: boolean;
}

/** Serves one call, if its caller has other rows or it has an idempotency key. */
export class ReturnedRows {
  /** What the receipt of the last run should hold, if `isNoted` and its result has rows. */
  noted: NotedResult | undefined;
  readonly #options: ReturnedRowsOptions;
  readonly #opened = new Map<RowNames, UndeclaredFields>();

  constructor(options: ReturnedRowsOptions) {
    this.#options = options;
  }

  readonly caller = (): Caller => this.#options.caller;

  /** Starts a run, and returns the transaction that it must use. */
  watch(tx: Transaction, engine: MemoryTransaction, bucketId?: number): Transaction {
    const opened = this.#opened;
    opened.clear();
    this.noted = undefined;
    const open = (space: DefinedSpace): Deleting => {
      const local = (tx as unknown as (space: DefinedSpace) => Deleting)(space);
      const rows = describeSpaceRows(space);
      // The caller's counterpart of a declaration that no role lists is not known.
      const listed = this.#options.own.spaces.get(rows.space);
      if (listed?.fingerprint !== rows.fingerprint) return local;
      const fields =
        opened.get(listed) ?? new UndeclaredFields(engine, SpaceLayout.of(engine, space), bucketId);
      opened.set(listed, fields);
      fields.watch(local);
      return local;
    };
    return open as unknown as Transaction;
  }

  /** Returns the result for the caller, or throws SCHEMA_STALE. */
  translate(encoded: Uint8Array): Uint8Array {
    const { fn, definition, caller, isNoted } = this.#options;
    const spaces = [...this.#opened.keys()];
    const changed = spaces.filter((own) => changedFor(caller, own));
    if (changed.length === 0 && !isNoted) return encoded;
    const result = decode(encoded);
    // The `output` of a `queryAll` describes the merged result, and not a part.
    const found = findObjects(
      result,
      spaces,
      definition.kind === 'queryAll' ? null : caller.output,
    );
    const rows = found.filter(({ of }) => of !== undefined);
    const others = rows.map(({ object, of }) => (of && this.#opened.get(of)?.of(object)) ?? null);
    if (isNoted && rows.length > 0)
      this.noted = { result: encoded, note: noteOf(spaces, rows, others) };
    if (changed.length === 0) return encoded;
    try {
      const rest = namesBesideRest(definition.run);
      for (const own of changed)
        for (const each of found) requireIndependent(each, own, caller, rest);
      return encodeValue(translateRows(result, found, others, caller), 'result');
    } catch (error) {
      throw error instanceof Untranslatable ? waitForCode(fn, error.message, error.field) : error;
    }
  }
}

function noteOf(
  spaces: readonly RowNames[],
  rows: readonly FoundObject[],
  others: readonly OtherFields[],
): Uint8Array {
  const used = spaces.filter((own) => rows.some(({ of }) => of === own));
  const note: RowNote = [used.map((own) => [own.space, own.fingerprint, own.names]), others];
  return encodeValue(note, 'result');
}

/** Returns a receipt's result for a caller, or the error that says that the mutation was applied all the same. */
export function replayRows(
  fn: string,
  { result: encoded, note }: NotedResult,
  caller: CallerRows,
): Uint8Array | ClusterError {
  const [listed, others] = decode(note) as unknown as RowNote;
  const spaces = listed.map(([space, fingerprint, names]) => ({ space, fingerprint, names }));
  if (!spaces.some((own) => changedFor(caller, own))) return encoded;
  const result = decode(encoded);
  const found = findObjects(result, spaces, caller.output);
  try {
    return encodeValue(translateRows(result, found, others, caller), 'result');
  } catch (error) {
    if (!(error instanceof Untranslatable)) throw error;
    return new ClusterError('OUTCOME_UNKNOWN', {
      field: error.field,
      message: `${fn} was applied by another version of the code, which ${error.message}. Do not repeat it as a new call.`,
    });
  }
}
