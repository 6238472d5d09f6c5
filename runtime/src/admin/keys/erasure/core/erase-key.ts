/**
 * Deletes what a bucket stores of one key: its rows, its timers and other plain jobs, and the results in its receipts.
 *
 * Jobs and receipts that have used only other spaces are spared (see `erasure-scope.ts`).
 *
 * The receipts themselves stay until they expire, so that a repeated call still does not run again. The work proceeds in
 * pages, and the caller decides after each whether its transaction may go on.
 */

import { primaryOf } from '../../../../crud/core/crud-space.ts';
import { type CallKey, isSameKey } from '../../../../functions/core/call-key.ts';
import { tagMatcherOf } from '../../../../functions/core/key-tag.ts';
import {
  erasedReceipt,
  isUntagged,
  type Receipt,
  spacesOfReceipt,
  tagOfReceipt,
  withSpaces,
} from '../../../../functions/core/receipt-row.ts';
import { type SpaceMarks, spaceMarkOf } from '../../../../functions/core/space-marks.ts';
import { withoutErrorText } from '../../../../jobs/core/job-receipt.ts';
import { type Job, jobOf } from '../../../../jobs/core/job-row.ts';
import { forgetDeletedKeys } from '../../../../jobs/for-each/core/cursors.ts';
import { decode } from '../../../../net/core/msgpack/decode.ts';
import { decodeAs, exactKeys } from '../../../../net/core/msgpack/decode-exact.ts';
import { encode, encodeWith } from '../../../../net/core/msgpack/encode.ts';
import type { Tuple } from '../../../../net/core/values/values.ts';
import { BUCKET_ID } from '../../../../storage/core/buckets/sharding-metadata.ts';
import type { RawVisitor, Reader, Transaction } from '../../../../storage/core/engine.ts';
import { writeKeyOf } from '../../../../storage/core/memory/tuples/write-key-of.ts';
import { OWN_SPACES, type SpaceRules } from '../../../../storage/core/spaces/own-spaces.ts';
import { scanKey } from '../../core/key-rows.ts';
import { type KeyedSpace, spacesForValues } from '../../core/keyed-space.ts';
import { mayCarryMoney } from './blocking-jobs.ts';
import { ErasureScope, spacesOfJob } from './erasure-scope.ts';
import { Unrecorded } from './unrecorded.ts';

export interface ErasedKey {
  readonly bucketId: number;
  readonly spaces: readonly KeyedSpace[];
  /** The key as calls have it. There are several if the spaces differ in its type, and none in a bucket that no call reaches. */
  readonly callKeys: readonly CallKey[];
}

export interface ErasureCounts {
  /** The number of rows in each space of the key. */
  rows: number[];
  timers: number;
  results: number;
  /** The number of the key's jobs and results that stay, and the spaces that those have used. */
  spared: number;
  sparedIn: string[];
  /** The bucket's results that are stored without a tag, so that they may be any key's. */
  untagged: number;
  /** When the last of those expires, in milliseconds since the epoch. */
  untaggedUntil: number;
}

/** The spaces of the key come first, then its jobs, and then the spaces of receipts. */
export interface ErasureCursor {
  readonly part: number;
  readonly after?: Uint8Array | undefined;
}

export interface ErasureOptions {
  readonly from?: ErasureCursor | undefined;
  /** Default: false. */
  readonly isDryRun?: boolean;
  /** What becomes of jobs and results that may belong to other spaces. Default: the erasure fails. */
  readonly unrecorded?: 'erase' | 'keep' | undefined;
  /** Whether the erasing transaction has enqueued a job, which then stays. */
  readonly isFresh?: (job: Job) => boolean;
  readonly jobs: () => {
    change(job: Job, next: null): void;
    setSpaces(job: Job, spaces: SpaceMarks): void;
  };
  /** Is called after each page, with the number of rows that it has examined, and the number and size of the key's. */
  readonly mayGoOn: (examined: number, found: number, bytes: number) => boolean;
}

interface Page {
  found: number;
  bytes: number;
  examined: number;
  next: Uint8Array | undefined;
}

const PAGE_ROWS = 500;
const NO_TUPLE = (): Tuple => [];

