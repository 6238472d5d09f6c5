/**
 * Calls other instances over the binary protocol. An instance can be called in this way only after it has joined a
 * replica set, because it does not accept binary protocol connections before then.
 */

import type { Capabilities } from '../../contract/shared-capabilities.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { CompactForm } from '../core/compact-form.ts';
import {
  decodeLent,
  encodeInternal,
  type InternalAnswer,
  isInternalAnswer,
  openAnswer,
} from '../core/internal-codec.ts';
import type { PeerReply } from '../core/iproto/peer-frames.ts';
import { INTERNAL_FUNCTION, key, requestType } from '../core/iproto/protocol.ts';
import { keepEncodings } from '../core/keep-encodings.ts';
import type { MsgpackWriter } from '../core/msgpack/encode.ts';
import { type PeerCallOptions, PeerError, type Peers } from '../peers.ts';
import type { PeerConnectionPool } from './peer-connection-pool.ts';
import type { Loss, Patience, PeerRequest } from './peer-request.ts';

/**
 * A call larger than this is rejected without being sent. Otherwise the server would close the connection, and all the
 * other calls on that connection would fail too.
 */
export const CALL_BYTES_MAX = 64 * 1024 * 1024;
/** The offset of the result in a reply's body, after the map header, the data key and a 32-bit array header. */
const ANSWER_AT = 7;

export class BinaryPeers implements Peers {
  readonly #connections: PeerConnectionPool;
  readonly #capabilities: Capabilities | undefined;
  readonly #compact: CompactForm | undefined;

  /**
   * Decoding MessagePack loses some distinctions, such as the double 2.0 versus the integer 2. Such values are sent in
   * their original encoding, and calls in the `compact` form, only while all instances can read those.
   */
  constructor(connections: PeerConnectionPool, capabilities?: Capabilities, compact?: CompactForm) {
    this.#compact = compact;
    this.#capabilities = capabilities;
    this.#connections = connections;
  }

  /** Calls a method of the instance whose binary protocol address (its `uri` in the topology) is `address`. */
  call(
    address: string,
    method: string,
    body: unknown,
    { timeoutMs, patienceMs = timeoutMs, busyAgoMs, signal, isUrgent }: PeerCallOptions,
  ): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const call = new Call(address, this.#encode(method, body), resolve, reject);
      const connection = this.#connections.to(address);
      if (signal?.aborted === true) call.lost('not-sent', 'it was cancelled');
      else if (connection.isFull) call.lost('not-sent', 'the peer is not reading its connection');
      else {
        // A patient call is first looked at after half of its timeout, which leaves time to ask whether the peer is busy.
        const halfMs = timeoutMs / 2;
        if (busyAgoMs !== undefined && patienceMs > timeoutMs)
          call.patience = {
            leastMs: halfMs,
            mostMs: patienceMs - halfMs,
            quietMs: timeoutMs,
            busyAgoMs,
          };
        connection.send(call, call.patience === undefined ? timeoutMs : halfMs);
        if (signal !== undefined)
          call.endWith(signal, () => connection.giveUp(call, 'it was cancelled'));
        if (isUrgent === true) connection.wake();
      }
    });
  }

  #encode(method: string, body: unknown): Message {
    const form = this.#capabilities?.has('compact-calls') === true ? this.#compact : undefined;
    const short = form?.method === method ? form.encodeBody(body) : undefined;
    if (short !== undefined) return { method, form, bytes: short };
    const isExact = this.#capabilities?.has('exact-values') === true;
    const bytes = encodeInternal(isExact ? keepEncodings(body) : body);
    return { method, form: undefined, bytes };
  }
}

interface Message {
  readonly method: string;
  readonly form: CompactForm | undefined;
  readonly bytes: Uint8Array;
}

class Call implements PeerRequest {
  readonly type = requestType.CALL;
  patience: Patience | undefined;
  readonly #address: string;
  readonly #message: Message;
  readonly #resolve: (value: unknown) => void;
  readonly #reject: (error: unknown) => void;
  #ended: (() => void) | undefined;

  /** Throws if the message is too large. */
  constructor(
    address: string,
    message: Message,
    resolve: (value: unknown) => void,
    reject: (error: unknown) => void,
  ) {
    this.#address = address;
    this.#message = message;
    this.#resolve = resolve;
    this.#reject = reject;
    const { length } = message.bytes;
    if (length <= CALL_BYTES_MAX) return;
    throw new ClusterError('REQUEST_INVALID', {
      message: `${this.#what} was not sent: it has ${length} bytes, and the limit is ${CALL_BYTES_MAX}.`,
    });
  }

  get #what(): string {
    return `${this.#message.method} at ${this.#address}`;
  }

  /** Calls `giveUp` if the signal aborts before the reply arrives. */
  endWith(signal: AbortSignal, giveUp: () => void): void {
    signal.addEventListener('abort', giveUp, { once: true });
    this.#ended = () => signal.removeEventListener('abort', giveUp);
  }

  writeBody(out: MsgpackWriter): void {
    const { method, form, bytes } = this.#message;
    out.mapHeader(2);
    out.uint(key.FUNCTION_NAME);
    out.text(INTERNAL_FUNCTION);
    out.uint(key.TUPLE);
    out.arrayHeader(2);
    out.text(form?.name ?? method);
    out.raw(bytes, 0, bytes.length);
  }

  answered({ code, bytes, bodyAt, end }: PeerReply): void {
    this.#ended?.();
    const { form } = this.#message;
    const answer = code === 0 ? decodeAnswer(bytes, bodyAt + ANSWER_AT, end, form) : undefined;
    if (answer === undefined) {
      this.lost('unknown', `the response is not a reply to a peer call (code ${code})`);
      return;
    }
    try {
      this.#resolve(openAnswer(answer));
    } catch (refusal) {
      this.#reject(refusal);
    }
  }

  lost(loss: Loss, why: string): void {
    this.#ended?.();
    this.#reject(
      loss === 'refused'
        ? new ClusterError('UNAUTHORIZED', {
            message: `${this.#what} was refused: the peer has another cluster cookie`,
          })
        : new PeerError(loss, `${this.#what}: ${describe(loss, why)}`),
    );
  }
}

function describe(loss: Loss, why: string): string {
  return loss === 'not-sent' ? `the peer cannot be reached (${why})` : why;
}

function decodeAnswer(
  bytes: Uint8Array,
  start: number,
  end: number,
  form: CompactForm | undefined,
): InternalAnswer | undefined {
  try {
    const value = form?.decodeResult(bytes, start);
    if (value !== undefined) return { ok: true, value };
    const decoded = decodeLent(bytes, start, end);
    return isInternalAnswer(decoded) ? decoded : undefined;
  } catch {
    return undefined;
  }
}
