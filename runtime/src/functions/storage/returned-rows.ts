/**
 * Gives a caller the rows in a result as its own version declares them (see `core/versions/translate-result.ts`).
 *
 * An object is proven to be a row if `tx` has returned it, or if the source of `run` shows that it is a copy of one. If
 * that leaves a doubt which matters to the caller, the run is rolled back and repeated with marks on the rows (see
 * `row-origins.ts`). A function can see those, so no other run has them.
 *
 * The receipt of an idempotency key can be replayed to any version. It holds the result as the function returned it,
 * and a `RowNote` from which each replay is translated.
 */

import { ClusterError } from '../../foundation/errors.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import type { AnyFunction } from '../../roles/api/define-function.ts';
import type { RoleDefinition } from '../../roles/api/define-role.ts';
import type { DefinedSpace } from '../../roles/api/spaces/defined-space.ts';
import type { Transaction } from '../../roles/api/transaction.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { encodeResult, encodeValue } from '../core/function-values.ts';
import { waitForCode } from '../core/versions/other-version.ts';
import { type Candidate, candidatesIn, findObjects } from '../core/versions/result-objects.ts';
import { isTransformed } from '../core/versions/result-types.ts';
import type { RowNames } from '../core/versions/row-terms.ts';
import { sourceOf } from '../core/versions/source/parse-callback.ts';
import { readRun } from '../core/versions/source/read-run.ts';
import {
  isDeclared,
  requireDeclaredKeys,
  translateResult,
} from '../core/versions/translate-result.ts';
import {
  type CallerRows,
  changedFor,
  type FoundRow,
  ListedField,
  type OtherFields,
  Untranslatable,
} from '../core/versions/translate-rows.ts';
import { describeSpaceRows } from '../describe-rows.ts';
import { openTransaction, type RunningCall } from '../transaction/local-space.ts';
import type { RowReader } from '../transaction/row-decoder.ts';
import { SpaceLayout } from '../transaction/space-layout.ts';
import type { Caller } from './caller-versions.ts';
import { RowOrigins } from './row-origins.ts';
import { type Deleting, UndeclaredFields } from './undeclared-fields.ts';

/** This is a stored format. `others` has an item for each of `candidatesIn`, or from 0.4.0 for each outer one. */
type RowNote = readonly [
  spaces: readonly (readonly [space: string, fingerprint: string, names: RowNames['names']])[],
  others: readonly OtherFields[],
  /** The positions of the candidates that are not proven to be rows. Version 0.4.0 neither writes nor reads them. */
  unproven?: readonly number[],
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
  /**
   * Why the first run was given up. The call waits with this error if the second run fails, because the marks may be the
   * cause. Its next attempt starts without them.
   */
  doubt: ClusterError | undefined;
  readonly #options: ReturnedRowsOptions;
  readonly #opened = new Map<RowNames, UndeclaredFields>();
  #origins = new RowOrigins(false);
  #unmarkedCount = 0;

  constructor(options: ReturnedRowsOptions) {
    this.#options = options;
    // Loading the parser must not count against the budget of the run.
    const { run } = options.definition;
    if (options.caller.hasOtherRows || mayCopy(run)) readRun(run);
  }

  readonly caller = (): Caller => this.#options.caller;

  readonly #readerOf = ({ declared, decoder }: SpaceLayout): RowReader => {
    const listed = this.#listed(declared);
    return listed === undefined ? decoder : this.#origins.track(decoder, listed);
  };

  /** Returns whether a run has ended with this error so that it is repeated with marks. */
  asksForMarks(error: unknown): boolean {
    return this.doubt !== undefined && error === this.doubt;
  }

  /** Starts a run, and returns the transaction that it must use. */
  open(engine: MemoryTransaction, call: RunningCall): Transaction {
    const { fn, keyed, mayWrite, meter, buckets } = call;
    const tx = openTransaction(engine, {
      fn,
      keyed,
      mayWrite,
      meter,
      buckets,
      readerOf: this.#readerOf,
    });
    const opened = this.#opened;
    opened.clear();
    this.#origins = new RowOrigins(this.doubt !== undefined);
    this.noted = undefined;
    const open = (space: DefinedSpace): Deleting => {
      const local = (tx as unknown as (space: DefinedSpace) => Deleting)(space);
      const listed = this.#listed(space);
      if (listed === undefined) return local;
      const fields =
        opened.get(listed) ??
        new UndeclaredFields(engine, SpaceLayout.of(engine, space), keyed?.bucketId);
      opened.set(listed, fields);
      fields.watch(local);
      return local;
    };
    return open as unknown as Transaction;
  }

  /** Notes that a step has given the run an object, which may be a row of any space. */
  mayReturn(engine: MemoryTransaction, roles: Iterable<RoleDefinition>, bucketId: number): void {
    for (const space of [...roles].flatMap(({ spaces = [] }) => spaces)) {
      const listed = this.#listed(space);
      if (listed === undefined || this.#opened.has(listed) || !engine.space(space.name)) continue;
      const layout = SpaceLayout.of(engine, space);
      this.#opened.set(listed, new UndeclaredFields(engine, layout, bucketId));
    }
  }

  /** Validates and encodes what `run` has returned, with the caller's rows. Throws SCHEMA_STALE if the call must wait. */
  encode(returned: unknown): Uint8Array {
    const { definition, caller, isNoted } = this.#options;
    // The `output` of a `queryAll` describes the merged result, and not a part.
    const isPart = definition.kind === 'queryAll';
    this.#requireSameCourse();
    this.#origins.collect(returned);
    const encoded = encodeResult(isPart ? undefined : definition.output, returned);
    const spaces = [...this.#opened.keys()];
    const isChanged = spaces.some((own) => changedFor(caller, own));
    if (!isChanged && !isNoted) return encoded;
    const result = decode(encoded);
    // Only a translation needs the caller's types.
    const objects = findObjects(result, spaces, isPart || !isChanged ? null : caller.output);
    const candidates = candidatesIn(objects).map(({ found, of }) => ({
      found,
      of,
      isProven: this.#isProven({ found, of }, returned),
      others: this.#opened.get(of)?.of(found.object) ?? null,
    }));
    if (isNoted && candidates.length > 0)
      this.noted = { result: encoded, note: noteOf(spaces, candidates) };
    if (!isChanged) return encoded;
    const source = readRun(definition.run);
    this.#askForMarks(candidates);
    try {
      return encodeValue(
        translateResult({ result, objects, candidates, spaces, source }, caller),
        'result',
      );
    } catch (error) {
      throw error instanceof Untranslatable ? this.#waitFor(error) : error;
    }
  }

  /** The caller's counterpart of a declaration that no role lists is not known. */
  #listed(space: DefinedSpace): RowNames | undefined {
    const rows = describeSpaceRows(space);
    const listed = this.#options.own.spaces.get(rows.space);
    return listed?.fingerprint === rows.fingerprint ? listed : undefined;
  }

  #isProven({ found: { path, shapes }, of }: Candidate, returned: unknown): boolean {
    const {
      definition: { kind, run },
      own: { output },
    } = this.#options;
    if (kind !== 'queryAll' && output !== null && isTransformed(output, path)) return false;
    const original = path.reduce(
      (value: unknown, step) => (value as Record<string, unknown> | undefined)?.[step],
      returned,
    );
    const origins = this.#origins.of(original);
    if (origins.length > 0) return origins.includes(of);
    // The source does not show which space a copy is from, so only one may fit.
    return shapes.length === 1 && mayCopy(run) && readRun(run).returnsRowAt(path);
  }

  #askForMarks(candidates: readonly FoundRow[]): void {
    const { caller, definition } = this.#options;
    if (this.doubt !== undefined || readRun(definition.run).seesSymbols) return;
    const proven = new Set(candidates.flatMap(({ found, isProven }) => (isProven ? found : [])));
    const doubted = candidates.find(
      (each) => !proven.has(each.found) && changedFor(caller, each.of) && !isDeclared(each, caller),
    );
    if (doubted === undefined) return;
    const why = `returns an object that may be a row of the changed space "${doubted.of.space}"`;
    this.doubt = waitForCode(this.#options.fn, why);
    this.#unmarkedCount = this.#origins.count;
    throw this.doubt;
  }

  /** A mutation that has touched more or fewer rows than before may have seen the marks. */
  #requireSameCourse(): void {
    if (this.doubt === undefined || this.#options.definition.kind !== 'mutation') return;
    if (this.#origins.count !== this.#unmarkedCount) throw this.doubt;
  }

  #waitFor(error: Untranslatable): ClusterError {
    const { message, field } = error;
    const { fn, definition, caller } = this.#options;
    const lacksOutput =
      caller.output === null && definition.kind !== 'queryAll' && !(error instanceof ListedField);
    return waitForCode(fn, lacksOutput ? `${message} without an "output"` : message, field);
  }
}

