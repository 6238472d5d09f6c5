/**
 * Sends a call to the leader of its bucket, and repeats it until it has an answer or its time is over.
 *
 * The first attempt is made before `start` returns, and its success needs no promise. Every other end of an attempt
 * leads into the one retry loop, `#retry`.
 */
import type { NameOf } from '../../config/core/topology/names.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { Completion } from '../../foundation/async/completion.ts';
import type { Clock } from '../../foundation/clock.ts';
import { addressOf } from '../../net/core/instance-address.ts';
import type { PeerInput } from '../../net/peer-method.ts';
import type { Peers } from '../../net/peers.ts';
import { sendToPeer } from '../../net/peers.ts';
import type { MapResponse } from '../../storage/core/buckets/bucket-cover.ts';
import { type BucketCall, DEFAULT_GROUP } from '../buckets/bucket-call.ts';
import { isWritingTo } from '../locks/writing-calls.ts';
import { bucketMethods } from '../peer-methods.ts';
import type { Sender } from '../queue/sender.ts';
import { isWorthRepeating } from './core/call-timeout.ts';
import { CallsInFlight } from './core/calls-in-flight.ts';
import { estimateBytes } from './core/estimate-bytes.ts';
import { ReplicaSetGate } from './replica-set-gate.ts';
import {
  type Advised,
  type Attempt,
  advisedBy,
  lackingRole,
  notDone,
  throwIfBucketsLost,
  waitedInVain,
  wasUnanswered,
} from './router-attempt.ts';
import { RouterRoutes } from './router-routes.ts';
import { SentAttempt } from './sent-attempt.ts';

/** A call whose sender may know more than the router about which failures are worth another attempt. */
export interface RoutedCall extends BucketCall {
  /** Whether the first attempt skips the connection if this instance leads the bucket. */
  readonly mayRunHere?: boolean;
  /** Whether the sender keeps buckets locked or reserved meanwhile. The call then waits only briefly for a leader. */
  readonly holdsLocks?: boolean;
  /**
   * Judges an error after which the router would not send the call again by itself, such as any error of a local attempt.
   * It may change the call's `args` and `requestTimeoutMs` for the next attempt.
   */
  judge?(error: Error, isLocal: boolean): Attempt;
}

export interface RoutedCallsOptions {
  readonly clock: Clock;
  readonly peers: Peers;
  readonly topology: () => Topology;
  /** Returns true if the replica set is certainly not configured to have this role. Default: always false. */
  readonly lacksRole?: (replicaSetUuid: string, role: string) => boolean;
  /** Starts a call without the network if this instance can serve its bucket now, and returns whether it did. */
  readonly startHere?: (call: BucketCall, done: Completion<unknown>, nowMs: number) => boolean;
}

/** The parts of the router service that a call uses. */
interface Router {
  readonly routes: RouterRoutes;
  readonly inFlight: CallsInFlight;
  readonly sender: Sender;
  readonly nameOf: NameOf;
  gateOf(replicaSetUuid: string): ReplicaSetGate;
  ownerOf(bucketId: number, group?: string): string | undefined;
}

/** Returns the replica set to which the next attempt goes. */
export type Owner = () => string | undefined;

/** A call from its start to its end. */
interface Sending {
  readonly call: RoutedCall;
  readonly done: Completion<unknown>;
  /** Default: the owner of the call's bucket. */
  readonly owner: Owner | undefined;
  readonly deadlineMs: number;
  /** Where the last attempt went. */
  replicaSetUuid: string;
}

type Ended = (attempt: Attempt) => void;
type Final = Extract<Attempt, { readonly kind: 'answered' | 'failed' }>;

/**
 * The first delay before a call is retried, for example because its bucket is in transit. Nothing tells the router when
 * a transfer ends, so it has to keep trying. A transfer takes some tens of milliseconds.
 */
const RETRY_DELAY_MS = 5;
const RETRY_DELAY_MS_MAX = 250;
/** The factor by which the retry delay grows. It is small, so that a call resumes soon after the cause has gone. */
const RETRY_GROWTH = 1.5;
/** How many times a call follows a WRONG_BUCKET redirect immediately. Further redirects wait for the retry delay. */
const MOVES_AT_ONCE = 3;

/**
 * A map call may wait for an unavailable replica set that turns out to have no buckets left. It then gets this
 * substitute response. The null `cover` (the summary of the buckets that were read) makes the map call start over, now
 * with the buckets' new owners.
 */
const DRAINED: MapResponse = { value: null, cover: null };

export class RoutedCalls {
  readonly #router: Router;
  readonly #options: RoutedCallsOptions;

  constructor(router: Router, options: RoutedCallsOptions) {
    this.#router = router;
    this.#options = options;
  }

