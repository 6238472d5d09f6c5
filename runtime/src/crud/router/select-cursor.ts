/**
 * Reads the rows of a select from every storage that may have some, one batch at a time, and merges them in order.
 *
 * While buckets move, a row could be read from two replica sets or from none. Each batch therefore comes with a cover:
 * the count and checksum of the buckets that it was read from. If the covers do not add up to all buckets, or a replica
 * set's cover has changed since its previous batch, the read restarts on all storages after the last returned row. It
 * also restarts when a replica set has altered the space.
 *
 * If `in` limits the rows to some buckets, only their owners are read, and each checks that it has its share of them.
 * If one does not, the read restarts on all storages.
 */

import { assert } from '../../foundation/assert.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { BucketCover } from '../../storage/core/buckets/bucket-cover.ts';
import { isMultikey } from '../../storage/core/spaces/index-paths.ts';
import type { CrudOptions } from '../core/call-options.ts';
import { type CommonSpace, commonOf } from '../core/common-space.ts';
import { type CrudSpace, hasOwnId, schemaHash } from '../core/crud-space.ts';
import { FirstEntry } from '../core/select/first-entry.ts';
import { RowMerge, type RowSlice, rowOrderOf } from '../core/select/merge-rows.ts';
import { planSelect, type SelectPlan, type SelectQuery } from '../core/select/plan-select.ts';
import { placeOfEntry } from '../core/select/scan-rows.ts';
import { keyHashOf } from '../core/sharding-key.ts';
import type { SelectRequest, SelectResult, StorageAnswer } from '../core/storage-messages.ts';
import type { CrudStats } from './crud-stats.ts';
import { refuseLongScan, SCANNED_ROWS_MAX, scanRequest } from './scan-requests.ts';
import type { SelectShortcut } from './select-shortcut.ts';
import type { MakeRequest, SpaceRequests } from './space-requests.ts';
import {
  type CoveredAnswer,
  DEFAULT_GROUP,
  patienceFor,
  type StorageCalls,
} from './storage-calls.ts';

const BATCH_ROWS = 100;
/** Unless the caller sets a batch size, batches double up to this size. A response is also limited in bytes. */
const BATCH_ROWS_MAX = 6400;

export interface SelectCursorOptions {
  readonly name: string;
  readonly query: SelectQuery;
  readonly options: CrudOptions;
  readonly requests: SpaceRequests;
  readonly calls: StorageCalls;
  readonly shortcut: SelectShortcut | undefined;
  readonly stats: Pick<CrudStats, 'mapsAndReduces' | 'fetched'>;
}

interface Source {
  /** The replica set to read from. Null means that the query is for one bucket, and reads from its current owner. */
  readonly replicaSet: string | null;
  /** The buckets to read there, if not all. */
  readonly buckets?: readonly number[];
  after: Uint8Array | null;
  cover: BucketCover | null;
  seen: number;
}

interface Scan {
  readonly space: CommonSpace;
  readonly plan: SelectPlan;
  sources: readonly Source[];
  merge: RowMerge;
}

export class SelectCursor {
  readonly #options: SelectCursorOptions;
  readonly #group: string;
  #scan: Scan | undefined;
  #last: RowSlice | undefined;
  #returned = 0;
  #hasMetMove = false;
  #batchRows: number;

  constructor(options: SelectCursorOptions) {
    this.#options = options;
    const { group = DEFAULT_GROUP, batchSize = BATCH_ROWS } = options.options;
    this.#group = group;
    this.#batchRows = batchSize;
  }

  /** The space of the returned rows. It is available only after the first `fetch`. */
  get space(): CrudSpace {
    return this.#opened.space;
  }

  get plan(): SelectPlan {
    return this.#opened.plan;
  }

  get isOver(): boolean {
    const { plan, merge } = this.#opened;
    return this.#returned === plan.limit || merge.isOver;
  }

  /** Returns the next row, or undefined if `fetch` must be called or the select is complete. */
  next(): RowSlice | undefined {
    if (this.isOver) return undefined;
    const row = this.#opened.merge.next();
    if (row === undefined) return undefined;
    this.#last = row;
    this.#returned += 1;
    return row;
  }

