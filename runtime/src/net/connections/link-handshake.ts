/** The first requests of a link: they prove who asks, and tell the server what he understands. */
import { chapSha1 } from '../core/iproto/greeting.ts';
import { closeRequest, type LinkReply, openRequest } from '../core/iproto/link-frames.ts';
import { key, protocolVersion, requestType } from '../core/iproto/protocol.ts';
import { MsgpackWriter } from '../core/msgpack/encode.ts';
import type { LinkRequest } from './link-request.ts';

interface Proof {
  readonly user: string;
  readonly password: string;
}

/** Who asks. */
export interface LinkLogin {
  /** Undefined: a guest, who proves nothing. */
  readonly proof: Proof | undefined;
  /** What the one who asks can do beyond the protocol as it was in the beginning. */
  readonly features: readonly number[];
  /** The link retires when the peer is about to stop, so that nothing is asked too late. Default: it stays. */
  readonly watchesShutdown?: boolean;
}

type Shaken = (isAccepted: boolean) => void;

/** `proved` is told first, unless it is a guest. */
export function shakeHands(
  { proof, features }: LinkLogin,
  salt: Uint8Array,
  told: { readonly proved: Shaken; readonly introduced: Shaken },
): readonly LinkRequest[] {
  const introduces = new Introduction(features, told.introduced);
  return proof === undefined
    ? [introduces]
    : [new Authentication(proof, salt, told.proved), introduces];
}

/** Asks for the next news of a shutdown. It is no request: nothing answers it but the news, which has no number. */
export function watchShutdown(): Uint8Array {
  const out = new MsgpackWriter();
  const at = openRequest(out, { type: requestType.WATCH }, { place: 0, turn: 0 });
  out.mapHeader(1);
  out.uint(key.EVENT_KEY);
  out.text('box.shutdown');
  closeRequest(out, at);
  return out.take();
}

const KEY_AND_VALUE = 0x82;

/** Does the event say that it begins? The first one only says what is so far. */
export function tellsOfShutdown({ bytes, bodyAt }: LinkReply): boolean {
  return bytes[bodyAt] === KEY_AND_VALUE;
}

class Authentication implements LinkRequest {
  readonly type = requestType.AUTH;
  readonly #user: string;
  readonly #scramble: Uint8Array;
  readonly #shaken: Shaken;

  constructor(proof: Proof, salt: Uint8Array, shaken: Shaken) {
    this.#user = proof.user;
    this.#scramble = chapSha1(proof.password, salt);
    this.#shaken = shaken;
  }

  writeBody(out: MsgpackWriter): void {
    out.mapHeader(2);
    out.uint(key.USER_NAME);
    out.text(this.#user);
    out.uint(key.TUPLE);
    out.arrayHeader(2);
    out.text('chap-sha1');
    out.binary(this.#scramble);
  }

  answered({ code }: LinkReply): void {
    this.#shaken(code === 0);
  }

  lost(): void {
    // Whoever waits for the link is told by the link.
  }
}

class Introduction implements LinkRequest {
  readonly type = requestType.ID;
  readonly #features: readonly number[];
  readonly #shaken: Shaken;

  constructor(features: readonly number[], shaken: Shaken) {
    this.#features = features;
    this.#shaken = shaken;
  }

  writeBody(out: MsgpackWriter): void {
    out.mapHeader(2);
    out.uint(key.VERSION);
    out.uint(protocolVersion);
    out.uint(key.FEATURES);
    out.value(this.#features);
  }

  answered({ code }: LinkReply): void {
    this.#shaken(code === 0);
  }

  lost(): void {
    // As above.
  }
}