  /** It never throws. */
  start(call: RoutedCall, done: Completion<unknown>, owner?: Owner): void {
    const nowMs = this.#options.clock.monotonicMs();
    const sending = { call, done, owner, deadlineMs: nowMs + call.timeoutMs, replicaSetUuid: '' };
    if (call.mayRunHere === true && this.#startHere(sending, nowMs)) return;
    this.#count(call, 1);
    this.#attempt(sending, nowMs, (attempt) => {
      if (attempt.kind !== 'answered') return void this.#retry(sending, attempt);
      this.#count(call, -1);
      done.resolve(attempt.value);
    });
  }

  #startHere(sending: Sending, nowMs: number): boolean {
    const { call, done } = sending;
    const local: Completion<unknown> = {
      resolve: (value) => done.resolve(value),
      reject: (error) => {
        this.#count(call, 1);
        void this.#retry(sending, { kind: 'failed', error: error as Error, isLocal: true });
      },
    };
    return this.#options.startHere?.(call, local, nowMs) === true;
  }

  async #retry(sending: Sending, first: Attempt): Promise<void> {
    const { call, done } = sending;
    let last: Final;
    try {
      last = await this.#repeat(sending, await Promise.resolve(first));
    } catch (error) {
      last = { kind: 'failed', error: error as Error };
    }
    this.#count(call, -1);
    if (last.kind === 'answered') done.resolve(last.value);
    else done.reject(last.error);
  }

  /** A refusal is returned, because throwing it would cost more than the rest of its call. */
  async #repeat(sending: Sending, first: Attempt): Promise<Final> {
    const { clock } = this.#options;
    const { call, deadlineMs } = sending;
    let delayMs = RETRY_DELAY_MS;
    let moves = 0;
    let isUnanswered = false;
    const next = (): Promise<Attempt> =>
      new Promise((ended) => this.#attempt(sending, clock.monotonicMs(), ended));
    for (let ended = first; ; ended = await next()) {
      const attempt = this.#judged(sending, ended);
      if (attempt.kind === 'answered' || attempt.kind === 'failed') return attempt;
      isUnanswered ||= wasUnanswered(attempt);
      if (attempt.kind === 'again') continue;
      if (attempt.kind === 'moved' && this.#follow(call, attempt.to) && moves++ < MOVES_AT_ONCE)
        continue;
      const advised = advisedBy(attempt);
      const leftMs = deadlineMs - clock.monotonicMs() - delayMs;
      if (advised !== undefined) await this.#waitAsAdvised(sending, advised, delayMs);
      else if (attempt.kind === 'late' || !isWorthRepeating(leftMs, call.timeoutMs))
        this.#giveUp(call, attempt, isUnanswered);
      else await clock.sleep(delayMs);
      delayMs = Math.min(delayMs * RETRY_GROWTH, RETRY_DELAY_MS_MAX);
    }
  }

  /** Throws if too little time is left for another attempt after the wait. */
  async #waitAsAdvised(sending: Sending, advised: Advised, leastMs: number): Promise<void> {
    const { clock } = this.#options;
    const { call, deadlineMs } = sending;
    const { advice, reason } = advised;
    const requireTime = (afterMs: number): void => {
      if (!isWorthRepeating(deadlineMs - clock.monotonicMs() - afterMs, call.timeoutMs))
        throw waitedInVain(advised);
    };
    const delayMs = Math.max(leastMs, 'retryInMs' in advice ? advice.retryInMs : 0);
    requireTime(delayMs);
    await clock.sleep(delayMs);
    if ('retryInMs' in advice) return;
    const ownerOf = (): string | undefined =>
      this.#router.ownerOf(advice.awaitedBucket, call.group);
    const owner = ownerOf();
    if (owner === undefined) return;
    const gate = this.#router.gateOf(owner);
    gate.doubt(reason);
    if (gate.letsPass()) return;
    const over = await gate.hold(deadlineMs, estimateBytes(call.args), () => ownerOf() !== owner);
    if (typeof over === 'function') over();
    requireTime(0);
  }

  #judged({ call, replicaSetUuid }: Sending, attempt: Attempt): Attempt {
    if (attempt.kind === 'failed')
      return call.judge?.(attempt.error, attempt.isLocal === true) ?? attempt;
    const isRoleUnknown = attempt.kind === 'later' && attempt.code === 'ROLE_UNKNOWN';
    const isInVain = isRoleUnknown && this.#options.lacksRole?.(replicaSetUuid, call.role) === true;
    return isInVain ? lackingRole(this.#router.nameOf(replicaSetUuid), call.role) : attempt;
  }

  #giveUp(call: BucketCall, last: Exclude<Attempt, Final>, isUnanswered: boolean): never {
    if (last.kind === 'repeat') throw last.error;
    if (last.kind === 'moved') throwIfBucketsLost(this.#router.routes, call, [call.bucketId]);
    throw notDone(last, call.timeoutMs, isUnanswered);
  }

  #count({ bucketId, order }: BucketCall, change: 1 | -1): void {
    this.#router.inFlight.sent.add(bucketId, change);
    if (order?.isDiverted !== true) this.#router.inFlight.queued.add(bucketId, change);
  }

  /** Updates the routes after a redirect, and returns whether the bucket's new owner is known. */
  #follow({ group = DEFAULT_GROUP, bucketId }: BucketCall, to: string | undefined): boolean {
    if (to !== undefined) return this.#router.routes.moved(group, bucketId, to);
    this.#router.routes.doubt(group);
    return false;
  }

  /** Makes one attempt, and calls `ended` exactly once. */
  #attempt(sending: Sending, nowMs: number, ended: Ended): void {
    const { call, owner, deadlineMs } = sending;
    const router = this.#router;
    let replicaSetUuid: string | undefined;
    try {
      replicaSetUuid = owner === undefined ? router.ownerOf(call.bucketId, call.group) : owner();
    } catch (error) {
      return ended({ kind: 'failed', error: error as Error });
    }
    if (replicaSetUuid === undefined) {
      const reason = `no replica set has reported that it has bucket ${call.bucketId}`;
      return ended({ kind: 'moved', to: undefined, reason });
    }
    sending.replicaSetUuid = replicaSetUuid;
    const gate = router.gateOf(replicaSetUuid);
    if (deadlineMs <= nowMs) return ended({ kind: 'late', reason: gate.reason });
    if (gate.letsPass()) return this.#send(sending, gate, nowMs, ended);
    this.#sendLater(sending, gate).then(ended, (error: unknown) =>
      ended({ kind: 'failed', error: error as Error }),
    );
  }

  async #sendLater(sending: Sending, gate: ReplicaSetGate): Promise<Attempt> {
    const { routes } = this.#router;
    const { call, replicaSetUuid, deadlineMs } = sending;
    const { group = DEFAULT_GROUP, bucketId } = call;
    const isWhole = bucketId === 0;
    const isElsewhere = isWhole
      ? () => !routes.hasBuckets(replicaSetUuid)
      : () => routes.of(group)?.ownerOf(bucketId) !== replicaSetUuid;
    if (isWhole && isElsewhere()) return { kind: 'answered', value: DRAINED };
    const untilMs = call.holdsLocks ? Math.min(deadlineMs, gate.briefWaitUntilMs()) : deadlineMs;
    const over = await gate.hold(untilMs, estimateBytes(call.args), isElsewhere);
    if (over === 'late') return { kind: 'late', reason: gate.reason };
    if (over === 'rerouted')
      return isWhole
        ? { kind: 'answered', value: DRAINED }
        : { kind: 'again', reason: gate.reason };
    const nowMs = this.#options.clock.monotonicMs();
    return new Promise<Attempt>((ended) => this.#send(sending, gate, nowMs, ended)).finally(over);
  }

  #send(sending: Sending, gate: ReplicaSetGate, sentMs: number, ended: Ended): void {
    const { call, replicaSetUuid, deadlineMs } = sending;
    const { leader } = gate;
    const address = leader && addressOf(this.#options.topology(), leader.uuid);
    if (leader === undefined || address === undefined) {
      const reason = `the leader ${leader?.uuid} of replica set ${this.#router.nameOf(replicaSetUuid)} is not in the topology`;
      return ended({ kind: 'later', reason });
    }
    const { bucketId, mode, role, fn, args, requestTimeoutMs = call.timeoutMs } = call;
    const timeoutMs = Math.max(1, Math.min(requestTimeoutMs, deadlineMs - sentMs));
    // A write's attempt ends early only to recover from a lost reply, so it may wait in a queue until the call's deadline.
    const patienceMs = mode === 'write' ? Math.max(timeoutMs, deadlineMs - sentMs) : timeoutMs;
    const body: PeerInput<typeof bucketMethods.call> = {
      replicaSetUuid,
      bucketId,
      mode,
      role,
      fn,
      args,
      timeoutMs: Math.ceil(patienceMs),
      sender: this.#router.sender.at(sentMs),
      sentMs: Math.ceil(sentMs),
    };
    if (call.order !== undefined) Object.assign(body, { order: call.order });
    if (isWritingTo(bucketId)) Object.assign(body, { isNested: true });
    const { busyAgoMs } = gate.queue;
    const message = {
      address,
      method: bucketMethods.call.name,
      body,
      timeoutMs,
      patienceMs,
      busyAgoMs,
    };
    sendToPeer(
      this.#options.peers,
      message,
      new SentAttempt(call, { gate, leader }, sentMs, ended),
    );
  }
}
