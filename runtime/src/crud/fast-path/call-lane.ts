/** A way past the decoding of calls: for those that only carry bytes to another instance and back. */
import type { Grantee } from '../../auth/core/grants.ts';
import type { ReplyHead } from '../../net/core/iproto/reply.ts';
import type { IprotoRequest } from '../../net/core/iproto/request.ts';
import type { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { Value } from '../../net/core/values/values.ts';

export interface CallLane {
  /** False: nothing was done, and the function is called as any other. */
  take(request: IprotoRequest, caller: LaneCaller): boolean;
}

/** The session whose client has called. A call that was taken ends with one of the last three. */
export interface LaneCaller {
  /** That replies carry. */
  readonly schemaVersion: number;
  readonly user: Grantee;
  callBegan(): void;
  /** Its reply is written to what this gives; undefined when the client has gone. */
  callOver(): MsgpackWriter | undefined;
  callReturns(head: ReplyHead, values: readonly Value[]): void;
  /** It is made once more, as any other: `args` is a list in MessagePack. */
  callAgain(head: ReplyHead, name: string, args: Uint8Array): void;
}
