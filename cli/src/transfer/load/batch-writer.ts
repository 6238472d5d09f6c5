/**
 * Writes a batch of imported rows to the cluster, and records whether each row was imported, skipped or rejected.
 *
 * A write whose outcome is unknown is retried, which must not store a row twice. Every row therefore gets its full
 * primary key before it is first sent: a missing auto-increment key is reserved from the space's sequence. If the first
 * insert did succeed, the retry fails as a duplicate. The stored row is then compared with the sent one, and counts as
 * imported if they are equal.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { timerMs } from '@tonearm/runtime/internal';
import {
  decode,
  effectOfRow,
  encode,
  type Tuple,
  type Value,
} from '@tonearm/runtime/internal/wire';
import { CommandError } from '../../command-error.ts';
import type { CrudError } from '../crud.ts';
import { type Change, RemoteSpace } from '../remote-space.ts';
import type { SpaceLayout } from '../space-layout.ts';
import { type EncodedEntry, type Entry, type Outcome, unsettled } from './batches.ts';
import type { Send } from './destination.ts';

export type OnConflict = 'reject' | 'skip' | 'replace';

const ATTEMPTS = 3;
const OVERLOAD_PAUSE_MS = 2000;
const PARALLEL_READS = 16;
/** The error codes that reject a single row. Any other error is about the cluster. */
const ROW_ERRORS = ['TUPLE_INVALID', 'DUPLICATE_KEY', 'REQUEST_INVALID'];
const MAY_BE_STORED =
  'the outcome of its write is unknown, and it has no key with which to repeat the write safely. Check whether the row is stored before you import it again.';

export class BatchWriter {
  readonly #space: SpaceLayout;
  readonly #send: Send;
  readonly #onConflict: OnConflict;

  constructor(space: SpaceLayout, send: Send, onConflict: OnConflict) {
    this.#space = space;
    this.#send = send;
    this.#onConflict = onConflict;
  }

