/** Sends the response to another instance's call on the connection that it came from. */
import type { ReplyHead } from '../../net/core/iproto/reply.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { Responder } from '../../net/internal-calls.ts';
import type { SessionReplies } from './session-replies.ts';

export class PeerResponder implements Responder, ReplyHead {
  readonly syncHigh: number;
  readonly syncLow: number;
  readonly mostBytes: number;
  readonly #session: SessionReplies;
  #isStarting = true;

  constructor(session: SessionReplies, { syncHigh, syncLow }: ReplyHead, mostBytes: number) {
    this.syncHigh = syncHigh;
    this.syncLow = syncLow;
    this.mostBytes = mostBytes;
    this.#session = session;
    session.callBegan();
  }

  /** Must be called before the session goes on to its next request. */
  started(): void {
    this.#isStarting = false;
  }

  respond(response: Value): void {
    // A later request's commit can release this response while the reply to that request is half written.
    if (this.#session.isWorking && !this.#isStarting)
      return void Promise.resolve().then(() => this.respond(response));
    this.#session.callReturns(this, [response]);
  }
}
