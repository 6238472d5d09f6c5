/** A request on a peer connection. It receives its reply through callbacks, to avoid a promise per request. */
import type { PeerReply, RequestHead } from '../core/iproto/peer-frames.ts';
import type { MsgpackWriter } from '../core/msgpack/encode.ts';

/**
 * Why a request got no reply. `not-sent`: it never reached the socket. `unknown`: it was sent and may have run.
 * `refused`: it was not sent, because the peer rejected the credentials.
 */
export type Loss = 'not-sent' | 'unknown' | 'refused';

/** Lets a request outlast its timeout. It ends once the peer has not been busy for `quietMs`, within these bounds. */
export interface Patience {
  leastMs: number;
  mostMs: number;
  readonly quietMs: number;
  readonly busyAgoMs: () => number;
}

export interface PeerRequest extends RequestHead {
  readonly patience?: Patience | undefined;
  writeBody(out: MsgpackWriter): void;
  /** The reply's bytes are valid only until this returns. */
  answered(reply: PeerReply): void;
  /** Called if no reply will arrive, or the request was abandoned. */
  lost(loss: Loss, why: string): void;
}
