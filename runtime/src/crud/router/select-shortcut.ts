/**
 * Fetches one batch of a select's rows with a plain IPROTO request, which is faster than the general path of calling a
 * `crud-storage` function. Both replies have the same rows, resume position and summary of the buckets read, so
 * `SelectCursor` may use either way for any batch.
 *
 * The fast path is taken for a short, unfiltered read from a leader. A plain request does not go through the
 * `crud-storage` role, so it would not notice that the role is not running. The first read of an index on each leader
 * therefore takes the general path, and so does the first read after each topology change.
 */

import type { Clock } from '../../foundation/clock.ts';
import { ANY_BUCKETS, COVERED_RANGE, RANGE_ROWS_MAX } from '../../net/core/iproto/covered-range.ts';
import type { PeerReply } from '../../net/core/iproto/peer-frames.ts';
import { key, requestType } from '../../net/core/iproto/protocol.ts';
import { readUint } from '../../net/core/iproto/request.ts';
import type { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { pooledCopy } from '../../net/core/msgpack/pooled-copy.ts';
import { skip, skipMany } from '../../net/core/msgpack/skip.ts';
import type { RouterService } from '../../sharding/router/router-service.ts';
import { iterators } from '../../storage/core/memory/selection.ts';
import { firstField, isNil } from '../../storage/core/memory/tuples/raw-values.ts';
import type { CrudOptions } from '../core/call-options.ts';
import { choosesInstance } from '../core/row-terms.ts';
import type { SelectRequest, SelectResult } from '../core/storage-messages.ts';
import { ROWS_AT, rowCount } from '../fast-path/fast-path-reply.ts';
import { type Dispatch, FastPathRequest } from '../fast-path/fast-path-request.ts';
import type { FastPathTarget, FastPathTargets } from '../fast-path/fast-path-targets.ts';
import { type CoveredAnswer, DEFAULT_GROUP } from './storage-calls.ts';

/**
 * The size limit of a plain request's key and resume position together. Larger ones take the general path, which
 * rejects oversized requests.
 */
const KEY_BYTES_MAX = 64 * 1024;

type Batch = CoveredAnswer<SelectResult>;

export interface BatchRequest {
  readonly request: SelectRequest;
  /** The replica set to read from, or null to read from the current owner of `bucketId`. */
  readonly replicaSet: string | null;
  readonly bucketId: number | undefined;
  readonly options: CrudOptions;
  readonly timeoutMs: number;
}

/** Fetches the batch on the general path, with the time that is left. `CallOrder` explains `isDiverted`. */
type UsualCall = (timeoutMs: number, isDiverted?: boolean) => Promise<Batch>;

export interface SelectShortcutOptions {
  readonly router: Pick<RouterService, 'ownerOf'>;
  readonly targets: FastPathTargets;
  readonly clock: Clock;
  readonly isTraced?: (() => boolean) | undefined;
}

export class SelectShortcut {
  readonly #options: SelectShortcutOptions;

  constructor(options: SelectShortcutOptions) {
    this.#options = options;
  }

  /** Fetches the batch with a plain request if it can, and otherwise with `usual`, which calls `crud-storage`. */
  fetch(batch: BatchRequest, usual: UsualCall): Promise<Batch> {
    const { targets, clock } = this.#options;
    const { request, bucketId = ANY_BUCKETS, timeoutMs } = batch;
    const target = this.#maySend(batch) ? this.#targetOf(batch) : undefined;
    if (target === undefined) return usual(timeoutMs);
    const known = targets.indexOf(target, request);
    if (known === undefined) {
      return usual(timeoutMs).then((fetched) => {
        if (fetched.answer.kind === 'done') targets.learnIndex(target, request);
        return fetched;
      });
    }
    if (batch.replicaSet === null && target.inFlight.queued.has(bucketId))
      return target.diverted(known, bucketId, usual(timeoutMs, true));
    const wait = target.waitTerms(known, { bucketId, isWrite: false }, timeoutMs);
    const call = new RangeCall({ target, known, bucketId, wait, clock, timeoutMs }, request, usual);
    target.link.send(call, timeoutMs);
    return call.result.promise;
  }

  #maySend({ request, options }: BatchRequest): boolean {
    // A traced select takes the general path, because a plain request cannot carry a trace context.
    return this.#options.isTraced?.() !== true && isShort(request) && isPlainRead(options);
  }

  #targetOf({ replicaSet, bucketId = 0, options }: BatchRequest): FastPathTarget | undefined {
    const { router, targets } = this.#options;
    const owner = replicaSet ?? router.ownerOf(bucketId, options.group ?? DEFAULT_GROUP);
    const target = owner === undefined ? undefined : targets.of(owner);
    return target?.letsPass() === true ? target : undefined;
  }
}

