/**
 * The gate through which a router's calls to one replica set pass. It tracks the replica set's leader, whether calls
 * may be sent now, and the calls that are waiting.
 *
 * The gate closes when the leader rejects a call, is unreachable or stops responding. It opens when an instance
 * confirms that it accepts calls as leader. While the gate is closed, calls wait in the router without being sent, so
 * none of them can run twice. The waiting calls share a single long poll of the leader, so they learn of a new leader
 * immediately without adding load.
 */

import type { NameOf, Naming } from '../../config/core/topology/names.ts';
import type { KnownLeader } from '../../failover/leadership-engine.ts';
import { leadershipMethods } from '../../failover/peer-methods.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import { backoffMs } from '../../foundation/backoff.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { LinkedList } from '../../foundation/linked-list.ts';
import { callPeer } from '../../net/peer-method.ts';
import { PeerError, type Peers } from '../../net/peers.ts';
import { QueueProbe } from './queue-probe.ts';

export interface GateOptions extends Naming {
  readonly clock: Clock;
  readonly peers: Peers;
  readonly replicaSetUuid: string;
  /** Returns the replica set's leader according to this instance's cluster-wide map of leaders. */
  readonly mappedLeader: () => KnownLeader | undefined;
  readonly addressOf: (instanceUuid: string) => string | undefined;
  /** The limits on calls that wait for a leader, which the gates of all replica sets share. */
  readonly budget: WaitingCallBudget;
}

/** The limits on the calls that wait in a router for a leader, and how much of those limits is in use. */
export interface WaitingCallBudget {
  readonly maxCalls: number;
  readonly maxBytes: number;
  calls: number;
  bytes: number;
}

interface Held {
  readonly end: (why: 'released' | 'rerouted') => void;
  /** Returns whether the call is now routed to another replica set. */
  readonly isElsewhere: () => boolean;
}

/** A call that has been sent and has no response yet. */
export interface Flight {
  readonly leader: KnownLeader;
  readonly sentMs: number;
  /** Called when the leadership under which the call was sent has ended. The call may have completed by then. */
  readonly overtaken: (by: KnownLeader) => void;
  readonly mode: 'read' | 'write';
}

/**
 * If the leader has calls in flight and sends no response for this long, new calls wait until it confirms that it still
 * leads.
 */
const SILENCE_MS = 250;
/**
 * How long a write that is in flight keeps waiting for the old leader's response after a leader change. After a planned
 * switchover the old leader does respond, but the router may learn of the change first. A frozen leader, however, never
 * responds. The wait is therefore short, so that the caller does not sit out its whole timeout.
 */
const LATE_ANSWER_MS = 1000;
/**
 * The initial limit on how many of the waiting calls may be in flight once a leader is available. It keeps the new
 * leader from receiving all of them at once.
 *
 * The limit grows by one with each completed call, so that the queue empties. New calls join the queue for as long as
 * it is not empty. With a fixed limit, they could join as fast as others leave, and calls would be queued forever.
 */
const RELEASED_AT_FIRST = 256;
/**
 * Keeps one unavailable replica set from using up the `WaitingCallBudget` that all replica sets share. A gate rejects
 * new calls once its waiting calls use this many times as much of the budget as is still free. With 3, a single gate
 * can take three quarters of the budget.
 */
const TIMES_WHAT_IS_FREE = 3;
/**
 * A call that holds locks waits for the leader only until the gate has been polling it for this long. The polling then goes
 * on for `WATCH_MS`, so that the next such call need not wait at all.
 */
const PATIENCE_MS = 250;
const WATCH_MS = 10_000;
const POLL = { firstMs: 25, maxMs: 250 };
const ASK_WAIT_MS = 1000;
const ASK_TIMEOUT_MS = 1500;

