/** One CALL of a client, from its start to its reply. A call that ends at once is answered in the same write as its neighbors. */
import type { Grants } from '../../auth/core/grants.ts';
import type { Completion } from '../../foundation/async/completion.ts';
import { afterOtherWrites } from '../../net/core/effects.ts';
import { call16Result, callResult } from '../../net/core/iproto/call-result.ts';
import { describeCallError } from '../../net/core/iproto/describe-error.ts';
import { requestType } from '../../net/core/iproto/protocol.ts';
import type { ReplyHead } from '../../net/core/iproto/reply.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { FailureLog } from '../../roles/failure-log.ts';
import { requireCall } from './call-access.ts';
import type { SessionUser } from './iproto-users.ts';
import type { Caller, Procedure } from './procedures.ts';
import { calledName, publicError } from './public-error.ts';
import type { SessionReplies } from './session-replies.ts';
import type { Stream } from './streams.ts';

/** What the calls of one connection share. */
export interface CallHost {
  readonly session: SessionReplies;
  readonly failures: FailureLog;
  readonly signal: AbortSignal;
  /** The total size of the running calls. */
  bytes: number;
  /** Goes on with the requests that wait behind a call in a stream. */
  release(stream: Stream): void;
}

export class RunningCall implements Caller, Completion<unknown>, ReplyHead {
  readonly syncHigh: number;
  readonly syncLow: number;
  readonly name: string;
  readonly args: readonly Value[];
  readonly isReadCall: boolean;
  readonly #host: CallHost;
  readonly #isCall16: boolean;
  /** The connection may log in again while the call runs. */
  readonly #user: SessionUser;
  #bytes = 0;
  #busy: Stream | undefined;
  #isStarting = false;
  /** Code that runs after a call has ended at once may still throw, which must not cause a second reply. */
  #hasEnded = false;

  constructor(
    host: CallHost,
    request: ReplyHead & { readonly type: number; readonly isReadCall?: boolean },
    name: string,
    args: readonly Value[],
  ) {
    this.syncHigh = request.syncHigh;
    this.syncLow = request.syncLow;
    this.name = name;
    this.args = args;
    this.isReadCall = request.isReadCall === true;
    this.#host = host;
    this.#isCall16 = request.type !== requestType.CALL;
    this.#user = host.session.user;
  }

  get user(): string {
    return this.#user.name;
  }

  get grants(): Grants {
    return this.#user.grants;
  }

  get signal(): AbortSignal {
    return this.#host.signal;
  }

  get requireGrant(): () => void {
    return () => requireCall(this.#user, this.name, () => this.args[0]);
  }

  /** `bytes` is the size of the call, and `busy` the stream that it occupies until its reply. */
  start(procedure: Procedure, bytes: number, busy?: Stream): void {
    this.#host.session.callBegan();
    this.#host.bytes += bytes;
    this.#bytes = bytes;
    this.#busy = busy;
    this.#isStarting = true;
    try {
      procedure.start(this.args, this, this);
    } catch (error) {
      this.reject(error);
    }
    this.#isStarting = false;
  }

  resolve(result: unknown): void {
    if (this.#hasEnded) return;
    let values: readonly Value[];
    try {
      values = this.#isCall16 ? call16Result(result) : callResult(result);
    } catch (error) {
      return this.reject(afterOtherWrites(error));
    }
    this.#hasEnded = true;
    const { session } = this.#host;
    // A later request's commit can end this call while the reply to that request is half written.
    if (this.#busy !== undefined || (session.isWorking && !this.#isStarting))
      return this.#answerSoon(values);
    this.#host.bytes -= this.#bytes;
    session.callReturns(this, values);
  }

  reject(error: unknown): void {
    const { session, failures } = this.#host;
    const shown = publicError(failures, this.#user, `CALL ${calledName(this)}`, error);
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#endSoon(() => session.error(this, describeCallError(shown)));
  }

  #answerSoon(values: readonly Value[]): void {
    this.#endSoon(() => this.#host.session.values(this, values));
  }

  /** Waits until no request is being executed, because releasing a stream executes further ones. */
  #endSoon(answer: () => void): void {
    void Promise.resolve().then(() => {
      this.#host.bytes -= this.#bytes;
      this.#host.session.callEnded(() => {
        answer();
        if (this.#busy !== undefined) this.#host.release(this.#busy);
      });
    });
  }
}
