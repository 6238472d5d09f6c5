/** Calls other instances over HTTP: `POST /internal/<method>`, with MessagePack in both directions. */
import type { ConnectionOptions } from 'node:tls';
import { ClusterError } from '../../foundation/errors.ts';
import {
  bodyOf,
  CONNECT_TIMEOUT,
  HttpConnections,
} from '../../foundation/node/http-connections.ts';
import { timerMs } from '../../foundation/timer-delay.ts';
import {
  decodeInternal,
  encodeInternal,
  INTERNAL_CONTENT_TYPE,
  type InternalAnswer,
  isInternalAnswer,
  openAnswer,
} from '../core/internal-codec.ts';
import type { HttpPeerClient, HttpPeersOptions } from '../http-peer-client.ts';
import { type PeerCallOptions, PeerError, type Peers } from '../peers.ts';
import { NameCache } from './name-cache.ts';

/** These errors occur before the request is written, so the peer cannot have executed anything. */
const NOT_SENT_CODES: ReadonlySet<string> = new Set([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  CONNECT_TIMEOUT,
]);

const CONNECT_TIMEOUT_MS = 1500;

interface Call<Body> {
  readonly address: string;
  readonly method: string;
  readonly body: Body;
  readonly authorization: string;
}

export class HttpPeers implements HttpPeerClient {
  readonly #options: HttpPeersOptions;
  #connections: HttpConnections;
  #tls: ConnectionOptions | undefined;
  readonly #authorization: () => string;
  readonly #names: NameCache;

  constructor(options: HttpPeersOptions) {
    const { authorization } = options;
    this.#authorization = typeof authorization === 'string' ? () => authorization : authorization;
    this.#options = options;
    this.#names = new NameCache({ pods: options.pods });
    this.#connections = this.#openConnections();
  }

  call(address: string, method: string, body: unknown, options: PeerCallOptions): Promise<unknown> {
    return this.#call({ address, method, body, authorization: this.#authorization() }, options);
  }

  as(authorization: string): Peers {
    return {
      call: (address, method, body, options) =>
        this.#call({ address, method, body, authorization }, options),
    };
  }

  async #call(call: Call<unknown>, options: PeerCallOptions): Promise<unknown> {
    const deadline = AbortSignal.timeout(timerMs(Math.max(1, options.timeoutMs)));
    const signal =
      options.signal === undefined ? deadline : AbortSignal.any([deadline, options.signal]);
    const answer = await this.#send({ ...call, body: encodeInternal(call.body) }, signal);
    return open(answer, `${call.method} at ${call.address}`);
  }

  async close(): Promise<void> {
    this.#connections.close();
  }

  #openConnections(): HttpConnections {
    const tls = this.#options.tls?.();
    this.#tls = tls;
    const { connectTimeoutMs = CONNECT_TIMEOUT_MS } = this.#options;
    return new HttpConnections({ connectTimeoutMs, lookup: this.#names.lookup, tls: () => tls });
  }

  #origin(address: string): string {
    if (this.#options.tls?.() !== this.#tls) {
      // Calls in flight finish on their existing connections.
      this.#connections.closeWhenIdle();
      this.#connections = this.#openConnections();
    }
    return `${this.#tls === undefined ? 'http' : 'https'}://${address}`;
  }

  async #send(
    call: Call<Uint8Array>,
    signal: AbortSignal,
  ): Promise<{ readonly status: number; readonly bytes: Uint8Array }> {
    try {
      const url = `${this.#origin(call.address)}/internal/${call.method}`;
      const response = await this.#connections.request(url, {
        method: 'POST',
        headers: { authorization: call.authorization, 'content-type': INTERNAL_CONTENT_TYPE },
        body: call.body,
        signal,
      });
      return { status: response.statusCode ?? 0, bytes: plainBytes(await bodyOf(response)) };
    } catch (error) {
      this.#names.forget(call.address.slice(0, call.address.lastIndexOf(':')));
      throw asPeerError(error, `${call.method} at ${call.address}`);
    }
  }
}

/** Binary values that are decoded from a `Buffer` would be `Buffer`s too, unlike those from a peer connection. */
function plainBytes({ buffer, byteOffset, length }: Buffer): Uint8Array {
  return new Uint8Array(buffer, byteOffset, length);
}

function asPeerError(error: unknown, what: string): PeerError {
  const code = codeOf(error);
  if (NOT_SENT_CODES.has(code)) {
    return new PeerError('not-sent', `${what}: the peer cannot be reached (${code})`, {
      cause: error,
    });
  }
  const aborted =
    error instanceof Error && (error.name === 'TimeoutError' || error.name === 'AbortError');
  return new PeerError(
    'unknown',
    `${what}: ${aborted ? 'no answer in time' : 'the connection broke'} (${code})`,
    {
      cause: error,
    },
  );
}

function codeOf(error: unknown): string {
  if (error instanceof Error && 'code' in error && typeof error.code === 'string')
    return error.code;
  return error instanceof Error ? error.name : 'unknown error';
}

function open(
  answer: { readonly status: number; readonly bytes: Uint8Array },
  what: string,
): unknown {
  if (answer.status === 401) {
    throw new ClusterError('UNAUTHORIZED', {
      message: `${what} was refused: the peer has another cluster cookie`,
    });
  }
  return openAnswer(decodeAnswer(answer.bytes, what));
}

function decodeAnswer(bytes: Uint8Array, what: string): InternalAnswer {
  try {
    const decoded = decodeInternal(bytes);
    if (isInternalAnswer(decoded)) return decoded;
  } catch {
    // A body that cannot be decoded also falls through to the error below.
  }
  throw new PeerError('unknown', `${what}: the response did not come from a Tonearm instance`);
}
