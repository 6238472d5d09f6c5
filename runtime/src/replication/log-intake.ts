/**
 * Takes a leader's rows into this instance's store, and builds the requests that ask for them and acknowledge them.
 *
 * - A request's `position` is always a row that the WAL has committed, so it is safe to take it for an acknowledgement.
 * - While rows sync, an early pull asks for the next ones, and a report follows the sync. Where that is not possible, the
 *   next pull waits for the sync, and is the acknowledgement.
 * - While the disk is full, a follower takes no rows.
 */

import type { Position } from '../contract/instance-status.ts';
import type { Batch } from '../storage/wal/core/log-format.ts';
import { type CutRows, isUnacknowledged } from './acknowledgement/find-unacknowledged.ts';
import {
  type NewRows,
  type PullAnswer,
  type PullRequest,
  type RowsAnswer,
  receivedOf,
} from './core/messages.ts';
import type { ReplicatedBuilds } from './indexes/replicated-builds.ts';
import type { FetchPiece } from './snapshot-join.ts';
import type { StorageCopies } from './storage-copies.ts';
import type { StorageParts } from './storage-options.ts';
import type { Receiver } from './store/replica-store.ts';
import type { TermKeeper } from './term-keeper.ts';

interface LogIntakeOptions extends StorageParts {
  readonly term: TermKeeper;
  readonly builds: ReplicatedBuilds;
  readonly copies: StorageCopies;
}

/** Sends a request to the leader before it returns. */
type Ask = (next: PullRequest) => void;

export class LogIntake {
  readonly #options: LogIntakeOptions;
  readonly #store: StorageParts['store'];
  /** The response that may make this instance give up rows. */
  #heard: Pick<PullAnswer, 'term' | 'intactSince'> | undefined;

  constructor(options: LogIntakeOptions) {
    this.#options = options;
    this.#store = options.store;
  }

  /**
   * Builds the first request for rows to the leader of `term`, or returns undefined if this instance may not follow now.
   * If this instance has already promised a higher term, the request carries that term, which makes the outdated leader
   * step down.
   */
  async pullRequest(term: number, waitMs: number): Promise<PullRequest | undefined> {
    const store = this.#store;
    if (store.promise.promisedTerm < term) {
      this.#options.term.see(term);
      await store.promiseTerm(term, 'to follow');
    }
    if (store.isReceiving) await store.drained();
    const request = this.#request(waitMs);
    return request && this.#options.builds.report(request);
  }

  /**
   * Takes the response to a pull, and resolves when its rows are applied. Returns false if the response is outdated. The
   * next pull is passed to `ask` as soon as the WAL has committed the rows, so that the leader need not wait for the engine.
   */
  async receive(
    request: PullRequest,
    answer: PullAnswer,
    ask: Ask = () => undefined,
  ): Promise<boolean> {
    const { builds, term } = this.#options;
    const position = receivedOf(request);
    if (answer.kind === 'join' || !this.#mayTake(position, answer)) return false;
    // Whether an index is slow depends on the earlier rows.
    if (this.#store.isReceiving) await this.#store.drained();
    const taken = builds.hasSlowIndex(answer) ? await builds.shorten(position, answer) : answer;
    if (term.seenTerm > answer.term) return false;
    this.#heard = { term: answer.term, intactSince: answer.intactSince };
    const isReceived = await this.#store.receive(position, taken, {
      committed: () => this.#askNext(request, ask, false),
    });
    if (isReceived) builds.follow(taken);
    this.#announceSchema();
    return isReceived;
  }

