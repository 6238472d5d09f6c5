/**
 * Replication keeps every follower's WAL identical to its leader's. Followers pull, and the position in each pull is
 * the follower's acknowledgement. `storage-service.ts` states the guarantees that this gives to writes.
 *
 * This service is the follower's loop, which runs for as long as another instance leads. It sends the next pull as soon
 * as a response's rows are in the WAL, so that the pull is in flight while they are applied. The storage, not this
 * loop, interprets each response. A leadership change aborts the pending pull, so that the next one goes to the new
 * leader immediately.
 */

import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Logger } from '../foundation/logger.ts';
import { callPeer } from '../net/peer-method.ts';
import { type PeerCallOptions, PeerError, type Peers } from '../net/peers.ts';
import type { WorkProgress } from '../storage/work-progress.ts';
import { sameInSyncEntry } from './core/leader-progress.ts';
import { type PullAnswer, type PullRequest, type SnapshotAnswer } from './core/messages.ts';
import type { Leadership, LeadershipPort } from './leadership.ts';
import { replicationMethods } from './peer-methods.ts';
import type { FetchPiece } from './snapshot-join.ts';
import { type ReseedRequest, reseedInstance, tellLeader } from './snapshot-reseed.ts';
import type { StorageService } from './storage-service.ts';
import { CatchUpProgress } from './store/catch-up-progress.ts';

export interface ReplicationServiceOptions {
  readonly storage: StorageService;
  readonly leadership: LeadershipPort;
  readonly peers: Peers;
  /** The fallback transport for responses that exceed the size limit of `peers`. */
  readonly http?: Peers;
  readonly clock: Clock;
  readonly progress?: WorkProgress | undefined;
  readonly logger: Logger;
  /** Returns an instance's `http_uri` from the current cluster config. */
  readonly addressOf: (uuid: string) => string | undefined;
  readonly limits?: Partial<ReplicationLimits>;
}

export interface ReplicationLimits {
  readonly waitMs: number;
  readonly timeoutMs: number;
  readonly firstBackoffMs: number;
  /**
   * The minimum delay before a follower retries after the leader refused the connection. Such a leader is usually dead,
   * so a quick retry is useless. The follower does not wait out the delay if a new leader is appointed.
   */
  readonly refusedBackoffMs: number;
  readonly lastBackoffMs: number;
}

export const defaultReplicationLimits: ReplicationLimits = {
  waitMs: 1000,
  timeoutMs: 3000,
  firstBackoffMs: 20,
  refusedBackoffMs: 250,
  // The backoff stops growing at this value, so an unreachable leader is retried every second.
  lastBackoffMs: 1000,
};

/** A pull in flight. `answer` resolves to undefined if the pull failed. */
interface Asked {
  readonly from: { readonly leader: string; readonly address: string };
  readonly request: PullRequest;
  readonly answer: Promise<PullAnswer | undefined>;
}

const PIECE_ATTEMPTS = 10;
const PIECE_BACKOFF_MS = 100;

export class ReplicationService {
  readonly #options: ReplicationServiceOptions;
  readonly #limits: ReplicationLimits;
  readonly #catchUp: CatchUpProgress;
  #backoffMs: number;
  #restart: (() => void) | undefined;
  #inSyncMs = Number.NEGATIVE_INFINITY;

  constructor(options: ReplicationServiceOptions) {
    this.#options = options;
    this.#catchUp = new CatchUpProgress(options.progress);
    this.#limits = { ...defaultReplicationLimits, ...options.limits };
    this.#backoffMs = this.#limits.firstBackoffMs;
  }

  /**
   * The time since a leader last listed this instance as in sync, or Infinity if none has. This instance has every
   * write that was acknowledged before that moment.
   */
  get inSyncAgoMs(): number {
    return this.#options.clock.monotonicMs() - this.#inSyncMs;
  }

  /** Follows the current leader until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { leadership } = this.#options;
    while (!signal.aborted) {
      const ended = new AbortController();
      const stop = (): void => ended.abort(new Error('leadership changed, or the loop ends'));
      this.#restart = stop;
      const stopListening = leadership.onChange(stop);
      signal.addEventListener('abort', stop, { once: true });
      try {
        await this.#follow(leadership.current(), ended.signal);
      } finally {
        stopListening();
        signal.removeEventListener('abort', stop);
      }
    }
  }

  /** Abandons the pending request and any backoff, and asks the leader again now. */
  restart(): void {
    this.#restart?.();
  }