/**
 * Returns whether `request` can be sent as an IPROTO select instead of a function call. It must have no filters, and must
 * accept only one schema version (no `otherHashes`). It must also be small enough for a storage to read without yielding.
 */
function isShort(request: SelectRequest): boolean {
  const { filters, otherHashes, rowsMax, yieldEvery, seenMax, after } = request;
  if (filters.length > 0 || otherHashes !== undefined) return false;
  if (request.key.length + (after?.length ?? 0) > KEY_BYTES_MAX) return false;
  return rowsMax <= Math.min(RANGE_ROWS_MAX, yieldEvery, seenMax ?? rowsMax);
}

function isPlainRead(options: CrudOptions): boolean {
  return options.mode !== 'write' && !choosesInstance(options);
}

class RangeCall extends FastPathRequest {
  readonly result = Promise.withResolvers<Batch>();
  readonly #request: SelectRequest;
  readonly #spaceId: number;
  readonly #usual: UsualCall;

  constructor(dispatch: Dispatch, request: SelectRequest, usual: UsualCall) {
    super(requestType.SELECT, dispatch);
    this.#request = request;
    this.#spaceId = dispatch.known.id;
    this.#usual = usual;
  }

  writeBody(out: MsgpackWriter): void {
    const { index, iterator, key: start, after, fields, rowsMax } = this.#request;
    out.mapHeader(4);
    out.uint(key.SPACE_ID);
    out.uint(this.#spaceId);
    out.uint(key.LIMIT);
    out.uint(rowsMax);
    out.uint(key.ITERATOR);
    out.uint(COVERED_RANGE);
    out.uint(key.KEY);
    out.arrayHeader(5);
    out.text(index);
    out.uint(iterators[iterator]);
    out.raw(start, 0, start.length);
    if (after === null) out.nil();
    else out.raw(after, 0, after.length);
    out.value(fields);
  }

  protected hear(reply: PeerReply): void {
    this.target.hearOfIndexes(reply, this.#request.space, this.schemaVersion);
  }

  protected succeed(reply: PeerReply): void {
    const { bytes, bodyAt, end } = reply;
    const seen = rowCount(reply) - 1;
    const rowsAt = bodyAt + ROWS_AT;
    const rowsEnd = skipMany(bytes, rowsAt, seen);
    const countAt = firstField(bytes, rowsEnd);
    const sumAt = skip(bytes, countAt);
    const placeAt = skip(bytes, sumAt);
    const place = isNil(bytes, placeAt) ? null : pooledCopy(bytes, placeAt, end);
    const rows = pooledCopy(bytes, rowsAt, rowsEnd);
    const cover = { count: readUint(bytes, countAt), sum: readUint(bytes, sumAt) };
    this.result.resolve({
      answer: { kind: 'done', result: { rows, isLast: place === null, place, seen } },
      cover: this.bucketId === ANY_BUCKETS ? cover : null,
    });
  }

  protected fail(error: Error): void {
    this.result.reject(error);
  }

  protected repeat(leftMs: number): void {
    this.result.resolve(Promise.try(this.#usual, leftMs));
  }
}
