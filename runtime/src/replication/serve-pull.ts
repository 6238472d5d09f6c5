/**
 * The leader's responses to its followers' pulls, in either encoding. A pull that finds no new rows waits, and the next
 * write to the WAL responds to it synchronously, before the leader has synced those rows.
 */

import { ClusterError } from '../foundation/errors.ts';
import { SCHEMA } from '../storage/iproto-storage.ts';
import type { Batch } from '../storage/wal/core/log-format.ts';
import { hintFor } from '../storage/wal/core/log-matching.ts';
import type { LeaderTerm } from './acknowledgement/leader-term.ts';
import { type PullAnswer, type PullRequest, receivedOf } from './core/messages.ts';
import type { ReplicatedBuilds } from './indexes/replicated-builds.ts';
import type { LeadershipPort } from './leadership.ts';
import type { ReplicaStore } from './store/replica-store.ts';

export interface PullSources {
  readonly store: ReplicaStore;
  readonly leader: LeaderTerm | undefined;
  readonly limits: {
    readonly pullBytes: number;
    /** An empty follower gets a snapshot instead of the WAL if the WAL is larger than this. */
    readonly joinLogBytes: number;
  };
}

export interface PullServerOptions extends Omit<PullSources, 'leader'> {
  readonly leader: () => LeaderTerm | undefined;
  readonly leadership: LeadershipPort;
  readonly builds: ReplicatedBuilds;
  /** Takes note of the request's term, or throws if the request is meant for another replica set. */
  readonly admit: (request: PullRequest) => void;
}

export interface PullResponder {
  /** `keepsSchema` is true if no row after the follower's position changes the schema. */
  resolve(answer: PullAnswer, keepsSchema: boolean): void;
  reject(error: unknown): void;
}

/**
 * The longest time for which the leader holds a follower's request while there are no new rows. It is short so that an
 * idle follower still sends requests often. A follower that has sent none recently is considered unavailable.
 */
const LONGEST_WAIT_MS = 1000;
/**
 * A follower may learn that this instance is the new leader before this instance does. Its request for rows then waits
 * up to this long for the new term to begin here.
 */
const BEGIN_MS = 500;

export class PullServer {
  onPull: (request: PullRequest) => void = () => undefined;
  readonly #options: PullServerOptions;

  constructor(options: PullServerOptions) {
    this.#options = options;
  }

  /** Responds exactly once, now or later, unless it throws. */
  serve(request: PullRequest, responder: PullResponder): void {
    const { admit, leader } = this.#options;
    admit(request);
    this.onPull(request);
    if ((leader()?.term ?? 0) >= request.term) this.#accept(request, responder);
    else this.#wait(request, responder, BEGIN_MS, () => this.#accept(request, responder));
  }

  /** Counts the follower's position as its acknowledgement, and responds once there are rows after those that it has. */
  #accept(request: PullRequest, responder: PullResponder): void {
    const { store } = this.#options;
    const received = receivedOf(request);
    const leader = requireLeader(request.term, { store, leader: this.#options.leader() });
    if (!store.log.hasWritten(received)) {
      const hint = hintFor(store.history, received);
      return responder.resolve({ kind: 'conflict', hint, ...this.#stateOf(leader) }, false);
    }
    const synced = Math.min(request.position.sequence, received.sequence);
    if (request.isIncomplete !== true) leader.pulled(request.seat, synced, request.session);
    if (request.isReport === true)
      return responder.resolve({ kind: 'rows', batches: [], ...this.#stateOf(leader) }, true);
    const waitMs = store.log.written.sequence === received.sequence ? LONGEST_WAIT_MS : 0;
    this.#wait(request, responder, waitMs, () => this.#sendRows(request, responder, leader));
  }

  #wait(request: PullRequest, responder: PullResponder, mostMs: number, resume: () => void): void {
    const { store, builds } = this.#options;
    store.waitingPulls.add(Math.min(builds.waitMsOf(request), mostMs), () => {
      try {
        resume();
      } catch (error) {
        responder.reject(error);
      }
    });
  }

  #sendRows(request: PullRequest, responder: PullResponder, leader: LeaderTerm): void {
    const { store, limits, builds, leadership } = this.#options;
    const { seat } = request;
    const position = receivedOf(request);
    const { term, acknowledged, inSync } = this.#stateOf(leader);
    const intactSince = position.term < term ? leadership.intactSince?.(term) : undefined;
    const respond = (found: readonly Batch[] | undefined): void => {
      const answer: PullAnswer =
        found === undefined
          ? { kind: 'join', term, acknowledged, inSync }
          : { kind: 'rows', term, acknowledged, inSync, batches: [...found] };
      if (intactSince !== undefined) answer.intactSince = intactSince;
      if (answer.kind === 'join') return responder.resolve(answer, false);
      const digest = store.digests.fieldsFor(seat.uuid);
      // `newest` knows only the rows that this instance has written in its current term.
      const isKnown = position.term === term && !leader.ended;
      responder.resolve(
        builds.announce(request, digest === undefined ? answer : { ...answer, ...digest }),
        isKnown && store.newest.of(SCHEMA) <= position.sequence,
      );
    };
    if (position.sequence === 0 && isBetterJoined(leader, store, limits)) return respond(undefined);
    const cached = store.log.writtenBehind(position.sequence, limits.pullBytes);
    if (cached !== undefined) return respond(cached);
    store.log
      .behind(position.sequence, limits.pullBytes)
      .then(respond)
      .catch((error: unknown) => responder.reject(error));
  }

  #stateOf({
    term,
    acknowledged,
  }: LeaderTerm): Pick<PullAnswer, 'term' | 'acknowledged' | 'inSync'> {
    const { store, leadership } = this.#options;
    const current = leadership.current();
    const inSync = current.kind === 'leader' && current.term === term ? [...current.inSync] : [];
    return { term, acknowledged: store.history.at(acknowledged), inSync };
  }
}

/**
 * Returns whether an empty follower should get a snapshot instead of the WAL, because the WAL is too large.
 *
 * One exception avoids a deadlock. Suppose that there is no snapshot yet, and that too few instances are in sync to
 * acknowledge writes. A new snapshot is published only once its rows are acknowledged, which may need this follower to
 * catch up. But the follower would be waiting for that snapshot. So it gets the WAL in this case, however large.
 */
function isBetterJoined(
  leader: LeaderTerm,
  store: ReplicaStore,
  { joinLogBytes }: PullSources['limits'],
): boolean {
  if (store.log.bytes <= joinLogBytes && !store.prefersSnapshot) return false;
  return store.snapshots.newest !== undefined || !leader.lacksMajority;
}

/** Returns the leader's state for exactly this term, or throws if this instance does not lead in it. */
export function requireLeader(
  term: number,
  { store, leader }: Pick<PullSources, 'store' | 'leader'>,
): LeaderTerm {
  const { promisedTerm } = store.promise;
  if (term < promisedTerm) {
    throw new ClusterError('STALE_TERM', {
      message: `This instance has promised term ${promisedTerm}, so term ${term} is over.`,
      details: { promisedTerm },
    });
  }
  if (leader === undefined || leader.ended || leader.term !== term) {
    throw new ClusterError('NOT_LEADER', {
      message: `This instance does not lead in term ${term}.`,
    });
  }
  return leader;
}
