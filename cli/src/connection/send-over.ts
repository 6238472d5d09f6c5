/**
 * Sends the CLI's HTTP requests, over TCP, TLS, a Unix socket or any stream. It uses `node:http`, because loading `fetch`
 * and compiling its parser would take longer than all the rest of a short command.
 */
import { once } from 'node:events';
import type {
  Agent,
  AgentOptions,
  ClientRequest,
  IncomingMessage,
  RequestOptions,
} from 'node:http';
import { connect } from 'node:net';
import path from 'node:path';
import type { Duplex } from 'node:stream';
import { timerMs } from '@tonearm/runtime/internal';
import { nodeHttp } from '@tonearm/runtime/internal/foundation';
import { shortPathTo } from '@tonearm/runtime/internal/host';
import { Reply } from './reply.ts';

export interface HttpRequest {
  readonly method?: string;
  /** The names are in lower case. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
  readonly signal?: AbortSignal;
}

export type Send = (route: string, request: HttpRequest) => Promise<Reply>;

export interface RequiredTls {
  /** The CA certificate to trust, in PEM format. Without it, the CAs that the process already trusts are used. */
  readonly ca?: string;
  /** The host name to verify. Every certificate of the cluster contains this name, whichever CA issued it. */
  readonly servername: string;
}

const CONNECT_TIMEOUT_MS = 10_000;
/** The URL of requests whose connection has no host name. */
const LOCAL = 'http://localhost';

/** Returns a function that sends requests to the routes under `url`, and keeps its connections open for the next ones. */
export function sendTo(url: string): Send {
  const agent = agentFor(url, {});
  return (route, request) => exchange(`${url}${route}`, { agent }, request);
}

export function sendOverSocket(file: string): Send {
  return async (route, request) => {
    using short = shortPathTo(path.dirname(file), path.basename(file));
    const socket = connect(path.join(short.folder, path.basename(file)));
    await once(socket, 'connect');
    return await exchange(`${LOCAL}${route}`, { createConnection: () => socket }, request);
  };
}

/**
 * Returns a function that sends requests over TLS to a local port that is forwarded to an instance. The instance's
 * certificate may not list the local address, so it is checked against `servername` instead.
 */
export function sendOverTls(address: string, trust: RequiredTls): Send {
  const url = `https://${address}`;
  // The cluster's own CA is trusted even if it is an intermediate one.
  const tls = { ...trust, allowPartialTrustChain: trust.ca !== undefined };
  const agent = agentFor(url, { ...tls, proxyEnv: undefined });
  return (route, { headers, ...request }) =>
    exchange(
      `${url}${route}`,
      { agent },
      { ...request, headers: { ...headers, host: 'localhost' } },
    );
}

/**
 * Returns a `send` function that reuses one connection for all requests, which suits connections that are slow to open.
 * If the connection breaks, the next request opens a new one.
 */
export function keepConnection(open: () => Duplex): Disposable & { readonly send: Send } {
  const agent = new nodeHttp.Agent({ keepAlive: true, maxSockets: 1 });
  // The agent's default hooks call methods that only sockets have, and this connection is a plain stream.
  Object.assign(agent, {
    createConnection: open,
    keepSocketAlive: () => true,
    reuseSocket: () => undefined,
  });
  return {
    send: (route, request) => exchange(`${LOCAL}${route}`, { agent }, request),
    [Symbol.dispose]: () => agent.destroy(),
  };
}

/** The options of Node's own agent keep connections open, and name the proxy if `NODE_USE_ENV_PROXY` is set. */
function agentFor(url: string, options: AgentOptions): Agent {
  const { Agent, globalAgent } = /^https:/i.test(url)
    ? process.getBuiltinModule('node:https')
    : nodeHttp;
  return new Agent({ ...(Reflect.get(globalAgent, 'options') as AgentOptions), ...options });
}

/** Resolves when the headers have arrived. The caller must read the body. */
async function exchange(
  url: string,
  via: RequestOptions,
  { body, ...request }: HttpRequest,
): Promise<Reply> {
  const sent = nodeHttp.request(url, { ...via, ...request });
  limitConnecting(sent);
  if (body !== undefined) sent.setHeader('content-length', Buffer.byteLength(body));
  sent.end(body);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  // The response has arrived, so a later connection error reaches the caller when it reads the body. This listener only
  // keeps such an error from crashing the process.
  sent.on('error', () => undefined);
  return new Reply(response.statusCode ?? 500, response.headers, response);
}

function limitConnecting(sent: ClientRequest): void {
  const timer = setTimeout(() => {
    if (sent.socket?.connecting === true)
      sent.destroy(new Error(`no connection within ${CONNECT_TIMEOUT_MS / 1000} seconds`));
  }, timerMs(CONNECT_TIMEOUT_MS)).unref();
  sent.once('close', () => clearTimeout(timer));
}
