/** Calls other instances over HTTP: `POST /internal/<method>`, with MessagePack in both directions. */
import type { ConnectionOptions } from 'node:tls';
import { ClusterError } from '../../foundation/errors.ts';
import { Agent, request } from '../../foundation/node/http-client.ts';
import {
  decodeInternal,
  encodeInternal,
  INTERNAL_CONTENT_TYPE,
  type InternalAnswer,
  isInternalAnswer,
  openAnswer,
} from '../core/internal-codec.ts';
import { type PeerCallOptions, PeerError, type Peers } from '../peers.ts';
import { NameCache } from './name-cache.ts';
import type { PodAddresses } from './pod-addresses.ts';

/** These errors occur before the request is written, so the peer cannot have executed anything. */
const NOT_SENT_CODES: ReadonlySet<string> = new Set([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'UND_ERR_CONNECT_TIMEOUT',
]);

export interface HttpPeersOptions {
  readonly authorization: string | (() => string);
  readonly connectTimeoutMs?: number;
  readonly pods?: PodAddresses;
  /**
   * Returns the TLS options for a request, or undefined for plaintext. When it returns a different object than before,
   * the connection pool is replaced.
   */
  readonly tls?: () => ConnectionOptions | undefined;
}

interface Call<Body> {
  readonly address: string;
  readonly method: string;
  readonly body: Body;
  readonly authorization: string;
}

export class HttpPeers implements Peers {
  readonly #options: HttpPeersOptions;
  #agent: Agent;
  #tls: ConnectionOptions | undefined;
  readonly #authorization: () => string;
  readonly #names: NameCache;

  constructor(options: HttpPeersOptions) {
    const { authorization } = options;
    this.#authorization = typeof authorization === 'string' ? () => authorization : authorization;
    this.#options = options;
    this.#names = new NameCache({ pods: options.pods });
    this.#agent = this.#openAgent();
  }

  call(address: string, method: string, body: unknown, options: PeerCallOptions): Promise<unknown> {
    return this.#call({ address, method, body, authorization: this.#authorization() }, options);
  }

  /** Returns a client that shares these connections but sends a different `Authorization` header. */
  as(authorization: string): Peers {
    return {
      call: (address, method, body, options) =>
        this.#call({ address, method, body, authorization }, options),
    };
  }

  async #call(call: Call<unknown>, options: PeerCallOptions): Promise<unknown> {
    const deadline = AbortSignal.timeout(Math.max(1, Math.ceil(options.timeoutMs)));
    const signal =
      options.signal === undefined ? deadline : AbortSignal.any([deadline, options.signal]);
    const answer = await this.#send({ ...call, body: encodeInternal(call.body) }, signal);
    return open(answer, `${call.method} at ${call.address}`);
  }

  async close(): Promise<void> {
    await this.#agent.destroy();
  }

  #openAgent(): Agent {
    this.#tls = this.#options.tls?.();
    const timeout = this.#options.connectTimeoutMs ?? 1000;
    return new Agent({
      connect: { ...(this.#tls as object | undefined), timeout, lookup: this.#names.lookup },
      keepAliveTimeout: 30_000,
      // Idle connections are closed after 30 s even if the peer offers to keep them longer. They are unlikely to be
      // reused, because most calls switch to the binary protocol once those connections to the peer are open.
      keepAliveMaxTimeout: 30_000,
      // These timeouts are disabled because every call has its own deadline.
      headersTimeout: 0,
      bodyTimeout: 0,
    });
  }

  #origin(address: string): string {
    if (this.#options.tls?.() !== this.#tls) {
      // Calls in flight finish on their existing connections.
      this.#agent.close().catch(() => undefined);
      this.#agent = this.#openAgent();
    }
    return `${this.#tls === undefined ? 'http' : 'https'}://${address}`;
  }

  async #send(
    call: Call<Uint8Array>,
    signal: AbortSignal,
  ): Promise<{ readonly status: number; readonly bytes: Uint8Array }> {
    try {
      const response = await request(`${this.#origin(call.address)}/internal/${call.method}`, {
        method: 'POST',
        dispatcher: this.#agent,
        headers: { authorization: call.authorization, 'content-type': INTERNAL_CONTENT_TYPE },
        body: call.body,
        signal,
      });
      return { status: response.statusCode, bytes: await response.body.bytes() };
    } catch (error) {
      this.#names.forget(call.address.slice(0, call.address.lastIndexOf(':')));
      throw asPeerError(error, `${call.method} at ${call.address}`);
    }
  }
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
