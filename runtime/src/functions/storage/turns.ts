/**
 * Runs the mutations of one browser client for one bucket in the order of their calls.
 *
 * The client numbers its calls, and each names the one that it follows. The bucket has a row with the client's last
 * number, written in the mutation's transaction. A call that is early waits briefly, and one that is late never runs.
 *
 * Anybody can send any client's ID, so each user of a client has a row, and only that user's row makes a call late. One
 * page can have several users, because its login can change, and its calls of public functions are anonymous.
 *
 * The row is stored among the receipts, so it is replicated, moves with its bucket, and expires. The number is part of
 * its key, because a merge of lost writes skips a transaction whose receipt has a key that exists already.
 *
 * - If a client's calls overlap, it asks a router for their buckets, so that each can name its predecessor there.
 * - The storage holds an early call for 400 ms. The row expires after 90 s, when no earlier attempt can be accepted.
 * - A call accepts another user's row as its predecessor if the number matches exactly, unless the page has said that
 *   both have the same user.
 * - A watch reads the highest number of all users in its query's transaction, and sends it with the result. The client
 *   ignores a number that it has not reached. If none comes, it restarts that watch after the mutation's reply.
 */
import { within } from '../../foundation/async/within.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { isSameBytes, textOfBytes } from '../../foundation/node/native-bytes.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { BROWSER_TIMEOUT_MS_MAX, receiptExpiry } from '../core/attempt-times.ts';
import type {
  LastTurns,
  ListedClients,
  MutationRequest,
  Outcome,
  StorageTurn,
} from '../core/messages.ts';
import { CALL_RECEIPTS, digest, Receipts } from './receipts.ts';

const PREFIX = 'turn:';
const DIGITS = 16;
const PAGE_ROWS = 100;
/** A call reads at most this many rows of its client. If its own is not among them, it is sent again after its predecessor. */
const USERS_MAX = 8;
/** A waiting call keeps its bucket from moving, and a switchover waits half a second for it. */
const WAIT_MS = 400;
/**
 * After a wait in vain, the client's early calls are rejected at once for this long, or until one has run. They would
 * otherwise occupy the browser's few connections, which the retry of the missing call needs.
 */
const STALL_MS = 3000;

type TurnRow = [bucketId: number, id: string, expires: number, isSuccess: true, user: Uint8Array];
type TurnStorage = Pick<BucketStorage, 'read'> & Pick<StorageService, 'write'>;
type Call = Pick<MutationRequest, 'bucketId' | 'user'>;

/** The row of one user of a client. A stored row with an empty digest counts for all users. */
interface TakenTurn {
  readonly number: number;
  readonly user: Uint8Array;
}

/** A call's turn, with its bucket and the digest of its user. */
export interface OwnedTurn extends StorageTurn {
  readonly bucketId: number;
  readonly user: Uint8Array;
}

export class Turns {
  readonly #storage: () => TurnStorage;
  readonly #receipts: Receipts;
  readonly #clock: Clock;
  /** The waiting calls of each client and bucket, by the function that wakes each. */
  readonly #waiting = new Map<string, Map<() => void, OwnedTurn>>();
  readonly #stalled = new Set<string>();

  constructor(storage: () => TurnStorage, clock: Clock, receipts: Receipts) {
    this.#receipts = receipts;
    this.#storage = storage;
    this.#clock = clock;
  }