  /**
   * Like `receive`, but writes the rows and sends the next pull before it returns. If that is not possible, it returns
   * false, and `receive` must take the response.
   */
  receiveNow(request: PullRequest, answer: PullAnswer, ask: Ask): boolean {
    const position = receivedOf(request);
    if (answer.kind !== 'rows' || !this.#mayTake(position, answer)) return false;
    if (!this.#needsNoWait(answer)) return false;
    let hasAsked = false;
    const receiver: Receiver = {
      committed: () => {
        this.#askNext(request, ask, hasAsked);
        hasAsked = true;
      },
      applied: () => {
        this.#options.builds.follow(answer);
        if (answer.keepsSchema !== true) this.#announceSchema();
      },
    };
    if (!this.#store.receiveNow(position, answer, receiver)) return false;
    if (!this.#store.isReceiving) return true;
    hasAsked = true;
    this.#askNext(request, ask, false);
    return true;
  }

  /** Replaces all local data with the leader's snapshot, after it has responded with `join`. Returns whether it did. */
  async join(request: PullRequest, answer: PullAnswer, fetchPiece: FetchPiece): Promise<boolean> {
    this.#heard = answer;
    const hasJoined = await this.#options.copies.join(request, fetchPiece);
    if (hasJoined) this.#announceSchema();
    return hasJoined;
  }

  /** Returns whether rows that the leader lacks were provably never acknowledged. */
  isUnacknowledged(cut: CutRows): Promise<boolean> {
    const { leadership, clock } = this.#options;
    const { engine, log, lastAcknowledged } = this.#store;
    const [heard, current] = [this.#heard, leadership.current()];
    const isKnown = current.kind === 'follower' && current.term === heard?.term;
    const facts = {
      relaxedTerm: log.record.stored.relaxedTerm ?? cut.rows.term,
      led: leadership.lastLed?.(),
      acknowledged: lastAcknowledged,
      successor: isKnown ? { ...current, intactSince: heard.intactSince } : undefined,
    };
    return isUnacknowledged(cut, facts, { engine, clock });
  }

  #mayTake(position: Position, answer: RowsAnswer): boolean {
    if (this.#options.term.seenTerm > answer.term) return false;
    // A full follower still takes the first row of a term, because a leader that needs a majority serves no reads
    // before that row is acknowledged.
    const hasWrites = answer.kind === 'rows' && !onlyBeginTerms(position, answer.batches);
    return !hasWrites || this.#options.isDiskFull?.() !== true;
  }

  /** The limit on unsynced rows bounds the memory while a disk hangs, and the time that applying them blocks the event loop. */
  #needsNoWait(answer: NewRows): boolean {
    const { builds, capabilities, limits } = this.#options;
    const { log, isReceiving } = this.#store;
    if (isReceiving && (answer.keepsSchema !== true || log.tailBytes >= limits.pullBytes))
      return false;
    if (log.waitsForSync && capabilities?.has('early-pulls') === false) return false;
    return !builds.hasSlowIndex(answer);
  }

  /** On a follower no replies wait, but this makes the binary protocol server notify its watchers of schema changes. */
  #announceSchema(): void {
    this.#options.term.rows.held.settle(0, 0);
  }

  #askNext({ term, waitMs }: PullRequest, ask: Ask, isReport: boolean): void {
    const next = this.#request(waitMs);
    // No early request is sent while this instance is still catching up after loading the leader's snapshot. The request
    // must say whether the data is complete, and that is known only after the new rows are applied.
    if (next?.term !== term || next.isIncomplete === true) return;
    if (isReport) next.isReport = true;
    ask(this.#options.builds.report(next));
  }

  /**
   * Builds a request for rows in the highest term that this instance has promised. Returns undefined if this instance has
   * stopped following in order to discard its data, or was itself the leader of that term.
   */
  #request(waitMs: number): PullRequest | undefined {
    const store = this.#store;
    const { promisedTerm: term } = store.promise;
    const position = store.probe(term);
    if (position === undefined) return undefined;
    const { replicaSetUuid, seat } = this.#options;
    const { session, end } = store;
    const request: PullRequest = { replicaSetUuid, seat, term, session, position, waitMs };
    if (position.sequence > end.sequence) [request.position, request.received] = [end, position];
    if (!store.isComplete) request.isIncomplete = true;
    return request;
  }
}

/** Returns whether each of the batches after `position` is the first row of a term. */
function onlyBeginTerms(position: Position, batches: readonly Batch[]): boolean {
  let before = position.term;
  for (const { term, rowCount } of batches) {
    if (rowCount !== 1 || term <= before) return false;
    before = term;
  }
  return true;
}
