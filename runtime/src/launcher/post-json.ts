/** Posts JSON using only Node's built-in modules, which keeps the launcher small. */

import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { nodeHttp } from '../foundation/node/node-http.ts';
import { timerMs } from '../foundation/timer-delay.ts';
import { readProviderTls } from '../state-provider/adapters/provider-tls.ts';

export interface PostOptions {
  readonly headers?: Readonly<Record<string, string>>;
  readonly tlsDir?: string | undefined;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
}

/** Rejects unless a response with status 200 arrives in time. */
export async function postJson(
  address: URL,
  body: unknown,
  { headers, tlsDir, timeoutMs, signal }: PostOptions,
): Promise<unknown> {
  const late = AbortSignal.timeout(timerMs(timeoutMs));
  const limit = signal === undefined ? late : AbortSignal.any([late, signal]);
  try {
    const answer = await post(address, JSON.stringify(body), { headers, tlsDir }, limit);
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
  given: { readonly headers: PostOptions['headers']; readonly tlsDir: string | undefined },
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const isSecure = address.protocol === 'https:';
  const { request } = isSecure ? process.getBuiltinModule('node:https') : nodeHttp;
  const headers = { ...given.headers, 'content-type': 'application/json' };
  const options = {
    method: 'POST',
    headers,
    signal,
    ...readProviderTls(given.tlsDir, address.href),
  };
  return new Promise((resolve, reject) => {
    request(address, options, resolve).on('error', reject).end(content);
  });
}
