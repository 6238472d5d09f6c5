/**
 * A plain IPROTO data request to the leader of a storage, which is faster than calling a `crud-storage` function (the
 * general path). This class decides what becomes of every such request that fails.
 *
 * A request that was not sent, or went to the wrong leader, bucket or schema version, is repeated on the general path
 * with the time that is left. A write is never repeated if the storage has refused it, or if it may have been applied.
 */

import type { KnownLeader } from '../../failover/leadership-engine.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Loss, PeerRequest } from '../../net/connections/peer-request.ts';
import type { PeerReply, WaitTerms } from '../../net/core/iproto/peer-frames.ts';
import { requestType } from '../../net/core/iproto/protocol.ts';
import type { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { PeerError } from '../../net/peers.ts';
import type { Flight } from '../../sharding/router/replica-set-gate.ts';
import { type Attempt, judge, notDone, overtaken } from '../../sharding/router/router-attempt.ts';
import { judgeErrorReply } from './fast-path-reply.ts';
import type { Confirmed, FastPathTarget } from './fast-path-targets.ts';

/** Where a request goes, and how long it may take. */
export interface Dispatch<Known extends Confirmed = Confirmed> {
  readonly target: FastPathTarget;
  readonly known: Known;
  readonly bucketId: number;
  readonly wait: WaitTerms | undefined;
  readonly clock: Clock;
  readonly timeoutMs: number;
}

/** Exactly one of `succeed`, `fail` and `repeat` ends a request. */
export abstract class FastPathRequest implements PeerRequest, Flight {
  readonly type: number;
  readonly bucketId: number;
  readonly schemaVersion: number;
  readonly wait: WaitTerms | undefined;
  readonly leader: KnownLeader;
  readonly sentMs: number;
  readonly mode: 'read' | 'write';
  readonly target: FastPathTarget;
  readonly timeoutMs: number;
  readonly #clock: Clock;
  readonly #leaveGate: () => boolean;
  #isInFlight = true;

  constructor(type: number, { target, known, bucketId, wait, clock, timeoutMs }: Dispatch) {
    this.type = type;
    this.bucketId = bucketId;
    this.schemaVersion = known.schemaVersion;
    this.wait = wait;
    this.leader = target.leader;
    this.sentMs = clock.monotonicMs();
    this.mode = type === requestType.SELECT ? 'read' : 'write';
    this.target = target;
    this.timeoutMs = timeoutMs;
    this.#clock = clock;
    this.#leaveGate = target.gate.sent(this);
    target.count(this, 1);
  }

  abstract writeBody(out: MsgpackWriter): void;

  /** Drops whatever the target has cached that the reply shows to be stale. */
  protected abstract hear(reply: PeerReply): void;

  protected abstract succeed(reply: PeerReply): void;

  protected abstract fail(error: Error): void;

  /** Runs the operation on the general path, where it may take `leftMs`. */
  protected abstract repeat(leftMs: number): void;

  protected get isInFlight(): boolean {
    return this.#isInFlight;
  }

  /** The timeout for a repetition. */
  protected get leftMs(): number {
    return Math.max(1, Math.ceil(this.#untilDeadlineMs()));
  }

  answered(reply: PeerReply): void {
    this.hear(reply);
    const judged = reply.code === 0 ? undefined : judgeErrorReply(reply, this.mode);
    if (judged?.kind === 'unknown') return this.lost('unknown', judged.reason);
    this.target.gate.heard();
    if (!this.#land()) return;
    if (judged === undefined) this.succeed(reply);
    else if (judged.kind === 'refused') this.fail(judged.error);
    else this.#repeatSoon();
  }

  lost(loss: Loss, why: string): void {
    if (!this.#land()) return;
    if (loss === 'refused') return this.#repeatSoon();
    const { target, leader } = this;
    const error = new PeerError(loss, `instance ${target.gate.nameOf(leader.uuid)}: ${why}`);
    this.#follow(judge(error, this, target));
  }

  overtaken(by: KnownLeader): void {
    if (this.#land()) this.#follow(overtaken(this, this.leader, by, this.target.gate.nameOf));
  }

  /**
   * Removes this request from the router's requests in flight. It returns true only the first time, so a reply is
   * ignored if a leader change has already ended the request.
   */
  #land(): boolean {
    if (!this.#isInFlight) return false;
    this.#isInFlight = false;
    this.#leaveGate();
    this.target.count(this, -1);
    return true;
  }

  #follow(attempt: Attempt): void {
    if (attempt.kind === 'failed') this.fail(attempt.error);
    else if ('reason' in attempt && this.#untilDeadlineMs() <= 0)
      this.fail(notDone(attempt, this.timeoutMs));
    else this.#repeatSoon();
  }

  /**
   * One failure can end many requests, and the connection or the router notifies them one by one. The repetition starts
   * in a later microtask, so that it does not run in the middle of that.
   */
  #repeatSoon(): void {
    void Promise.resolve(this.leftMs).then((leftMs) => this.repeat(leftMs));
  }

  #untilDeadlineMs(): number {
    return this.sentMs + this.timeoutMs - this.#clock.monotonicMs();
  }
}