export class KeyErasure {
  readonly counts: ErasureCounts;
  readonly #rows: Transaction;
  readonly #key: ErasedKey;
  readonly #options: ErasureOptions;
  readonly #scope: ErasureScope;
  readonly #unrecorded = new Unrecorded();
  #others: readonly string[] | undefined;

  constructor(rows: Transaction, key: ErasedKey, options: ErasureOptions) {
    this.#rows = rows;
    this.#key = key;
    this.#options = options;
    this.#scope = new ErasureScope(key.spaces, rows.spaces());
    const none = { timers: 0, results: 0, spared: 0, untagged: 0, untaggedUntil: 0 };
    this.counts = { rows: key.spaces.map(() => 0), sparedIn: [], ...none };
  }

  /** Returns where another transaction must continue, or undefined if nothing is left. If it throws, the caller must roll back. */
  run(): ErasureCursor | undefined {
    const next = this.#runParts();
    if (this.#options.isDryRun !== true) forgetDeletedKeys(this.#rows, this.#key.bucketId);
    const erased = this.#key.spaces.map(({ name }) => name);
    this.#unrecorded.requireNone(erased, this.#others ?? []);
    return next;
  }

  #runParts(): ErasureCursor | undefined {
    const { spaces, callKeys } = this.#key;
    const ofCalls = [
      ...erasedBy('deletes jobs').map((space) => this.#eraseJobs.bind(this, space)),
      ...erasedBy('blanks results').map((space) => this.#eraseResults.bind(this, space)),
    ];
    const parts = [
      ...spaces.map((space, at) => this.#eraseRows.bind(this, space, at)),
      ...(callKeys.length > 0 ? ofCalls : []),
    ];
    let { part, after } = this.#options.from ?? { part: 0 };
    for (let erase = parts[part]; erase !== undefined; erase = parts[part]) {
      const { examined, found, bytes, next } = erase(after);
      after = next;
      if (next === undefined) part += 1;
      if (!this.#options.mayGoOn(examined, found, bytes) && part < parts.length)
        return { part, after };
    }
    return undefined;
  }

  #eraseRows(space: KeyedSpace, at: number, after: Uint8Array | undefined): Page {
    const keys: Uint8Array[] = [];
    let bytes = 0;
    const next = scanKey(this.#rows, space, { after, limit: PAGE_ROWS }, (row, start, end) => {
      keys.push(encodeWith((writer) => writeKeyOf(primaryOf(space), row, start, writer)));
      bytes += end - start;
    });
    for (const key of this.#options.isDryRun === true ? [] : keys)
      this.#rows.delete(space.name, decodeAs(exactKeys, key) as Tuple, NO_TUPLE);
    (this.counts.rows[at] as number) += keys.length;
    return { found: keys.length, bytes, examined: next ? PAGE_ROWS : keys.length, next };
  }

  #eraseJobs(space: string, after: Uint8Array | undefined): Page {
    return this.#eraseIn(space, after, (tuple) => {
      const job = jobOf(tuple);
      const isOwn = this.#key.callKeys.some((key) => isSameKey(key, job.key));
      // A mutation job that is done has lost its input, and is deleted as soon as its receipt may expire.
      if (!isOwn || job.target !== null || mayCarryMoney(job)) return false;
      const { isFresh, isDryRun, jobs } = this.#options;
      if (isFresh?.(job) === true) return false;
      const isErased = this.#isErased(spacesOfJob(job), {
        list: () => this.#unrecorded.addJob(job),
        assign: (spaces) => jobs().setSpaces(job, spaces),
      });
      if (!isErased) return false;
      if (isDryRun !== true) jobs().change(job, null);
      this.counts.timers += 1;
      return true;
    });
  }

  #eraseResults(space: string, after: Uint8Array | undefined): Page {
    const { counts } = this;
    const isOwn = tagMatcherOf(this.#key.callKeys);
    return this.#eraseIn(space, after, (tuple) => {
      const receipt = tuple as unknown as Receipt;
      if (isUntagged(receipt)) {
        counts.untagged += 1;
        counts.untaggedUntil = Math.max(counts.untaggedUntil, receipt[2]);
      }
      if (!isOwn(tagOfReceipt(receipt))) return false;
      const isErased = this.#isErased(spacesOfReceipt(receipt), {
        list: () => this.#unrecorded.addResult(receipt[2]),
        assign: (spaces) => this.#rows.replace(space, withSpaces(receipt, spaces)),
      });
      if (!isErased) return false;
      if (this.#options.isDryRun !== true)
        this.#rows.replace(space, erasedReceipt(receipt, withoutErrorText));
      counts.results += 1;
      return true;
    });
  }

  /** Decides about a job or a result of the key. One that is kept on request gets a record, so that nobody is asked again. */
  #isErased(
    used: SpaceMarks | null | undefined,
    unknown: { readonly list: () => void; readonly assign: (spaces: SpaceMarks) => void },
  ): boolean {
    const { unrecorded, isDryRun } = this.#options;
    const belonging = this.#scope.judge(used);
    if (belonging === 'spared') return this.#spare(this.#scope.namesOf(used ?? []));
    if (belonging === 'erased' || unrecorded === 'erase') return true;
    this.#others ??= this.#otherSpacesWithRows();
    if (this.#others.length === 0) return true;
    if (unrecorded === undefined) unknown.list();
    else if (isDryRun !== true) unknown.assign(this.#others.map(spaceMarkOf));
    return this.#spare(this.#others);
  }

  #spare(spaces: readonly string[]): false {
    const { counts } = this;
    counts.spared += 1;
    counts.sparedIn.push(...spaces.filter((name) => !counts.sparedIn.includes(name)));
    return false;
  }

  #otherSpacesWithRows(): readonly string[] {
    const { bucketId, spaces, callKeys } = this.#key;
    const others = callKeys
      .flatMap((key) => spacesForValues(this.#rows, bucketId, key))
      .filter((other) => !spaces.some(({ name }) => name === other.name) && this.#hasRows(other));
    return [...new Set(others.map(({ name }) => name))].sort();
  }

  #hasRows(space: KeyedSpace): boolean {
    let found = 0;
    let after: Uint8Array | undefined;
    do after = scanKey(this.#rows, space, { after, limit: PAGE_ROWS }, () => (found += 1));
    while (found === 0 && after !== undefined);
    return found > 0;
  }

  /** Passes a page of a system space to `erase`, which returns whether the row is the key's. */
  #eraseIn(space: string, after: Uint8Array | undefined, erase: (tuple: Tuple) => boolean): Page {
    const found: (readonly [Tuple, number])[] = [];
    const range = { space, bucketId: this.#key.bucketId, after, limit: PAGE_ROWS };
    const next = visitBucket(this.#rows, range, (row, start, end) => {
      found.push([decode(row.slice(start, end)) as Tuple, end - start]);
    });
    const own = found.filter(([tuple]) => erase(tuple));
    const bytes = own.reduce((sum, [, size]) => sum + size, 0);
    return { found: own.length, bytes, examined: found.length, next };
  }
}

function erasedBy(rule: SpaceRules['onErase']): string[] {
  return Object.entries(OWN_SPACES).flatMap(([name, { onErase }]) =>
    onErase === rule ? name : [],
  );
}

interface BucketRange {
  readonly space: string;
  /** Default: all buckets. */
  readonly bucketId?: number | undefined;
  readonly after?: Uint8Array | undefined;
  readonly limit: number;
}

/** Visits rows of a system space, if that exists. Returns the `after` of the next page, if rows may follow. */
export function visitBucket(
  reader: Reader,
  { space, bucketId, after, limit }: BucketRange,
  visit: RawVisitor,
): Uint8Array | undefined {
  if (reader.space(space) === undefined) return undefined;
  const key = encode(bucketId === undefined ? [] : [bucketId]);
  let left = limit;
  let last: Uint8Array | undefined;
  const range = { index: BUCKET_ID, iterator: 'EQ', key, after, limit } as const;
  reader.visit(space, range, (bytes, start, end) => {
    visit(bytes, start, end);
    if (--left === 0) last = new Uint8Array(bytes.subarray(start, end));
  });
  return last;
}
