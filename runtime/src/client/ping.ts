/** A ping request, which checks that a server responds. */

import type { Loss, PeerRequest } from '../net/connections/peer-request.ts';
import { requestType } from '../net/core/iproto/protocol.ts';
import type { MsgpackWriter } from '../net/core/msgpack/encode.ts';

export interface PingOptions {
  readonly answered: () => void;
  readonly lost: (loss: Loss, why: string) => void;
}

export class Ping implements PeerRequest {
  readonly type = requestType.PING;
  readonly answered: () => void;
  readonly lost: (loss: Loss, why: string) => void;

  constructor({ answered, lost }: PingOptions) {
    this.answered = answered;
    this.lost = lost;
  }

  writeBody(out: MsgpackWriter): void {
    out.mapHeader(0);
  }
}