export class ReplicaSetGate {
  readonly queue: QueueProbe;
  readonly #options: GateOptions;
  readonly #held = new Set<Held>();
  /** The total size of the calls that wait for this replica set's leader. */
  #bytes = 0;
  readonly #flights = new LinkedList<Flight>();
  readonly #wakeUp: WakeUp;
  readonly #never = new AbortController().signal;
  #isOpen = true;
  #hadTrouble = false;
  /** It is set while the leader is being polled. */
  #askingSinceMs: number | undefined;
  #watchedUntilMs = Number.NEGATIVE_INFINITY;
  /** The number of calls that had to wait for a leader, have since been sent, and have not completed yet. */
  #released = 0;
  #releasedMax = RELEASED_AT_FIRST;
  #reason = '';
  /**
   * A leader that an error or a response has named. Such news can arrive before `mappedLeader` has it, so this leader
   * is used if its term is higher. It is forgotten as soon as the result of `mappedLeader` changes.
   */
  #learnt: KnownLeader | undefined;
  #mapped: KnownLeader | undefined;
  /** The leader as of the last leader change that was handled, so that each change is handled only once. */
  #announced: KnownLeader | undefined;
  #heardMs = Number.NEGATIVE_INFINITY;
  /** The failed polls of this leader, which decide the delay before the next one. */
  #failedPolls = 0;