  /** Fetches the next batch of every replica set that the merge is waiting for. */
  async fetch(): Promise<void> {
    const { name, options, requests } = this.#options;
    const make: MakeRequest<null> = (space) => {
      const scan = this.#open(space);
      return (timeoutMs) => this.#fetch(scan, timeoutMs);
    };
    await requests.scan(name, options, make, this.#scan?.space);
    const { batchSize } = options;
    this.#batchRows = batchSize ?? Math.min(2 * this.#batchRows, BATCH_ROWS_MAX);
  }

  get #opened(): Scan {
    const scan = this.#scan;
    assert(scan !== undefined, 'rows are returned only after the first batch is fetched');
    return scan;
  }

  async #fetch(scan: Scan, timeoutMs: number): Promise<StorageAnswer<null>> {
    const { awaited } = scan.merge;
    const asked = awaited.map((at) => scan.sources[at]).filter((source) => source !== undefined);
    const answers = await Promise.all(asked.map((source) => this.#ask(scan, source, timeoutMs)));
    const results: SelectResult[] = [];
    for (const { answer } of answers) {
      // BUCKET_MOVING can mean that a queried replica set has given away all its buckets. A retry must not ask that
      // replica set again, so the scan restarts with the replica sets that own buckets now.
      if (answer.kind === 'refused' && answer.code === 'BUCKET_MOVING') {
        this.#hasMetMove = true;
        if (scan.plan.bucketIds !== undefined) this.#options.calls.doubt(this.#group);
        this.#scan = this.#begin(scan.space, scan.plan);
      }
      if (answer.kind !== 'done') return answer;
      results.push(answer.result);
    }
    if (!this.#isUnmoved(scan, asked, answers)) {
      this.#scan = this.#begin(scan.space, scan.plan);
      return this.#options.calls.notWhole(this.#group);
    }
    for (const [at, source] of asked.entries()) {
      const result = results[at];
      if (result !== undefined) this.#take(scan, { source, result, at: awaited[at] ?? 0 });
      source.cover = answers[at]?.cover ?? null;
    }
    return { kind: 'done', result: null };
  }

  #open(space: CommonSpace): Scan {
    const { query, calls } = this.#options;
    const scan = this.#scan;
    if (scan?.space === space) return scan;
    // Until the first row has been returned, the query can be planned again, perhaps with a better index.
    if (scan !== undefined && this.#returned > 0) return this.#goOn(scan, space);
    const plan = planSelect(space, query, calls.bucketCount(this.#group));
    if (plan.bucketId === undefined) this.#options.stats.mapsAndReduces(space.definition.name);
    this.#scan = this.#begin(space, plan);
    return this.#scan;
  }

  /**
   * Continues a select after a schema change. Throws unless the rows already returned fit the new schema and the plan
   * still uses the same index.
   */
  #goOn(scan: Scan, changed: CommonSpace): Scan {
    if (sameSchema(scan, changed)) return scan;
    const { query, calls } = this.#options;
    const space = commonOf(changed, scan.space);
    const plan = space && planSelect(space, query, calls.bucketCount(this.#group));
    if (space === undefined || plan?.index.name !== scan.plan.index.name) {
      throw new ClusterError('SCHEMA_STALE', {
        message: `Space "${changed.definition.name}" was changed while its rows were being read. Start the query again.`,
      });
    }
    this.#scan = this.#begin(space, plan);
    return this.#scan;
  }

  /** Starts reading at the beginning, or after the last row that was returned. */
  #begin(space: CommonSpace, plan: SelectPlan): Scan {
    const after = this.#placeOfLast(plan) ?? plan.after ?? null;
    const sources = this.#sourcesOf(plan, after);
    return { space, plan, sources, merge: new RowMerge(rowOrderOf(plan), sources.length) };
  }

  #sourcesOf({ bucketId, bucketIds }: SelectPlan, after: Uint8Array | null): readonly Source[] {
    const { calls } = this.#options;
    const owned =
      bucketIds && !this.#hasMetMove ? calls.byOwner(this.#group, bucketIds) : undefined;
    if (owned !== undefined)
      return Array.from(owned, ([replicaSet, buckets]) => ({
        replicaSet,
        buckets,
        after,
        cover: null,
        seen: 0,
      }));
    const owners = bucketId === undefined ? calls.owners(this.#group) : [null];
    return owners.map((replicaSet) => ({ replicaSet, after, cover: null, seen: 0 }));
  }

  /** Returns the index position of the last returned row, or undefined if no row has been returned yet. */
  #placeOfLast(plan: SelectPlan): Uint8Array | null | undefined {
    const { bucketId, order, fields } = plan;
    const last = this.#last;
    if (last === undefined) return undefined;
    // A single-bucket select may scan the `bucket_id` index, whose positions include the bucket id. A position built
    // from the last row would lack that id, so the select resumes from the position that the storage reported: the end
    // of its previous batch. No row is skipped, because all rows of a batch are returned before the next is fetched.
    if (bucketId !== undefined) return this.#opened.sources[0]?.after;
    const item = FirstEntry.of(plan, fields)?.itemOf(last.bytes, last.start) ?? 0;
    return placeOfEntry(order, { ...last, item }, fields);
  }

  #ask(scan: Scan, source: Source, timeoutMs: number): Promise<CoveredAnswer<SelectResult>> {
    const { options, calls, shortcut } = this.#options;
    const { replicaSet } = source;
    const { bucketId } = scan.plan;
    const request = this.#requestFor(scan, source, timeoutMs);
    const usual = (leftMs: number, isDiverted = false): Promise<CoveredAnswer<SelectResult>> => {
      const inTime =
        leftMs === timeoutMs ? request : { ...request, patienceMs: this.#patienceMs(leftMs) };
      const mode = options.mode ?? 'read';
      const call = { fn: 'select', request: inTime, mode, timeoutMs: leftMs, options };
      if (replicaSet !== null) return calls.ofReplicaSet(replicaSet, call);
      const order = { keyHash: keyHashOf(scan.space, scan.plan.shardingKey), isDiverted };
      return calls
        .ofBucket<SelectResult>(bucketId ?? 0, { ...call, order })
        .then((answer) => ({ answer, cover: null }));
    };
    const batch = { request, replicaSet, bucketId, options, timeoutMs };
    // A plain request would return a row once for each of its entries in a multikey index.
    return shortcut === undefined || isMultikey(scan.plan.index) || !hasOwnId(scan.space)
      ? usual(timeoutMs)
      : shortcut.fetch(batch, usual);
  }

  #requestFor(
    { space, plan }: Scan,
    { after, seen, buckets }: Source,
    timeoutMs: number,
  ): SelectRequest {
    const scan = scanRequest(space, plan, this.#options.options);
    const left = plan.limit === undefined ? this.#batchRows : plan.limit - this.#returned;
    return {
      ...scan,
      ...(buckets && { buckets }),
      after,
      fields: plan.fields ?? null,
      seenMax: scan.seenMax && scan.seenMax - seen,
      rowsMax: Math.max(1, Math.min(this.#batchRows, left)),
      patienceMs: this.#patienceMs(timeoutMs),
    };
  }

  /**
   * Returns how long a storage may scan before it responds with the rows found so far.
   *
   * When followers may serve the read, the router tries one after another with the same request. The second follower
   * can get as little as half the timeout of the first. The scan time is halved, so that it fits that timeout too.
   */
  #patienceMs(timeoutMs: number): number {
    const { options } = this.#options;
    return patienceFor({ mode: options.mode ?? 'read', timeoutMs, options }) / 2;
  }

  /**
   * Returns whether no bucket has moved during the select: the first responses include each bucket exactly once, and
   * each later response was read from the same buckets as that replica set's previous one.
   */
  #isUnmoved(
    { plan, sources }: Scan,
    asked: readonly Source[],
    answers: readonly CoveredAnswer<SelectResult>[],
  ): boolean {
    if (plan.bucketId !== undefined || plan.bucketIds?.length === 0) return true;
    if (sources[0]?.buckets !== undefined) return true;
    const covers = answers.map(({ cover }) => cover);
    if (sources.every(({ cover }) => cover === null))
      return this.#options.calls.isWhole(this.#group, covers);
    return asked.every(({ cover }, at) => {
      const now = covers[at] ?? null;
      return now !== null && now.count === cover?.count && now.sum === cover.sum;
    });
  }

  #take(
    { merge, space, plan }: Scan,
    {
      source,
      result,
      at,
    }: { readonly source: Source; readonly result: SelectResult; readonly at: number },
  ): void {
    const { rows, isLast, place, seen } = result;
    this.#options.stats.fetched(space.definition.name, result);
    const isBound = !plan.isNarrow && this.#options.options.fullscan !== true;
    if (isBound && !isLast && source.seen + seen > SCANNED_ROWS_MAX)
      throw refuseLongScan(space.definition.name);
    source.seen += seen;
    source.after = place ?? source.after;
    merge.add(at, { rows, isLast });
  }
}

function sameSchema({ space, plan }: Scan, other: CrudSpace): boolean {
  const { name } = plan.index;
  return schemaHash(space, name) === schemaHash(other, name);
}
