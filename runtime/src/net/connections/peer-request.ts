/** A request on a peer connection. It receives its reply through callbacks, to avoid a promise per request. */
import type { PeerReply, RequestHead } from '../core/iproto/peer-frames.ts';
import type { MsgpackWriter } from '../core/msgpack/encode.ts';

/**
 * Why a request got no reply. `not-sent`: it never reached the socket. `unknown`: it was sent and may have run.
 * `refused`: it was not sent, because the peer rejected the credentials.
 */
export type Loss = 'not-sent' | 'unknown' | 'refused';

export interface Patience {
  extraMs: number;
  readonly silenceMs: number;
}

export interface PeerRequest extends RequestHead {
  /** If set, the request outlasts its timeout by up to `extraMs`, until the peer has been silent for `silenceMs`. */
  readonly patience?: Patience | undefined;
  writeBody(out: MsgpackWriter): void;
  /** The reply's bytes are valid only until this returns. */
  answered(reply: PeerReply): void;
  /** Called if no reply will arrive, or the request was abandoned. */
  lost(loss: Loss, why: string): void;
}