  constructor(options: GateOptions) {
    this.#options = options;
    this.queue = new QueueProbe(options.clock, () => this.#isBusy());
    this.#wakeUp = new WakeUp(options.clock);
    this.#announced = this.#mapped = options.mappedLeader();
  }

  get leader(): KnownLeader | undefined {
    this.#readMap();
    const { term = Number.NEGATIVE_INFINITY } = this.#mapped ?? {};
    return this.#learnt !== undefined && this.#learnt.term > term ? this.#learnt : this.#mapped;
  }

  /** True if the leader is believed to accept calls and no call is waiting for it. */
  get isCalm(): boolean {
    return this.#isOpen && this.#held.size === 0;
  }

  /** Returns whether the leader is silent now, or has rejected or delayed a call since this method was last called. */
  takeTrouble(): boolean {
    const hadTrouble = this.#hadTrouble || this.#held.size > 0 || this.#isSilent();
    this.#hadTrouble = false;
    return hadTrouble;
  }

  /** Why calls to this replica set have to wait, for error messages. */
  get reason(): string {
    return this.#reason;
  }

  /** Handles a change of this replica set's leader, if there was one. Call it when `mappedLeader` may have changed. */
  leadersChanged(): void {
    if (this.leader !== this.#announced) this.#moved();
  }

  /** Wakes the waiting calls whose buckets are now routed to another replica set, so that they are sent there. */
  routesChanged(): void {
    for (const held of this.#held) {
      if (!held.isElsewhere()) continue;
      this.#held.delete(held);
      held.end('rerouted');
    }
  }

  /** Records a leader that an error or a response has named, if its term is higher than the known one. */
  learn(leader: KnownLeader): void {
    const known = this.leader;
    if (known !== undefined && known.term >= leader.term) return;
    this.#learnt = leader;
    this.#moved();
  }

  /** Returns whether a call may be sent now. If not, the caller must wait by calling `hold`. */
  letsPass(): boolean {
    const { leader } = this;
    const { replicaSetUuid } = this.#options;
    if (leader === undefined)
      this.#close(`replica set ${this.nameOf(replicaSetUuid)} has no leader`);
    else if (this.#isSilent())
      this.#close(`the leader ${this.nameOf(leader.uuid)} does not answer`);
    return this.isCalm;
  }

  /**
   * Records that the instance `by` has rejected a call, and closes the gate so that new calls wait. The rejection is
   * ignored if `by` is no longer the leader.
   */
  refused(by: KnownLeader, reason: string): void {
    const { leader } = this;
    if (leader?.uuid === by.uuid && leader.term === by.term) this.#close(reason);
  }

  /** Closes the gate on the word of another instance, unless the leader has just responded to this one. */
  doubt(reason: string): void {
    if (this.#isOpen && this.#options.clock.monotonicMs() - this.#heardMs > SILENCE_MS)
      this.#close(reason);
  }

  /** Returns until when a call that holds locks may wait at this gate. */
  briefWaitUntilMs(): number {
    const nowMs = this.#options.clock.monotonicMs();
    this.#watchedUntilMs = nowMs + WATCH_MS;
    return (this.#askingSinceMs ?? nowMs) + PATIENCE_MS;
  }

  #close(reason: string): void {
    this.#reason = reason;
    this.#isOpen = false;
    this.#hadTrouble = true;
    this.#releasedMax = RELEASED_AT_FIRST;
  }

  /**
   * Registers a call in flight, and returns a function that unregisters it. That function returns true only on its
   * first call, so the caller can use it to complete the call exactly once.
   */
  sent(flight: Flight): () => boolean {
    return this.#flights.add(flight);
  }

  /** Records that the leader has just responded, which shows that it is alive. */
  heard(): void {
    this.#heardMs = this.#options.clock.monotonicMs();
  }

  #isSilent(): boolean {
    const oldest = this.#flights.first;
    if (oldest === undefined || !this.#isOpen) return false;
    const sinceMs = Math.max(this.#heardMs, oldest.sentMs);
    return this.#options.clock.monotonicMs() - sinceMs > SILENCE_MS;
  }

  #readMap(): void {
    const mapped = this.#options.mappedLeader();
    if (mapped?.uuid === this.#mapped?.uuid && mapped?.term === this.#mapped?.term) return;
    this.#mapped = mapped;
    this.#learnt = undefined;
  }

  #moved(): void {
    this.#wakeUp.wake();
    const { leader } = this;
    this.#announced = leader;
    if (leader === undefined) return;
    const overtaken = this.#flights.toArray().filter((flight) => supersedes(leader, flight.leader));
    for (const flight of overtaken) if (flight.mode === 'read') flight.overtaken(leader);
    if (overtaken.some(({ mode }) => mode === 'write')) void this.#giveUp(overtaken, leader);
  }

  async #giveUp(flights: readonly Flight[], leader: KnownLeader): Promise<void> {
    const { clock } = this.#options;
    await clock.sleep(LATE_ANSWER_MS);
    // On a busy event loop, the timer can fire while a response already waits unread in the socket. One more turn of
    // the loop reads such responses before their calls are failed.
    await clock.sleep(1);
    for (const flight of flights) flight.overtaken(leader);
  }

  /**
   * Makes a call wait until it may be sent. It then resolves with a function that the caller must call when the call
   * has completed. It resolves with `late` if the deadline passes first, and with `rerouted` if the bucket is now
   * routed to another replica set. It rejects if too many calls are waiting. In those three cases, nothing was sent.
   */
  async hold(
    deadlineMs: number,
    bytes: number,
    isElsewhere: () => boolean,
  ): Promise<(() => void) | 'late' | 'rerouted'> {
    const { budget, clock } = this.#options;
    if (!this.#hasRoom(bytes)) {
      throw new ClusterError('NO_LEADER', {
        message: `${this.#reason}, and ${budget.calls} calls (${budget.bytes} bytes) are already waiting for a leader, which is the limit. Nothing was done; try again later.`,
      });
    }
    const leftMs = deadlineMs - clock.monotonicMs();
    const ended = new AbortController();
    const held: Held = { end: (why) => ended.abort(why), isElsewhere };
    this.#held.add(held);
    this.#hadTrouble = true;
    budget.calls++;
    budget.bytes += bytes;
    this.#bytes += bytes;
    this.#startAsking();
    let isLate = leftMs <= 0;
    if (!isLate) {
      isLate = await clock.sleep(leftMs, ended.signal).then(
        () => true,
        () => false,
      );
    }
    budget.calls--;
    budget.bytes -= bytes;
    this.#bytes -= bytes;
    if (ended.signal.reason === 'rerouted') return 'rerouted';
    if (!isLate) return () => this.#landed();
    this.#held.delete(held);
    return 'late';
  }

  #hasRoom(bytes: number): boolean {
    const { maxCalls, maxBytes, ...taken } = this.#options.budget;
    const free = { calls: maxCalls - taken.calls, bytes: maxBytes - taken.bytes };
    return (
      bytes <= free.bytes &&
      this.#held.size < TIMES_WHAT_IS_FREE * free.calls &&
      this.#bytes < TIMES_WHAT_IS_FREE * free.bytes
    );
  }

  /** Called when a call that had to wait has succeeded or failed. It lets the next waiting calls be sent. */
  #landed(): void {
    this.#released--;
    if (this.#isOpen) this.#releasedMax++;
    this.#releaseSome();
  }

  #releaseSome(): void {
    if (!this.#isOpen) {
      this.#startAsking();
      return;
    }
    for (const held of this.#held) {
      if (this.#released >= this.#releasedMax) return;
      this.#released++;
      this.#held.delete(held);
      held.end('released');
    }
  }

  #startAsking(): void {
    if (this.#askingSinceMs !== undefined || !this.#isAwaited()) return;
    this.#askingSinceMs = this.#options.clock.monotonicMs();
    void this.#askUntilOpen().finally(() => {
      this.#askingSinceMs = undefined;
      this.#releaseSome();
    });
  }

