/** A ping request, which checks that a server responds. */

import { requestType } from '../core/iproto/protocol.ts';
import type { MsgpackWriter } from '../core/msgpack/encode.ts';
import type { Loss, PeerRequest } from './peer-request.ts';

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