  /**
   * Takes the turn of a call that has not run, because it got the outcome of an earlier one with the same idempotency key.
   * It never rejects, because that outcome is returned even if nothing can be written.
   */
  async pass(own: OwnedTurn, outcome: Outcome): Promise<void> {
    // The caller may be in the middle of an acknowledgement.
    await Promise.resolve();
    if (this.#read(own).some((taken) => reaches(taken, own, own.number))) return;
    const record = (rows: MemoryTransaction): void => {
      this.#receipts.requireRoom(rows, { space: CALL_RECEIPTS });
      this.take(rows, own, () => outcome);
    };
    await this.#storage()
      .write(record, { timeoutMs: WAIT_MS })
      .catch(() => undefined);
  }

  /** Runs `work` and records the call's number, or throws if a later call of its user has run. */
  take(
    rows: MemoryTransaction,
    own: OwnedTurn,
    work: (rows: MemoryTransaction) => Outcome,
  ): Outcome {
    const { bucketId, client, number, user } = own;
    const earlier = takenTurns(rows, bucketId, client, USERS_MAX);
    if (earlier.some((taken) => reaches(taken, own, number + 1))) {
      const message = 'A later mutation of this client for the same key has run already.';
      throw new ClusterError('OUT_OF_ORDER', { message });
    }
    const outcome = work(rows);
    // The row outlives every attempt of the earlier calls, whose timeouts may be longer than this one's.
    const expires = receiptExpiry(this.#clock.wallMs() + BROWSER_TIMEOUT_MS_MAX);
    for (const taken of earlier)
      if (isSameBytes(taken.user, user))
        rows.delete(CALL_RECEIPTS, [bucketId, idOf(client, taken.number)]);
    rows.put(CALL_RECEIPTS, [bucketId, idOf(client, number), expires, true, user, null], 'replace');
    // A client learns of a failure from the reply, and a refused outsider must not make the members' queries run.
    if (outcome[0]) rows.markChanged(bucketId, client);
    if (this.#stalled.size > 0) this.#stalled.delete(userLaneOf(own));
    for (const [wake, waiter] of this.#waiting.get(laneOf(own)) ?? [])
      if (admits(own, waiter)) wake();
    return outcome;
  }

  /** Returns whether the call's predecessor has run. */
  isDue(own: OwnedTurn): boolean {
    return own.after === 0 || this.#read(own).some((taken) => admits(taken, own));
  }

  /** Unacknowledged rows count, because a failover that loses them also loses the writes that follow. */
  #read({ bucketId, client }: OwnedTurn): readonly TakenTurn[] {
    let turns: readonly TakenTurn[] = [];
    this.#storage()
      .read((rows) => (turns = takenTurns(rows, bucketId, client, USERS_MAX)), {
        consistency: 'local',
      })
      .catch(() => undefined);
    return turns;
  }

  /** Resolves once the call's predecessor has run, or rejects with OUT_OF_ORDER. */
  async wait(own: OwnedTurn): Promise<void> {
    const [lane, userLane] = [laneOf(own), userLaneOf(own)];
    if (this.#stalled.has(userLane)) throw new ClusterError('OUT_OF_ORDER');
    const waiting = this.#waiting.get(lane) ?? new Map<() => void, OwnedTurn>();
    const { promise, resolve }: PromiseWithResolvers<void> = Promise.withResolvers();
    this.#waiting.set(lane, waiting.set(resolve, own));
    await within(this.#clock, WAIT_MS, promise);
    waiting.delete(resolve);
    if (waiting.size === 0) this.#waiting.delete(lane);
    // Each call wakes the next, so a long chain would otherwise keep all other requests waiting.
    await this.#clock.sleep(0);
    if (this.isDue(own)) return;
    if (!this.#stalled.has(userLane))
      void this.#clock.sleep(STALL_MS).then(() => this.#stalled.delete(userLane));
    this.#stalled.add(userLane);
    throw new ClusterError('OUT_OF_ORDER');
  }
}

export function ownedTurnOf({ bucketId, user }: Call, turn: StorageTurn): OwnedTurn {
  return { ...turn, bucketId, user: digest(user) };
}

/** Returns whether the row shows that the call's own user has got as far as `number`. */
function reaches(taken: TakenTurn, { user }: OwnedTurn, number: number): boolean {
  return taken.number >= number && (taken.user.length === 0 || isSameBytes(taken.user, user));
}

/** Returns whether the row shows that the call's predecessor has run. That of another user must have the very number. */
function admits(taken: TakenTurn, own: OwnedTurn): boolean {
  if (reaches(taken, own, own.after)) return true;
  return own.followsOwnUser !== true && taken.number === own.after;
}

function laneOf({ client, bucketId }: OwnedTurn): string {
  return `${client} ${bucketId}`;
}

function userLaneOf(own: OwnedTurn): string {
  return `${laneOf(own)} ${textOfBytes(own.user)}`;
}

/** Returns the numbers of the clients' last mutations in a bucket. */
export function lastTurns(
  rows: MemoryTransaction,
  bucketId: number,
  clients: ListedClients,
): LastTurns {
  if (!Receipts.exist(rows)) return [];
  if (clients !== 'all')
    return clients.map((client) => [client, takenTurns(rows, bucketId, client, 1)[0]?.number ?? 0]);
  const ids: string[] = [];
  for (let hasMore = true; hasMore;) {
    const page = rows
      .select(CALL_RECEIPTS, [bucketId, ids.at(-1) ?? PREFIX], { iterator: 'GT', limit: PAGE_ROWS })
      .filter((row) => isTurn(row, bucketId));
    ids.push(...page.map(([, id]) => id));
    hasMore = page.length === PAGE_ROWS;
  }
  return ids.map((id) => [clientIn(id), numberIn(id)]);
}

/** Returns a client's rows in a bucket, from the highest number downwards. */
function takenTurns(
  rows: MemoryTransaction,
  bucketId: number,
  client: string,
  limit: number,
): readonly TakenTurn[] {
  const turns: TakenTurn[] = [];
  while (turns.length < limit) {
    const highest = (turns.at(-1)?.number ?? Infinity) - 1;
    const key = [bucketId, idOf(client, Math.min(highest, Number.MAX_SAFE_INTEGER))];
    const [row = []] = rows.select(CALL_RECEIPTS, key, { iterator: 'LE', limit: 1 });
    if (!isTurn(row, bucketId) || clientIn(row[1]) !== client) break;
    turns.push({ number: numberIn(row[1]), user: row[4] });
  }
  return turns;
}

function isTurn(row: readonly unknown[], bucketId: number): row is TurnRow {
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