  #isAwaited(): boolean {
    if (this.#isOpen) return false;
    return this.#held.size > 0 || this.#options.clock.monotonicMs() < this.#watchedUntilMs;
  }

  /** Polls the leader until it accepts calls, or until no call is waiting for it. */
  async #askUntilOpen(): Promise<void> {
    this.#failedPolls = 0;
    while (this.#isAwaited()) {
      const asked = this.leader;
      if (asked !== undefined && (await this.#takesCalls(asked))) {
        this.#isOpen = true;
        this.heard();
        return;
      }
      if (this.leader?.term !== asked?.term) {
        this.#failedPolls = 0;
        continue;
      }
      await this.#wakeUp.sleep(backoffMs(POLL, this.#failedPolls), this.#never);
      const isSame = this.leader?.term === asked?.term;
      this.#failedPolls = isSame ? this.#failedPolls + 1 : 0;
    }
  }

  /**
   * Asks the leader whether it accepts calls. Returns false as soon as another leader is known, so that a frozen
   * instance cannot block the polling.
   */
  async #takesCalls(leader: KnownLeader): Promise<boolean> {
    const asking = { isOver: false };
    const answered = this.#ask(leader).finally(() => {
      asking.isOver = true;
      this.#wakeUp.wake();
    });
    for (;;) {
      await this.#wakeUp.sleep(ASK_TIMEOUT_MS, this.#never);
      if (asking.isOver) return answered;
      if (this.leader?.term !== leader.term || this.leader.uuid !== leader.uuid) return false;
    }
  }

  /** Returns the name of an instance or replica set for error messages, or its UUID if no name is known. */
  readonly nameOf: NameOf = (uuid) => this.#options.nameOf?.(uuid) ?? uuid;

  async #isBusy(): Promise<boolean> {
    const { peers, addressOf, replicaSetUuid } = this.#options;
    const { leader } = this;
    const address = leader && addressOf(leader.uuid);
    if (leader === undefined || address === undefined) return false;
    const body = { replicaSetUuid, term: leader.term, waitMs: 0 };
    const { isBusy = false } = await callPeer(peers, address, leadershipMethods.news, body, {
      timeoutMs: ASK_TIMEOUT_MS,
    });
    if (isBusy) this.heard();
    return isBusy;
  }

  async #ask(leader: KnownLeader): Promise<boolean> {
    const { peers, addressOf, replicaSetUuid } = this.#options;
    const address = addressOf(leader.uuid);
    if (address === undefined) {
      this.#reason = `the leader ${leader.uuid} of replica set ${this.nameOf(replicaSetUuid)} is not in the topology`;
      return false;
    }
    const body = { replicaSetUuid, term: leader.term, waitMs: ASK_WAIT_MS };
    try {
      const answer = await callPeer(peers, address, leadershipMethods.news, body, {
        timeoutMs: ASK_TIMEOUT_MS,
      });
      if (answer.leader !== null) this.learn(answer.leader);
      return answer.takesCalls && this.leader?.uuid === leader.uuid;
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      this.#reason = `the leader ${this.nameOf(leader.uuid)} of replica set ${this.nameOf(replicaSetUuid)} is unavailable: ${why}`;
      // If the request could not even be sent, the leader is probably dead, so it is polled at the slowest rate. News
      // of another leader ends the wait early.
      if (error instanceof PeerError && error.kind === 'not-sent')
        this.#failedPolls = Number.POSITIVE_INFINITY;
      return false;
    }
  }
}

/**
 * Learning the term of a presumed leader changes nothing. A later term of the same instance does, because it may have
 * restarted on another machine, from where it cannot close its old connections.
 */
function supersedes(leader: KnownLeader, earlier: KnownLeader): boolean {
  const isConfirmation = earlier.term === 0 && earlier.uuid === leader.uuid;
  return leader.term > earlier.term && !isConfirmation;
}
