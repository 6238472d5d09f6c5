/** Posts JSON using only Node's built-in modules, which keeps the launcher small. */

import type { IncomingMessage } from 'node:http';
import type { LookupFunction } from 'node:net';
import { text } from 'node:stream/consumers';
import { nodeHttp } from '../foundation/node/node-http.ts';
import { timerMs } from '../foundation/timer-delay.ts';
import { readProviderTls } from '../state-provider/adapters/provider-tls.ts';

export interface PostOptions {
  readonly headers?: Readonly<Record<string, string>>;
  readonly tlsDir?: string | undefined;
  /** Replaces the DNS lookup. TLS still verifies the name in the URL. */
  readonly ip?: string | undefined;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
}

/** Rejects unless a response with status 200 arrives in time. */
export async function postJson(
  address: URL,
  body: unknown,
  { headers, tlsDir, ip, timeoutMs, signal }: PostOptions,
): Promise<unknown> {
  const late = AbortSignal.timeout(timerMs(timeoutMs));
  const limit = signal === undefined ? late : AbortSignal.any([late, signal]);
  try {
    const answer = await post(address, JSON.stringify(body), { headers, tlsDir, ip }, limit);
    const content = await text(answer);
    if (answer.statusCode === 200) return JSON.parse(content) as unknown;
    throw new Error(`${address.origin} answered ${answer.statusCode}: ${content.slice(0, 500)}`);
  } catch (cause) {
    if (!late.aborted) throw cause;
    throw new Error(`${address.origin} did not answer within ${timeoutMs} ms`, { cause });
  }
}

function post(
  address: URL,
  content: string,
  given: { readonly headers: PostOptions['headers'] } & Pick<PostOptions, 'tlsDir' | 'ip'>,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const isSecure = address.protocol === 'https:';
  const { request } = isSecure ? process.getBuiltinModule('node:https') : nodeHttp;
  const headers = { ...given.headers, 'content-type': 'application/json' };
  const options = {
    method: 'POST',
    headers,
    signal,
    ...(given.ip !== undefined && { lookup: lookupOf(given.ip) }),
    ...readProviderTls(given.tlsDir, address.href),
  };
  return new Promise((resolve, reject) => {
    request(address, options, resolve).on('error', reject).end(content);
  });
}

function lookupOf(address: string): LookupFunction {
  const family = address.includes(':') ? 6 : 4;
  return (_host, { all }, done) =>
    process.nextTick(() => done(null, all === true ? [{ address, family }] : address, family));
}
