/**
 * The HTTP/1.1 client of an instance, on `node:http`, which the process has loaded for its server anyway. Loading undici
 * and compiling its parser would cost each thread a tenth of a second and 10 MiB.
 */
import type { Agent, IncomingMessage } from 'node:http';
import { connect, isIP, type LookupFunction, type Socket } from 'node:net';
import type { Readable } from 'node:stream';
import type { ConnectionOptions } from 'node:tls';
import { timerMs } from '../timer-delay.ts';
import { nodeHttp } from './node-http.ts';

/** The `code` of the error for a connection that was not established in time. Nothing has been sent then. */
export const CONNECT_TIMEOUT = 'ERR_CONNECT_TIMEOUT';

/** An idle connection is closed after this time, or sooner if the server says that it would close it. */
const IDLE_MS = 30_000;
const TCP_KEEPALIVE_MS = 60_000;

export interface HttpConnectionsOptions {
  /** The limit for the DNS lookup, the TCP connection and the TLS handshake together. */
  readonly connectTimeoutMs: number;
  readonly lookup?: LookupFunction;
  /** Returns the TLS options of an `https:` URL. It is called for each connection, to pick up renewed certificates. */
  readonly tls?: () => ConnectionOptions | undefined;
}

export interface HttpCall {
  readonly method: 'GET' | 'POST';
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
  /** Ends the request, or the reading of its response, with the signal's reason as the error. */
  readonly signal: AbortSignal;
}

export class HttpConnections {
  readonly #options: HttpConnectionsOptions;
  readonly #agents = new Map<string, Agent>();
  #isClosed = false;

  constructor(options: HttpConnectionsOptions) {
    this.#options = options;
  }

  /** Resolves when the headers have arrived. The caller must read the body. A request is never sent twice. */
  request(address: string, { body, signal, ...call }: HttpCall): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      if (this.#isClosed) throw new Error('The HTTP client is closed.');
      const url = new URL(address);
      const sent = nodeHttp.request(url, { ...call, agent: this.#agentFor(url.protocol) });
      let current: { destroy(error: Error): unknown } = sent;
      const abort = (): void => void current.destroy(signal.reason as Error);
      signal.addEventListener('abort', abort, { once: true });
      sent.once('close', () => signal.removeEventListener('abort', abort));
      sent.once('response', (response) => {
        current = response;
        resolve(response);
      });
      sent.on('error', reject).end(body);
    });
  }

  /** Closes the idle connections now, and each of the others after its response. */
  closeWhenIdle(): void {
    this.#isClosed = true;
    for (const agent of this.#agents.values()) {
      agent.maxFreeSockets = 0;
      for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
    }
  }

  /** Closes all connections, which fails the requests that are under way. */
  close(): void {
    this.#isClosed = true;
    for (const agent of this.#agents.values()) agent.destroy();
  }

  #agentFor(protocol: string): Agent {
    const known = this.#agents.get(protocol);
    if (known !== undefined) return known;
    const isSecure = protocol === 'https:';
    const agent = Object.assign(
      new nodeHttp.Agent({ keepAlive: true, keepAliveMsecs: TCP_KEEPALIVE_MS, timeout: IDLE_MS }),
      {
        protocol,
        defaultPort: isSecure ? 443 : 80,
        createConnection: ({ host, port }: { readonly host: string; readonly port: number }) =>
          this.#connect(host, port, isSecure),
      },
    );
    this.#agents.set(protocol, agent);
    return agent;
  }

  #connect(host: string, port: number, isSecure: boolean): Socket {
    const { connectTimeoutMs, lookup, tls } = this.#options;
    const target = { host, port, ...(lookup && { lookup }) };
    const socket = isSecure
      ? process.getBuiltinModule('node:tls').connect({
          ...(isIP(host) === 0 && { servername: host }),
          ...tls?.(),
          ...target,
          ALPNProtocols: ['http/1.1'],
        })
      : connect(target);
    let isConnected = false;
    const giveUp = (): void => {
      if (isConnected) return;
      const message = `No connection to ${host}:${port} was established in ${connectTimeoutMs} ms.`;
      socket.destroy(Object.assign(new Error(message), { code: CONNECT_TIMEOUT }));
    };
    // After a blocked event loop, timers run before I/O. The immediate lets a waiting `connect` event come first.
    const timer = setTimeout(() => setImmediate(giveUp), timerMs(connectTimeoutMs));
    socket.once('close', () => clearTimeout(timer));
    socket.once(isSecure ? 'secureConnect' : 'connect', () => {
      isConnected = true;
      clearTimeout(timer);
    });
    return socket.setNoDelay();
  }
}

/** Reads a whole response. It rejects if the connection ends before the body does. */
export async function bodyOf(response: Readable): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of response as AsyncIterable<Buffer>) chunks.push(chunk);
  return Buffer.concat(chunks);
}
