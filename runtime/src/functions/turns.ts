/**
 * Runs the mutations of one browser client for one bucket in the order of their calls.
 *
 * The client numbers its calls, and each names the one that it follows. The bucket has a row with the client's last
 * number, written in the mutation's transaction. A call that is early waits briefly, and one that is late never runs.
 *
 * The row is stored among the receipts, so it is replicated, moves with its bucket, and expires. The number is part of
 * its key, because a merge of lost writes skips a transaction whose receipt has a key that exists already.
 */
import type { Turn } from '../contract/browser-protocol.ts';
import { within } from '../foundation/async/within.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { StorageService } from '../replication/storage-service.ts';
import type { BucketStorage } from '../sharding/buckets/bucket-storage.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import { BROWSER_TIMEOUT_MS_MAX, receiptExpiry } from './core/attempt-times.ts';
import type { LastTurns, Outcome, WatchingClients } from './core/messages.ts';
import { CALL_RECEIPTS, Receipts } from './receipts.ts';

const PREFIX = 'turn:';
const DIGITS = 16;
const NOTHING = new Uint8Array();
const PAGE_ROWS = 100;
/** A waiting call keeps its bucket from moving, and a switchover waits half a second for it. */
const WAIT_MS = 400;
/**
 * After a wait in vain, the client's early calls are rejected at once for this long, or until one has run. They would
 * otherwise occupy the browser's few connections, which the retry of the missing call needs.
 */
const STALL_MS = 3000;

type TurnStorage = Pick<BucketStorage, 'read'> & Pick<StorageService, 'write'>;

export class Turns {
  readonly #storage: () => TurnStorage;
  readonly #receipts: Receipts;
  readonly #clock: Clock;
  /** The waiting calls of each client and bucket, with the number that each waits for. */
  readonly #waiting = new Map<string, Map<() => void, number>>();
  readonly #stalled = new Set<string>();

  constructor(storage: () => TurnStorage, clock: Clock, receipts: Receipts) {
    this.#receipts = receipts;
    this.#storage = storage;
    this.#clock = clock;
  }

  /** Calls `commit` once the call's predecessor has run. Without a wait, it does so before it returns. */
  async run(bucketId: number, turn: Turn, commit: () => Promise<Outcome>): Promise<Outcome> {
    if (!this.#hasReached(bucketId, turn.client, turn.after)) await this.#wait(bucketId, turn);
    const outcome = await commit();
    if (this.#hasReached(bucketId, turn.client, turn.number)) return outcome;
    // The outcome was an earlier call's, with the same idempotency key. It is returned even if nothing can be written.
    const record = (rows: MemoryTransaction): void => {
      this.#receipts.requireRoom(rows, { space: CALL_RECEIPTS });
      this.take(rows, bucketId, turn, () => outcome);
    };
    await this.#storage()
      .write(record, { timeoutMs: WAIT_MS })
      .catch(() => undefined);
    return outcome;
  }

  /** Runs `work` and records the call's number, or throws if a later call has run. */
  take(
    rows: MemoryTransaction,
    bucketId: number,
    { client, number }: Turn,
    work: (rows: MemoryTransaction) => Outcome,
  ): Outcome {
    const last = lastTurnOf(rows, bucketId, client);
    if (last > number) {
      const message = 'A later mutation of this client for the same key has run already.';
      throw new ClusterError('OUT_OF_ORDER', { message });
    }
    const outcome = work(rows);
    // The row outlives every attempt of the earlier calls, whose timeouts may be longer than this one's.
    const expires = receiptExpiry(this.#clock.wallMs() + BROWSER_TIMEOUT_MS_MAX);
    if (last > 0) rows.delete(CALL_RECEIPTS, [bucketId, idOf(client, last)]);
    rows.put(
      CALL_RECEIPTS,
      [bucketId, idOf(client, number), expires, true, NOTHING, null],
      'replace',
    );
    // A client learns of a failure from the reply, and a refused outsider must not make the members' queries run.
    if (outcome[0]) rows.markChanged(bucketId);
    const lane = `${client} ${bucketId}`;
    this.#stalled.delete(lane);
    for (const [wake, after] of this.#waiting.get(lane) ?? []) if (after <= number) wake();
    return outcome;
  }

  /** Unacknowledged rows count, because a failover that loses them also loses the writes that follow. */
  #hasReached(bucketId: number, client: string, number: number): boolean {
    if (number === 0) return true;
    let last = 0;
    this.#storage()
      .read((rows) => (last = lastTurnOf(rows, bucketId, client)), { consistency: 'local' })
      .catch(() => undefined);
    return last >= number;
  }

  async #wait(bucketId: number, { client, after }: Turn): Promise<void> {
    const lane = `${client} ${bucketId}`;
    if (this.#stalled.has(lane)) throw new ClusterError('OUT_OF_ORDER');
    const waiting = this.#waiting.get(lane) ?? new Map<() => void, number>();
    const { promise, resolve }: PromiseWithResolvers<void> = Promise.withResolvers();
    this.#waiting.set(lane, waiting.set(resolve, after));
    await within(this.#clock, WAIT_MS, promise);
    waiting.delete(resolve);
    if (waiting.size === 0) this.#waiting.delete(lane);
    // Each call wakes the next, so a long chain would otherwise keep all other requests waiting.
    await this.#clock.sleep(0);
    if (this.#hasReached(bucketId, client, after)) return;
    if (!this.#stalled.has(lane))
      void this.#clock.sleep(STALL_MS).then(() => this.#stalled.delete(lane));
    this.#stalled.add(lane);
    throw new ClusterError('OUT_OF_ORDER');
  }
}

/** Returns the numbers of the clients' last mutations in a bucket. */
export function lastTurns(
  rows: MemoryTransaction,
  bucketId: number,
  clients: WatchingClients,
): LastTurns {
  if (!Receipts.exist(rows)) return [];
  if (clients !== 'all')
    return clients.map((client) => [client, lastTurnOf(rows, bucketId, client)]);
  const ids: string[] = [];
  for (let hasMore = true; hasMore; ) {
    const page = rows
      .select(CALL_RECEIPTS, [bucketId, ids.at(-1) ?? PREFIX], { iterator: 'GT', limit: PAGE_ROWS })
      .filter((row) => isTurn(row, bucketId));
    ids.push(...page.map(([, id]) => id));
    hasMore = page.length === PAGE_ROWS;
  }
  return ids.map((id) => [clientIn(id), numberIn(id)]);
}

function lastTurnOf(rows: MemoryTransaction, bucketId: number, client: string): number {
  const key = [bucketId, idOf(client, Number.MAX_SAFE_INTEGER)];
  const [row = []] = rows.select(CALL_RECEIPTS, key, { iterator: 'LE', limit: 1 });
  return isTurn(row, bucketId) && clientIn(row[1]) === client ? numberIn(row[1]) : 0;
}

function isTurn(row: readonly unknown[], bucketId: number): row is [number, string] {
  return row[0] === bucketId && (row[1] as string).startsWith(PREFIX);
}

function idOf(client: string, number: number): string {
  return PREFIX + client + String(number).padStart(DIGITS, '0');
}

function clientIn(id: string): string {
  return id.slice(PREFIX.length, -DIGITS);
}

function numberIn(id: string): number {
  return Number(id.slice(-DIGITS));
}
