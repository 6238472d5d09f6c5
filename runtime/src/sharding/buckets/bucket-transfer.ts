/**
 * The source's side of one bucket transfer to another replica set, up to the write that marks the buckets `sent` in
 * `_bucket`. That write is the commit point: any failure before it leaves the buckets with the source.
 */

import type { Clock } from '../../foundation/clock.ts';
import type { PeerInput, PeerMethod, PeerReply } from '../../net/peer-method.ts';
import type { BucketRow } from '../../storage/core/buckets/bucket-row.ts';
import type { ChunkLimits, MovingCursor } from '../../storage/core/memory/moving-rows.ts';
import { crc32 } from '../../storage/wal/core/crc32.ts';
import { requireMigrated } from '../core/migration-record.ts';
import type { Transfer } from '../core/transfer-messages.ts';
import { bucketMethods } from '../peer-methods.ts';
import { PACED_MS_MAX } from '../rebalancer/core/pace-moves.ts';
import type { Pace } from '../rebalancer/pace.ts';
import {
  type AwaitCopies,
  applyChange,
  type BucketStorage,
  type CallLeader,
  changeBuckets,
} from './bucket-storage.ts';

export interface BucketTransferOptions {
  readonly storage: BucketStorage;
  readonly clock: Clock;
  readonly pace: Pace;
  readonly callLeader: CallLeader;
  readonly awaitCopies?: AwaitCopies;
}

/** The size limits of one chunk of rows. The destination applies such a chunk in about half a millisecond. */
const CHUNK: ChunkLimits = { bytes: 16 * 1024, rows: 40 };
/** The most chunks that are sent but not yet confirmed. Sending several at once hides the network's round-trip time. */
const CHUNKS_UNDER_WAY = 4;

export class BucketTransfer {
  /** The total size of the rows sent so far. */
  bytes = 0;
  chunks = 0;
  readonly #options: BucketTransferOptions;
  readonly #transfer: Transfer;
  #ids: readonly number[];

  constructor(options: BucketTransferOptions, transfer: Transfer, ids: readonly number[]) {
    this.#options = options;
    this.#transfer = transfer;
    this.#ids = ids;
  }

  /**
   * Runs the transfer, and resolves with the buckets that were marked `sent`. If the transfer is aborted before that
   * write, the buckets stay with this replica set.
   */
  async run(signal: AbortSignal): Promise<readonly BucketRow[]> {
    const { to: peer, transfer } = this.#transfer;
    try {
      const change = (row: BucketRow | undefined): BucketRow | undefined => {
        if (row?.status !== 'active') return undefined;
        return { ...row, status: 'sending', generation: row.generation + 1, peer, transfer };
      };
      const { storage, awaitCopies } = this.#options;
      const marked = await storage.write((transaction) => {
        requireMigrated(transaction);
        return applyChange(storage.buckets, transaction, { ids: this.#ids, change });
      });
      this.#ids = marked.map(({ id }) => id);
      await awaitCopies?.();
      await this.#send(marked, signal);
      // This wait checks that the followers are reachable, while the transfer can still be aborted. Once the buckets
      // are `sent`, the destination is told only after the followers have that status. With a follower down, the
      // buckets would then be stuck in transit.
      await awaitCopies?.();
      signal.throwIfAborted();
    } catch (error) {
      await this.#keep();
      throw error;
    }
    // This write is outside the `try`, because the `catch` makes the buckets active again. That would be wrong here:
    // even if this write throws, it may have committed and given the buckets to the destination.
    return this.#change((row) => ({ ...row, status: 'sent' }));
  }

  async #send(buckets: readonly BucketRow[], signal: AbortSignal): Promise<void> {
    const wanted = buckets.map(({ id, generation }) => ({ id, generation }));
    await this.#call(bucketMethods.begin, { ...this.#transfer, buckets: wanted }, signal);
    const sent = await this.#sendRows(signal);
    await this.#call(bucketMethods.end, { ...this.#transfer, ...sent }, signal);
  }

  async #sendRows(
    signal: AbortSignal,
  ): Promise<{ chunks: number; rows: number; checksum: number }> {
    const sent = { chunks: 0, rows: 0, checksum: 0 };
    const underWay = new Set<Promise<void>>();
    const failures: unknown[] = [];
    let from: MovingCursor | undefined;
    const { clock, pace } = this.#options;
    const pacedUntilMs = clock.monotonicMs() + PACED_MS_MAX;
    do {
      signal.throwIfAborted();
      if (clock.monotonicMs() < pacedUntilMs) await pace.turn(signal);
      const { parts, rowCount, next, migrations } = await this.#options.storage.read(
        (reader) => ({
          ...reader.moving.take(this.#ids, from, CHUNK),
          migrations: requireMigrated(reader),
        }),
        { consistency: 'local' },
      );
      from = next;
      if (rowCount === 0) break;
      const chunk = { ...this.#transfer, number: sent.chunks, migrations, parts };
      const answered: Promise<void> = this.#call(bucketMethods.chunk, chunk, signal)
        .then(
          () => undefined,
          (error: unknown) => void failures.push(error),
        )
        .finally(() => underWay.delete(answered));
      underWay.add(answered);
      sent.chunks += 1;
      this.chunks = sent.chunks;
      sent.rows += rowCount;
      for (const { rows } of parts) {
        sent.checksum = (sent.checksum + crc32(rows)) >>> 0;
        this.bytes += rows.length;
      }
      if (underWay.size >= CHUNKS_UNDER_WAY) await Promise.race(underWay);
    } while (from !== undefined && failures.length === 0);
    await Promise.all(underWay);
    if (failures.length > 0) throw failures[0];
    return sent;
  }

  /** Aborts the transfer, and makes the buckets active again. */
  async #keep(): Promise<void> {
    try {
      await this.#change((row) => ({ ...row, status: 'active', peer: null, transfer: null }));
    } catch {
      // This instance no longer leads. The next leader finds the buckets marked `sending`, and recovers them.
      return;
    }
    // The destination is told of the abort on a best-effort basis. If the message is lost, the destination's own
    // recovery discards the buckets later.
    this.#call(bucketMethods.outcome, { ...this.#transfer, outcome: 'kept', ids: this.#ids }).catch(
      () => undefined,
    );
  }

  #change(change: (row: BucketRow) => BucketRow): Promise<readonly BucketRow[]> {
    const { transfer } = this.#transfer;
    return changeBuckets(this.#options.storage, this.#ids, (row) =>
      row?.status === 'sending' && row.transfer === transfer ? change(row) : undefined,
    );
  }

  #call<M extends PeerMethod>(
    method: M,
    body: PeerInput<M>,
    signal?: AbortSignal,
  ): Promise<PeerReply<M>> {
    return this.#options.callLeader(this.#transfer.to, method, body, signal);
  }
}
