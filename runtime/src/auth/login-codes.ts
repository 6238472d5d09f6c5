/**
 * Single-use codes that log the built-in user `admin` in to the Web UI. A code is kept only in the memory of the
 * instance that issued it.
 */
import type { LoginCode } from '../contract/admin/web-ui.ts';
import type { Clock } from '../foundation/clock.ts';
import type { AuthCrypto } from './auth-crypto.ts';

const LIFETIME_MS = 60 * 60_000;
const CODES_MAX = 100;

export class LoginCodes {
  readonly #crypto: Pick<AuthCrypto, 'random' | 'digest'>;
  readonly #clock: Pick<Clock, 'wallMs'>;
  /** Each code's expiry time, keyed by its digest, oldest first. */
  readonly #open = new Map<string, number>();

  constructor(crypto: Pick<AuthCrypto, 'random' | 'digest'>, clock: Pick<Clock, 'wallMs'>) {
    this.#crypto = crypto;
    this.#clock = clock;
  }

  issue(): LoginCode {
    const code = this.#crypto.random(24);
    const expiresMs = this.#clock.wallMs() + LIFETIME_MS;
    this.#open.set(this.#crypto.digest(code), expiresMs);
    for (const oldest of [...this.#open.keys()].slice(0, -CODES_MAX)) this.#open.delete(oldest);
    return { code, expiresAt: new Date(expiresMs).toISOString() };
  }

  redeem(code: string): boolean {
    const digest = this.#crypto.digest(code);
    const expiresMs = this.#open.get(digest) ?? 0;
    this.#open.delete(digest);
    return this.#clock.wallMs() < expiresMs;
  }
}
