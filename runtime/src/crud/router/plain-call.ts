/**
 * Sends an operation to a storage's leader as a plain IPROTO data request, which is faster than calling a
 * `crud-storage` function (the general path).
 *
 * If the request does not get a normal result, the operation is repeated on the general path, which handles retries. A
 * write is never repeated if the storage has refused it for good, or if it may have been applied.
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
import { isUnclear, reasonIn, refusalIn } from '../fast-path/fast-path-reply.ts';
import type { FastPathTarget } from '../fast-path/fast-path-targets.ts';

/** Runs the operation on the general path, with the time that is left. `CallOrder` explains `isDiverted`. */
export type UsualCall<Result> = (timeoutMs: number, isDiverted?: boolean) => Promise<Result>;

export interface PlainCallContext<Result> {
  /** The IPROTO request type. */
  readonly type: number;
  readonly bucketId: number;
  readonly schemaVersion: number;
  readonly wait: WaitTerms | undefined;
  readonly target: FastPathTarget;
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly usual: UsualCall<Result>;
  readonly resolve: (result: Result | Promise<Result>) => void;
  readonly reject: (error: Error) => void;
}

export abstract class PlainCall<Result> implements PeerRequest, Flight {
  readonly type: number;
  readonly bucketId: number;
  readonly schemaVersion: number;
  readonly wait: WaitTerms | undefined;
  readonly leader: KnownLeader;
  readonly sentMs: number;
  readonly mode: 'read' | 'write';
  readonly #context: PlainCallContext<Result>;
  readonly #leaveGate: () => boolean;

  constructor(context: PlainCallContext<Result>) {
    const { type, target, clock } = context;
    this.#context = context;
    this.type = type;
    this.bucketId = context.bucketId;
    this.schemaVersion = context.schemaVersion;
    this.wait = context.wait;
    this.leader = target.leader;
    this.sentMs = clock.monotonicMs();
    this.mode = type === requestType.SELECT ? 'read' : 'write';
    this.#leaveGate = target.gate.sent(this);
    target.count(this, 1);
  }

  abstract writeBody(out: MsgpackWriter): void;

  /** Drops whatever the target has cached that the reply shows to be stale. */
  protected abstract hear(target: FastPathTarget, reply: PeerReply): void;

  /** Reads a successful reply. */
  protected abstract resultIn(reply: PeerReply): Result;

  answered(reply: PeerReply): void {
    const { target, resolve, reject } = this.#context;
    this.hear(target, reply);
    if (reply.code !== 0 && this.mode === 'write' && isUnclear(reply))
      return this.lost('unknown', reasonIn(reply));
    target.gate.heard();
    if (!this.#land()) return;
    if (reply.code === 0) return resolve(this.resultIn(reply));
    const refusal = refusalIn(reply, this.mode === 'write');
    if (refusal === undefined) this.#callAsUsual();
    else reject(refusal);
  }

  lost(loss: Loss, why: string): void {
    if (!this.#land()) return;
    if (loss === 'refused') return this.#callAsUsual();
    const error = new PeerError(
      loss,
      `instance ${this.#context.target.gate.nameOf(this.leader.uuid)}: ${why}`,
    );
    this.#goOn(judge(error, this, this.#context.target));
  }

  overtaken(by: KnownLeader): void {
    if (this.#land())
      this.#goOn(overtaken(this, this.leader, by, this.#context.target.gate.nameOf));
  }

  /**
   * Removes this request from the router's requests in flight. It returns true only the first time, so a reply is
   * ignored if a leader change has already ended the request.
   */
  #land(): boolean {
    if (!this.#leaveGate()) return false;
    this.#context.target.count(this, -1);
    return true;
  }

  #goOn(attempt: Attempt): void {
    const { reject, timeoutMs } = this.#context;
    if (attempt.kind === 'failed') reject(attempt.error);
    else if ('reason' in attempt && this.#leftMs() <= 0) reject(notDone(attempt, timeoutMs));
    else this.#callAsUsual();
  }

  /**
   * Repeats the operation on the general path. One failure can end many requests, and the connection or the router
   * notifies them one by one. The repeat starts in a later microtask, so that it does not run in the middle of that.
   */
  #callAsUsual(): void {
    const { resolve, usual } = this.#context;
    resolve(Promise.resolve(Math.max(1, Math.ceil(this.#leftMs()))).then(usual));
  }

  #leftMs(): number {
    const { clock, timeoutMs } = this.#context;
    return this.sentMs + timeoutMs - clock.monotonicMs();
  }
}
