/** Sends the client's HTTP requests, and reads their failures. */
import type { FailedAttempt } from '../contract/browser-protocol.ts';
import type { ConnectOptions } from './browser-client.ts';

export class Transport {
  readonly #url: string;
  readonly #options: ConnectOptions;

  constructor(url: string, options: ConnectOptions) {
    this.#url = url.replace(/\/$/, '');
    this.#options = options;
  }

  /** Rejects when `signal` aborts, even if the application's function never returns. */
  token(signal: AbortSignal): Promise<string | undefined> {
    const { token } = this.#options;
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      signal.addEventListener('abort', () => reject(signal.reason as Error));
      Promise.resolve(typeof token === 'function' ? token() : token).then(resolve, reject);
    });
  }

  post(
    path: string,
    body: object,
    token: string | undefined,
    signal: AbortSignal,
  ): Promise<Response> {
    const { credentials = 'same-origin', fetch: send = fetch } = this.#options;
    const headers: Record<string, string> = { 'content-type': 'application/json' };
    if (token !== undefined) headers['authorization'] = `Bearer ${token}`;
    const request = { method: 'POST', headers, body: JSON.stringify(body), credentials, signal };
    return send(this.#url + path, request);
  }
}

/** Copies an input as JSON, so that every attempt sends the same, even if the application changes its object. */
export function snapshot(input: unknown): unknown {
  const json = JSON.stringify(input ?? null, (_key, value: unknown) =>
    typeof value === 'bigint' ? String(value) : value,
  );
  return JSON.parse(json);
}

/** Reads a response that is not a success. It may come from a proxy or a Fastify plugin, which give no verdict. */
export async function failureOf(response: Response): Promise<FailedAttempt> {
  const { status } = response;
  const body = Object(await response.json().catch(() => undefined)) as Partial<FailedAttempt>;
  const isRefusal = status >= 400 && status < 500 && status !== 408;
  const {
    code = 'NETWORK_ERROR',
    message = `The server sent an unexpected response with status ${status}.`,
    verdict = code === 'NOT_READY' ? 'again' : isRefusal ? 'refused' : 'unknown',
  } = body;
  return { ...body, code, message, status, verdict };
}

/** The delay doubles with each failure. It is partly random, so that the browsers of a lost router spread out. */
export function backoffMs(failures: number, limitMs: number): number {
  return Math.min(100 * 2 ** failures, limitMs) * (1 - Math.random() / 2);
}
