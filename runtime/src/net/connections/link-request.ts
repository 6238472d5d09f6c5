/** What is asked over a link: an object that is told of its reply, without a promise. */
import type { LinkReply, RequestHead } from '../core/iproto/link-frames.ts';
import type { MsgpackWriter } from '../core/msgpack/encode.ts';

/** `refused`: the peer has another cookie, and nothing was sent. */
export type Loss = 'not-sent' | 'unknown' | 'refused';

export interface LinkRequest extends RequestHead {
  writeBody(out: MsgpackWriter): void;
  /** The bytes are lent until this returns. */
  answered(reply: LinkReply): void;
  /** No reply will come, or none that is waited for. */
  lost(loss: Loss, why: string): void;
}
