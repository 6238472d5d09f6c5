/**
 * A receipt records the outcome of a mutation. A retry that finds the receipt returns that outcome, instead of running
 * the mutation a second time.
 *
 * A receipt is a row of a sharded system space, written in the mutation's own transaction. Replication, bucket moves and
 * backups therefore carry it together with the mutation's rows, and whichever attempt arrives second finds it.
 *
 * A receipt stays until it expires, or its caller releases it (see `receipt-releases.ts`). It is never evicted: when
 * receipts reach their memory limit, new mutations are rejected instead.
 */

import type { Usage } from '../../contract/capacity/capacity.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { ClockTrust } from '../../foundation/clock-trust.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import type { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { compareValues } from '../../net/core/values/values.ts';
import type { SpaceDefinition } from '../../roles/api/spaces/space-definition.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import { createSpaceIn } from '../../sharding/spaces/space-access.ts';
import { BUCKET_ID } from '../../storage/core/buckets/sharding-metadata.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { RECEIPT_SPACE } from '../../storage/core/spaces/own-spaces.ts';
import { receiptExpiry, TIMEOUT_MS_MAX } from '../core/attempt-times.ts';
import type { CallKey } from '../core/call-key.ts';
import { encodeValue } from '../core/function-values.ts';
import { digestTagOf } from '../core/key-tag.ts';
import type { MutationRequest, Outcome } from '../core/messages.ts';
import {
  isUntagged,
  JOB_PREFIX,
  KEY_RECEIPTS,
  needsTag,
  RECEIPT_SPACES,
  type Receipt,
  UNRECORDED_JOBS,
} from '../core/receipt-row.ts';
import { shortDigest } from '../core/short-digest.ts';
import { NO_SPACES, type SpaceMarks } from '../core/space-marks.ts';
import type { NotedResult } from './returned-rows.ts';

export interface ReceiptLimits {
  /** The memory limit for all receipts together. The receipts of calls with an idempotency key may use half of it. */
  readonly bytes: number;
  /** Whether idempotency keys may grow beyond their half into memory that is free. Default: false. */
  readonly keysUseFreeMemory?: boolean;
  readonly idempotencyKeyTtlMs: number;
}

/**
 * The spaces for the receipts of ordinary calls, and of calls with an idempotency key. They are separate so that the
 * long-lived receipts of idempotency keys cannot crowd out all others.
 */
export const CALL_RECEIPTS = RECEIPT_SPACE;

const JOB_END_PREFIX = 'end:';
interface JobEnd {
  readonly enqueued: readonly string[];
  /** The job's vshard group, if it has run with the reference key. */
  readonly referenceGroup?: string;
}

const NOTHING = new Uint8Array();
const EXPIRY_INDEX = 'expires';
const SWEEP_ROWS = 1000;
const RECEIPT_FIELDS = 6;
/** For this long after a start, a tie between clocks may rest on a time that the archive has yet to rule out. */
const STARTING_MS = 60_000;
/**
 * The estimated index memory per receipt. The measured size of an index is not used, because it does not fall when rows
 * are deleted: the index keeps its nodes for reuse.
 */
const INDEX_BYTES = 48;
const DIGEST_BYTES = 16;
/** Idempotency keys stop growing into free memory at this share of `memtx_memory`, which leaves the rest to rows. */
const KEYS_UP_TO_SHARE = 0.8;

function receiptSpace(name: string): SpaceDefinition {
  return {
    name,
    format: [
      { name: BUCKET_ID, type: 'unsigned' },
      { name: 'id', type: name === KEY_RECEIPTS ? 'varbinary' : 'string' },
      { name: 'expires', type: 'unsigned' },
      { name: 'is_success', type: 'boolean' },
      { name: 'outcome', type: 'varbinary' },
      { name: 'request_hash', type: 'varbinary', isNullable: true },
    ],
    indexes: [
      { name: BUCKET_ID, parts: [BUCKET_ID, 'id'] },
      { name: EXPIRY_INDEX, unique: false, parts: ['expires'] },
    ],
  };
}

/** The space and key under which one call's receipt (its recorded outcome) is stored. */
export interface ReceiptSlot {
  readonly space: (typeof RECEIPT_SPACES)[number];
  readonly bucketId: number;
  readonly id: string | Uint8Array;
  readonly expires: number;
  /**
   * A hash of the function name and input, to detect an idempotency key that is reused for a different request. It is
   * null for a call without an idempotency key, whose random id is never reused.
   */
  readonly requestHash: Uint8Array | null;
  /** The sharding key whose erasure covers the outcome, if that can say anything about a person. */
  readonly key?: CallKey;
}

/** What a receipt records about the run besides its outcome. */
interface RunNotes {
  readonly noted: NotedResult | undefined;
  readonly spaces: SpaceMarks;
}

const NO_NOTES: RunNotes = { noted: undefined, spaces: NO_SPACES };

/** The receipt of a call without an idempotency key. */
export function callReceiptSlot({
  bucketId,
  id,
  deadline,
  key,
}: Pick<MutationRequest, 'bucketId' | 'id' | 'deadline' | 'key'>): ReceiptSlot {
  return {
    space: CALL_RECEIPTS,
    bucketId,
    id,
    expires: receiptExpiry(deadline),
    requestHash: null,
    key,
  };
}

/** The receipt of a mutation job. The prefix keeps it apart from those of calls. */
export function jobReceiptSlot(bucketId: number, jobId: string, expires: number): ReceiptSlot {
  return { space: CALL_RECEIPTS, bucketId, id: JOB_PREFIX + jobId, expires, requestHash: null };
}

function jobEndSlot(
  space: ReceiptSlot['space'],
  bucketId: number,
  jobId: string,
  expires: number,
): ReceiptSlot {
  const id = JOB_END_PREFIX + jobId;
  return {
    space,
    bucketId,
    id: space === KEY_RECEIPTS ? digest(id) : id,
    expires,
    requestHash: null,
  };
}

/** Returns the memory that idempotency keys use, and how much they may use now. */
export function keyUsage(
  reader: Pick<MemoryTransaction, 'bytesOf' | 'memoryUse'>,
  { bytes, keysUseFreeMemory = false }: ReceiptLimits,
): Usage {
  const used = reader.bytesOf(KEY_RECEIPTS, INDEX_BYTES);
  if (!keysUseFreeMemory) return { used, limit: bytes / 2 };
  const { liveBytes, limitBytes } = reader.memoryUse;
  return { used, limit: Math.max(bytes / 2, used + KEYS_UP_TO_SHARE * limitBytes - liveBytes) };
}

/** Returns the same for the receipts of other calls. Keys that have grown into free memory take nothing from them. */
export function callUsage(
  reader: Pick<MemoryTransaction, 'bytesOf'>,
  { bytes, keysUseFreeMemory = false }: ReceiptLimits,
): Usage {
  const keys = reader.bytesOf(KEY_RECEIPTS, INDEX_BYTES);
  const limit = bytes - (keysUseFreeMemory ? Math.min(keys, bytes / 2) : keys);
  return { used: reader.bytesOf(CALL_RECEIPTS, INDEX_BYTES), limit };
}

export class Receipts {
  readonly #limits: ReceiptLimits;
  readonly #clock: Clock;
  readonly #trust: ClockTrust | undefined;
  readonly #startedMs: number;

  constructor(limits: ReceiptLimits, clock: Clock, trust?: ClockTrust) {
    this.#limits = limits;
    this.#clock = clock;
    this.#trust = trust;
    this.#startedMs = clock.monotonicMs();
  }

  static exist(reader: MemoryTransaction): boolean {
    return reader.space(CALL_RECEIPTS) !== undefined;
  }

  static create(transaction: MemoryTransaction): void {
    for (const name of RECEIPT_SPACES) createSpaceIn(transaction, receiptSpace(name));
  }

  /**
   * Returns where a call's receipt is stored. Two calls with the same idempotency key share a receipt only if they also
   * have the same user and sharding key. Having the same bucket is not enough, because which sharding keys share a
   * bucket depends on the bucket count.
   */
  slotOf(fn: string, request: MutationRequest): ReceiptSlot {
    const { bucketId, id, user, key } = request;
    if (!request.isIdempotencyKey) return callReceiptSlot(request);
    const expires = receiptExpiry(request.deadline);
    return {
      space: KEY_RECEIPTS,
      bucketId,
      id: digest([user, key, id]),
      expires: Math.max(expires, this.#keyExpiry(request.deadline)),
      requestHash: digest([fn, decode(request.input)]),
      key,
    };
  }

  /** The outcome of an earlier attempt, or `'reused'` if the idempotency key belongs to another request. */
  find(reader: MemoryTransaction, slot: ReceiptSlot): Outcome | 'reused' | undefined {
    const receipt = receiptAt(reader, slot);
    if (receipt === undefined) return undefined;
    const [, , , isSuccess, outcome, requestHash, , jobs] = receipt;
    if (compareValues(requestHash, slot.requestHash) !== 0) return 'reused';
    const hasJobs = jobs != null && jobs[0] !== UNRECORDED_JOBS[0];
    return hasJobs ? [isSuccess, outcome, jobs] : [isSuccess, outcome];
  }

  /** Returns what a receipt says about the rows in its result (see `core/versions/row-notes.ts`). */
  rowNoteOf(reader: MemoryTransaction, slot: ReceiptSlot): Uint8Array | undefined {
    return receiptAt(reader, slot)?.[RECEIPT_FIELDS] ?? undefined;
  }

  /** Returns whether a receipt is stored without the tag of its key, so that no erasure has found it. */
  lacksTag(reader: MemoryTransaction, slot: ReceiptSlot): boolean {
    const receipt = receiptAt(reader, slot);
    return receipt !== undefined && isUntagged(receipt);
  }

  requireRoom(reader: MemoryTransaction, { space }: Pick<ReceiptSlot, 'space'>): void {
    const limits = this.#limits;
    const message = whyFull(reader, space, limits);
    if (message === undefined) return;
    const hasMore =
      this.#trust?.keepsReceiptsLonger === true &&
      whyFull(reader, space, { ...limits, bytes: 2 * limits.bytes }) === undefined;
    if (!hasMore) throw new ClusterError('RECEIPTS_FULL', { message });
  }

  record(
    transaction: MemoryTransaction,
    slot: ReceiptSlot,
    outcome: Outcome,
    { noted, spaces }: RunNotes = NO_NOTES,
  ): void {
    const expires = this.#expiryOf(transaction, slot);
    const rows = transaction.encodedRows(slot.space);
    const { writer } = rows;
    const jobs = outcome[2];
    const key = needsTag(outcome[1], slot.requestHash) ? slot.key : undefined;
    let laterFields = noted === undefined ? 0 : 1;
    if (jobs !== undefined) laterFields = 2;
    if (key !== undefined) laterFields = 4;
    writer.arrayHeader(RECEIPT_FIELDS + laterFields);
    writer.value(slot.bucketId);
    writer.value(slot.id);
    writer.value(expires);
    writer.value(outcome[0]);
    writer.binary(noted?.result ?? outcome[1]);
    writer.value(slot.requestHash);
    if (noted !== undefined) writer.binary(noted.note);
    else if (laterFields > 1) writer.value(null);
    if (key !== undefined) {
      writeJobsAndTag(writer, slot.space === KEY_RECEIPTS, jobs, key);
      writer.value(spaces);
    } else if (jobs !== undefined) writer.value(jobs);
    rows.replace();
  }

  /**
   * Records that an awaited job has succeeded, and which jobs it has enqueued. A record that lasts longer than any call
   * counts as an idempotency key. If those have no room, it lasts only long enough for a caller that is waiting now.
   */
  recordJobEnd(
    transaction: MemoryTransaction,
    { bucketId, jobId, expires }: { bucketId: number; jobId: string; expires: number },
    enqueued: readonly string[],
    referenceGroup?: string,
  ): void {
    const now = this.#clock.wallMs();
    const isLong = expires > receiptExpiry(now + TIMEOUT_MS_MAX);
    const keys = isLong ? keyUsage(transaction, this.#limits) : undefined;
    const slot =
      keys !== undefined && keys.used < keys.limit
        ? jobEndSlot(KEY_RECEIPTS, bucketId, jobId, expires + this.#leadMs)
        : jobEndSlot(CALL_RECEIPTS, bucketId, jobId, isLong ? receiptExpiry(now) : expires);
    const result =
      referenceGroup === undefined ? NOTHING : new TextEncoder().encode(referenceGroup);
    this.record(transaction, slot, [true, result, enqueued]);
  }

  /** Returns what `recordJobEnd` has recorded, or undefined if there is no record of the job's success. */
  findJobEnd(reader: MemoryTransaction, bucketId: number, jobId: string): JobEnd | undefined {
    const inSpace = (space: ReceiptSlot['space']): JobEnd | undefined => {
      const receipt = receiptAt(reader, jobEndSlot(space, bucketId, jobId, 0));
      if (receipt?.[7] == null) return undefined;
      const [result, enqueued] = [receipt[4], receipt[7]];
      if (result.length === 0) return { enqueued };
      return { enqueued, referenceGroup: new TextDecoder().decode(result) };
    };
    return inSpace(CALL_RECEIPTS) ?? inSpace(KEY_RECEIPTS);
  }

  /** Deletes the receipts of finished calls. Those of a bucket that is moving stay until they expire. */
  static release(
    transaction: MemoryTransaction,
    bucketIds: readonly number[],
    ids: readonly string[],
  ): void {
    const rows = transaction.encodedRows(CALL_RECEIPTS);
    bucketIds.forEach((bucketId, at) => {
      const id = ids[at];
      // The ids come from clients too, which must not reach the receipts of jobs. Only those have a colon.
      if (id === undefined || id.includes(':')) return;
      writeKey(rows.writer, bucketId, id);
      rows.delete();
    });
  }

  /**
   * Deletes expired receipts, in transactions that are short enough for other requests to run between them. Receipts in
   * a bucket that is moving are skipped, and the bucket's next owner deletes them.
   */
  async sweep(storage: BucketStorage, signal: AbortSignal): Promise<void> {
    for (const space of RECEIPT_SPACES) {
      let after: Uint8Array | undefined;
      do {
        const below = this.#sweepTime(space);
        if (below === undefined) return;
        const batch = { index: EXPIRY_INDEX, below, limit: SWEEP_ROWS, after };
        after = await storage.write((rows) => rows.encodedRows(space).deleteBelow(batch));
        await this.#clock.sleep(0, signal);
      } while (after !== undefined);
    }
  }

  /**
   * In a tie between clocks, a key is dated by the latest candidate, which may prove right. At most one more lifetime is
   * added, or a clock that is a year ahead would fill the memory for a year. `#sweepTime` makes up for a larger step.
   */
  get #leadMs(): number {
    return Math.min(this.#limits.idempotencyKeyTtlMs, this.#trust?.tie?.leadMs ?? 0);
  }

  /**
   * After a restart of the whole cluster, the router's clock may be as far behind as the leader's. A new key then lasts as
   * long as the stored ones, because another leader or a restored cluster would not know of the step that follows.
   */
  #expiryOf(reader: MemoryTransaction, { space, expires }: ReceiptSlot): number {
    if (space !== KEY_RECEIPTS) return expires;
    const mayBeBehind =
      this.#sweepTime(KEY_RECEIPTS) === undefined ||
      (this.#leadMs > 0 && this.#clock.monotonicMs() < this.#startedMs + STARTING_MS);
    const latest = mayBeBehind ? reader.max(KEY_RECEIPTS, [], EXPIRY_INDEX) : undefined;
    return Math.max(expires, Number(latest?.[2] ?? 0));
  }

  /** A leader that has just started may have a clock that is far behind. Until peers confirm a time, the router's counts too. */
  #keyExpiry(deadline: number): number {
    const ttlMs = this.#limits.idempotencyKeyTtlMs;
    const ownMs = this.#clock.wallMs() + this.#leadMs;
    const isUnconfirmed = this.#sweepTime(KEY_RECEIPTS) === undefined;
    return Math.ceil((isUnconfirmed ? Math.max(ownMs, deadline) : ownMs) + ttlMs);
  }

  #sweepTime(space: ReceiptSlot['space']): number | undefined {
    const lifetimeMs = space === KEY_RECEIPTS ? this.#limits.idempotencyKeyTtlMs : 0;
    return this.#trust ? this.#trust.timeFor('receipts', lifetimeMs) : this.#clock.wallMs();
  }
}

function whyFull(
  reader: MemoryTransaction,
  space: ReceiptSlot['space'],
  limits: ReceiptLimits,
): string | undefined {
  const { bytes, keysUseFreeMemory = false } = limits;
  const keys = space === KEY_RECEIPTS ? keyUsage(reader, limits) : undefined;
  if (keys !== undefined && keys.used >= keys.limit) {
    const why = keysUseFreeMemory
      ? `take ${keys.used} bytes on this replica set, and ${100 * KEYS_UP_TO_SHARE} % of memtx_memory is in use. Nothing was written. Raise memtx_memory, delete rows, or add replica sets.`
      : `take half of receipt_memory (${bytes} bytes) on this replica set. Nothing was written. Raise receipt_memory, or add replica sets.`;
    return `Idempotency keys ${why} A lower idempotency_key_ttl applies to new keys.`;
  }
  const calls = callUsage(reader, limits);
  if (calls.used < calls.limit) return undefined;
  return `The receipts of recent mutations fill receipt_memory (${bytes} bytes) on this replica set. Nothing was written. Raise receipt_memory, return smaller results, or use a shorter timeout.`;
}

function receiptAt(reader: MemoryTransaction, slot: ReceiptSlot): Receipt | undefined {
  const rows = reader.encodedRows(slot.space);
  writeKey(rows.writer, slot.bucketId, slot.id);
  return rows.get() as Receipt | undefined;
}

function writeJobsAndTag(
  writer: MsgpackWriter,
  isLasting: boolean,
  jobs: Outcome[2],
  key: CallKey,
): void {
  writer.value(jobs ?? (isLasting ? UNRECORDED_JOBS : null));
  writer.value(isLasting ? digestTagOf(key) : key);
}

function writeKey(writer: MsgpackWriter, bucketId: number, id: ReceiptSlot['id']): void {
  writer.arrayHeader(2);
  writer.value(bucketId);
  writer.value(id);
}

export function digest(value: unknown): Uint8Array {
  return shortDigest(encodeValue(value, 'input', true), DIGEST_BYTES);
}