const copying = new WeakMap<object, boolean>();

/** Spares the parser for a function that has neither of the copies which `RowFlow` knows. */
function mayCopy(run: object): boolean {
  let may = copying.get(run);
  if (may === undefined) {
    may = /\.\.\.|structuredClone/.test(sourceOf(run));
    copying.set(run, may);
  }
  return may;
}

function noteOf(opened: readonly RowNames[], candidates: readonly FoundRow[]): Uint8Array {
  const used = opened.filter((own) => candidates.some(({ of }) => of === own));
  const spaces = used.map((own) => [own.space, own.fingerprint, own.names] as const);
  const others = candidates.map((each) => each.others);
  const unproven = candidates.flatMap(({ isProven }, at) => (isProven ? [] : at));
  const note: RowNote = unproven.length === 0 ? [spaces, others] : [spaces, others, unproven];
  return encodeValue(note, 'result');
}

/** Returns a receipt's result for a caller, or the error that says that the mutation was applied all the same. */
export function replayRows(
  fn: string,
  encoded: Uint8Array,
  note: Uint8Array | undefined,
  caller: CallerRows,
): Uint8Array | ClusterError {
  try {
    if (note !== undefined) return translateNoted({ result: encoded, note }, caller);
    const hasRenames = [...caller.spaces.values()].some(({ names }) => names.some(Array.isArray));
    if (hasRenames) requireDeclaredKeys(decode(encoded), caller);
    return encoded;
  } catch (error) {
    if (!(error instanceof Untranslatable)) throw error;
    return new ClusterError('OUTCOME_UNKNOWN', {
      field: error.field,
      message: `${fn} was applied by another version of the code, which ${error.message}. Do not repeat it as a new call.`,
    });
  }
}

function translateNoted({ result: encoded, note }: NotedResult, caller: CallerRows): Uint8Array {
  const [listed, others, unproven] = decode(note) as unknown as RowNote;
  const spaces = listed.map(([space, fingerprint, names]) => ({ space, fingerprint, names }));
  if (!spaces.some((own) => changedFor(caller, own))) return encoded;
  const result = decode(encoded);
  const objects = findObjects(result, spaces, caller.output);
  const doubted = new Set(unproven);
  const candidates = candidatesIn(objects).map((each, at) => ({
    ...each,
    isProven: at < others.length && !doubted.has(at),
    others: others[at] ?? null,
  }));
  return encodeValue(
    translateResult({ result, objects, candidates, spaces, source: undefined }, caller),
    'result',
  );
}