  /** Sets all local data aside and ends the process. The next start copies the data from the leader. */
  reseed(how: ReseedRequest): Promise<void> {
    const { storage } = this.#options;
    const { seat, replicaSetUuid, copies } = storage;
    return reseedInstance({ ...this.#options, seat, replicaSetUuid, copies }, how);
  }

  /**
   * Tells the leader that this instance is stopping, so that the leader can drop it from the in-sync set without first
   * making writes wait for a timeout.
   */
  async stops(): Promise<void> {
    const { seat, replicaSetUuid, copies } = this.#options.storage;
    await tellLeader({ ...this.#options, seat, replicaSetUuid, copies }, { keepsRows: true });
  }

  async #follow(current: Leadership, signal: AbortSignal): Promise<void> {
    this.#catchUp.pause();
    if (current.kind === 'leader') await this.#options.storage.copies.cancelJoin();
    if (current.kind !== 'follower') return aborted(signal);
    this.#backoffMs = this.#limits.firstBackoffMs;
    let asked: Asked | undefined;
    while (!signal.aborted) {
      asked ??= await this.#askFirst(current, signal);
      const taken = asked === undefined ? undefined : await this.#take(asked, signal);
      asked = taken?.next;
      if (taken === undefined) await this.#backOff(signal);
      else this.#backoffMs = this.#limits.firstBackoffMs;
    }
  }

  async #askFirst(
    { term, leader }: { readonly term: number; readonly leader: string },
    signal: AbortSignal,
  ): Promise<Asked | undefined> {
    const address = this.#options.addressOf(leader);
    const request = await this.#options.storage.pullRequest(term, this.#limits.waitMs);
    if (address === undefined || request === undefined || signal.aborted) return undefined;
    return this.#ask({ leader, address }, request, signal);
  }

  /**
   * Waits for the response to a pull, and passes it to the storage. Returns undefined if the pull failed or the
   * response was unusable. Otherwise returns an object, in which `next` is the following pull if one was already sent.
   */
  async #take(asked: Asked, signal: AbortSignal): Promise<{ readonly next?: Asked } | undefined> {
    const { storage } = this.#options;
    const { request, from } = asked;
    const answer = await asked.answer;
    if (answer === undefined) return undefined;
    if (answer.kind === 'join') {
      this.#catchUp.pause();
      const fetchPiece: FetchPiece = (name, offset) =>
        this.#fetch({ address: from.address, request, signal }, name, offset);
      return (await storage.copies.join(request, fetchPiece)) ? {} : undefined;
    }
    const cancelling = answer.kind === 'rows' ? storage.copies.cancelJoin() : undefined;
    if (cancelling !== undefined) await cancelling;
    let next: Asked | undefined;
    const isTaken = await storage.receive(request, answer, (following) => {
      if (!signal.aborted) next = this.#ask(from, following, signal);
    });
    if (!isTaken) return undefined;
    const isInSync = answer.inSync.some((entry) => sameInSyncEntry(entry, storage.seat));
    if (isInSync) this.#inSyncMs = this.#options.clock.monotonicMs();
    this.#catchUp.pulled(storage.position.sequence, isInSync ? 0 : answer.acknowledged.sequence);
    return next === undefined ? {} : { next };
  }

  /**
   * Fetches one chunk of the leader's snapshot. If every attempt fails, the next pull resumes the download.
   */
  async #fetch(
    from: {
      readonly address: string;
      readonly request: PullRequest;
      readonly signal: AbortSignal;
    },
    name: string | null,
    offset: number,
  ): Promise<SnapshotAnswer | undefined> {
    const { address, request, signal } = from;
    const { peers, logger, clock } = this.#options;
    const { replicaSetUuid, term, position } = request;
    const body = { replicaSetUuid, term, position, name, offset };
    const options = { timeoutMs: this.#limits.timeoutMs, signal };
    for (let left = PIECE_ATTEMPTS; ; left--) {
      try {
        return await callPeer(peers, address, replicationMethods.snapshot, body, options);
      } catch (error) {
        if (!signal.aborted) logger.debug({ error }, 'the leader returned no snapshot chunk');
        // A leader that cannot read its file condemns it, and then responds with `later`.
        const isWorthIt = error instanceof PeerError && left > 1 && !signal.aborted;
        if (!isWorthIt) return undefined;
        await clock.sleep(PIECE_BACKOFF_MS, signal).catch(() => undefined);
      }
    }
  }

  #ask(from: Asked['from'], request: PullRequest, signal: AbortSignal): Asked {
    const { logger } = this.#options;
    const { leader, address } = from;
    // The pull is sent as urgent, because it acknowledges the previous rows. The leader should receive it while those
    // rows are still being applied here.
    const options = { timeoutMs: this.#limits.timeoutMs, signal, isUrgent: true };
    const answer = this.#pull(address, request, options).catch((error: unknown) => {
      if (signal.aborted) return undefined;
      if (error instanceof PeerError && error.kind === 'not-sent')
        this.#backoffMs = Math.max(this.#backoffMs, this.#limits.refusedBackoffMs);
      // An unavailable leader would produce a warning every second, so only other errors are logged as warnings.
      const level = error instanceof PeerError ? 'debug' : 'warn';
      logger[level]({ leader, error }, 'the leader returned no rows');
      return undefined;
    });
    return { from, request, answer };
  }

  /**
   * Sends one request for rows to the leader. If the response is too large for a peer connection, as a single large
   * batch can be, the request is repeated over HTTP.
   */
  async #pull(
    address: string,
    request: PullRequest,
    options: PeerCallOptions,
  ): Promise<PullAnswer> {
    const { peers, http } = this.#options;
    try {
      return await callPeer(peers, address, replicationMethods.pull, request, options);
    } catch (error) {
      const isTooLarge = error instanceof ClusterError && error.code === 'ANSWER_NOT_SENT';
      if (http === undefined || !isTooLarge) throw error;
      return callPeer(http, address, replicationMethods.pull, request, options);
    }
  }

  async #backOff(signal: AbortSignal): Promise<void> {
    this.#catchUp.pause();
    const delayMs = this.#backoffMs;
    this.#backoffMs = Math.min(delayMs * 2, this.#limits.lastBackoffMs);
    // The sleep ends early when leadership changes or the loop stops.
    await this.#options.clock.sleep(delayMs, signal).catch(() => undefined);
  }
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
}