  /**
   * Reserves a key from the space's sequence for each row that lacks one. The request also includes the rows that have
   * a key, so that the sequence advances past their keys and does not issue one of them again.
   */
  async reserveKeys(entries: readonly Entry[]): Promise<void> {
    const space = this.#space;
    if (!(space instanceof RemoteSpace)) return;
    for (let attempt = 1; ; attempt++) {
      const sent = unsettled(entries);
      if (!sent.some((entry) => this.#needsKey(entry))) return;
      const reserved = await space.reserveKeys(sent.map(({ encoded }) => encoded));
      const keys = Map.groupBy(reserved.keys, ([bucket]) => bucket);
      const errors = errorsByRow(reserved.errors, sent);
      for (const [at, entry] of sent.entries()) {
        const error = errors[at];
        const bucket = space.storedBucketOf(entry.encoded.tuple) ?? 0;
        const [, key] = (error === undefined ? keys.get(bucket)?.shift() : undefined) ?? [];
        if (this.#needsKey(entry)) this.#takeKey(entry, key, error, attempt === ATTEMPTS);
      }
    }
  }

  /**
   * Puts a key that was reserved from the space's sequence into the row.
   *
   * Each replica set has its own sequence, and the row must go to the one that issued the key. That was the owner of
   * the row's bucket as computed without the key. Adding the key could change the computed bucket, so the earlier
   * bucket is stored in the row.
   */
  giveKey(entry: EncodedEntry, key: bigint): void {
    const { sequenceField = 0, bucketField } = this.#space;
    const values: (Value | undefined)[] = [...entry.encoded.tuple];
    values[bucketField] = this.#space.storedBucketOf(entry.encoded.tuple);
    values[sequenceField] = key;
    const tuple = Array.from(values, (value) => value ?? null);
    entry.encoded = { tuple, bytes: encode(tuple) };
    entry.key = key;
  }

  async write(entries: readonly Entry[]): Promise<void> {
    // A row whose key was reserved from a sequence is inserted even with `--on-conflict replace`. Each replica set has
    // its own sequence, so an existing row with the same key would be an unrelated row, which must not be replaced.
    const replaces = ({ key }: Entry): boolean =>
      this.#onConflict === 'replace' && key === undefined;
    await this.#writeAll(
      'insert',
      entries.filter((entry) => !replaces(entry)),
    );
    await this.#writeAll('replace', entries.filter(replaces));
  }

  #takeKey(
    entry: EncodedEntry,
    key: number | bigint | undefined,
    error: CrudError | undefined,
    isLastAttempt: boolean,
  ): void {
    if (key !== undefined) this.giveKey(entry, BigInt(key));
    else if (error === undefined) throw new CommandError('the sharding of the space has changed');
    else if (isOfRow(error)) entry.outcome = { rejected: error.err };
    else if (isLastAttempt) throw new CommandError(`${error.err} (${error.code})`);
  }

  async #writeAll(change: Change, entries: readonly Entry[]): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      for (const entry of unsettled(entries))
        if (entry.isInDoubt === true && this.#needsKey(entry))
          entry.outcome = { rejected: MAY_BE_STORED };
      const sent = unsettled(entries);
      if (sent.length === 0) return;
      const rows = sent.map(({ encoded }) => encoded);
      const errors = errorsByRow(await this.#send(change, rows), sent);
      await this.#settle(sent, errors);
      const failure = errors.find((error) => error !== undefined && !isOfRow(error));
      if (failure !== undefined && attempt === ATTEMPTS)
        throw new CommandError(`${failure.err} (${failure.code})`);
      if (failure?.code === 'OVERLOADED') await delay(timerMs(attempt * OVERLOAD_PAUSE_MS));
    }
  }

  async #settle(
    sent: readonly EncodedEntry[],
    errors: readonly (CrudError | undefined)[],
  ): Promise<void> {
    const unclear: (readonly [EncodedEntry, CrudError])[] = [];
    for (const [at, entry] of sent.entries()) {
      const error = errors[at];
      if (error === undefined) entry.outcome = 'imported';
      else if (!isOfRow(error)) entry.isInDoubt ||= mayBeWritten(error);
      else if (this.#mayBeOwnRow(entry, error)) unclear.push([entry, error]);
      else entry.outcome = this.#outcomeOf(error);
    }
    for (let start = 0; start < unclear.length; start += PARALLEL_READS) {
      const some = unclear.slice(start, start + PARALLEL_READS);
      await Promise.all(some.map(([entry, error]) => this.#compareWithStored(entry, error)));
    }
  }

  #mayBeOwnRow({ isInDoubt, key }: Entry, { code, err }: CrudError): boolean {
    if (code !== 'DUPLICATE_KEY') return false;
    const isOfPrimary = err.includes(`index "${this.#space.uniqueIndexes[0]?.name}"`);
    return isInDoubt === true || (key !== undefined && isOfPrimary);
  }

  async #compareWithStored(entry: EncodedEntry, error: CrudError): Promise<void> {
    const space = this.#space;
    const { tuple, bytes } = entry.encoded;
    const stored = space instanceof RemoteSpace ? await space.find(tuple) : undefined;
    if (entry.isInDoubt === true && stored && isSameRow(stored, bytes, [space.bucketField]))
      entry.outcome = 'imported';
    else if (stored === undefined || entry.key === undefined)
      entry.outcome = this.#outcomeOf(error);
    else
      entry.outcome = {
        rejected: `the key ${entry.key} that was reserved for it belongs to a row with other values. Check that row before you import this one again.`,
      };
  }

  #outcomeOf({ code, err }: CrudError): Outcome {
    return code === 'DUPLICATE_KEY' && this.#onConflict === 'skip' ? 'skipped' : { rejected: err };
  }

  #needsKey({ encoded }: EncodedEntry): boolean {
    return this.#space.needsKey(encoded.tuple);
  }
}

/** Whether two encoded rows have equal values, apart from the fields at `ignored` and nulls at their end. */
export function isSameRow(a: Uint8Array, b: Uint8Array, ignored: readonly number[]): boolean {
  const [left, right] = [decode(a) as Tuple, decode(b) as Tuple];
  return (left.length > right.length ? left : right).every(
    (_, at) => ignored.includes(at) || isDeepStrictEqual(left[at] ?? null, right[at] ?? null),
  );
}

/**
 * Assigns each error to its row. An error without a row position applies to the whole batch, and is never blamed on one
 * row.
 */
function errorsByRow(
  errors: readonly CrudError[],
  sent: readonly Entry[],
): readonly (CrudError | undefined)[] {
  const general = errors.find(({ at }) => at === undefined);
  const byPosition = new Map(errors.map((error) => [error.at, error]));
  return sent.map((_, at) => general ?? byPosition.get(at));
}

function isOfRow({ at, code, kind }: CrudError): boolean {
  return at !== undefined && kind === 'failed' && ROW_ERRORS.includes(code);
}

function mayBeWritten(error: CrudError): boolean {
  return (error.effect ?? effectOfRow(error)) !== 'none';
}
