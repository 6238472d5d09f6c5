/** HTTP clients on `node:http`. undici, and so Node's `fetch`, shares its timers and connections among all processes and runs. */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import {
  bodyOf,
  type HttpCall,
  HttpConnections,
} from '../../../../runtime/src/foundation/node/http-connections.ts';
import { runningProcess } from '../process.ts';

export interface HttpRequest {
  readonly method?: string | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: string | Uint8Array | null | undefined;
  readonly signal?: AbortSignal | null | undefined;
  readonly timeoutMs?: number;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** This is undici's default. */
const CONNECT_TIMEOUT_MS = 10_000;
const WITHOUT_BODY: ReadonlySet<number> = new Set([204, 205, 304]);

const pools = new WeakMap<object, HttpConnections>();

function send(
  url: string,
  { method = 'GET', headers, body, signal, timeoutMs }: HttpRequest,
): Promise<IncomingMessage> {
  const sender = runningProcess() ?? globalThis;
  const pool = pools.get(sender) ?? new HttpConnections({ connectTimeoutMs: CONNECT_TIMEOUT_MS });
  pools.set(sender, pool);
  const deadline = timeoutMs === undefined ? undefined : AbortSignal.timeout(timeoutMs);
  return pool.request(url, {
    method: method as HttpCall['method'],
    headers: body
      ? { 'content-length': String(Buffer.byteLength(body)), ...headers }
      : { ...headers },
    body: body ?? '',
    signal:
      signal && deadline
        ? AbortSignal.any([signal, deadline])
        : (signal ?? deadline ?? new AbortController().signal),
  });
}

/** Sends a request from the running process. It costs much less than `fetch`. */
export async function httpRequest(url: string, request: HttpRequest = {}): Promise<HttpResponse> {
  const response = await send(url, request);
  const { statusCode: status = 0, headers } = response;
  return { status, headers, text: (await bodyOf(response)).toString() };
}

/** Replaces the global `fetch`. It follows no redirects. */
export async function simulatedFetch(url: string | URL, init: RequestInit = {}): Promise<Response> {
  const { method, signal, body = null } = init;
  const encoded = new Response(typeof body === 'string' ? null : body, {
    headers: init.headers ?? {},
  });
  const response = await send(String(url), {
    method,
    signal,
    headers: { accept: '*/*', ...Object.fromEntries(encoded.headers) },
    body:
      body === null || typeof body === 'string' ? body : Buffer.from(await encoded.arrayBuffer()),
  }).catch((cause: unknown) => {
    signal?.throwIfAborted();
    throw new TypeError('fetch failed', { cause });
  });
  const { statusCode: status = 0, statusMessage: statusText = '' } = response;
  const headers = Object.entries(response.headersDistinct).flatMap(([name, values = []]) =>
    values.map((value): [string, string] => [name, value]),
  );
  if (WITHOUT_BODY.has(status)) response.resume();
  const stream = WITHOUT_BODY.has(status) ? null : (Readable.toWeb(response) as ReadableStream);
  return new Response(stream, { status, statusText, headers });
}
