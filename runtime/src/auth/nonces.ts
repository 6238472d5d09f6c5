import { Buffer } from 'node:buffer';
import type { Clock } from '../foundation/clock.ts';

const LIFETIME_MS = 30_000;

/**
 * Issues the random values with which the operator proves that a token is new, when the clocks cannot. A nonce is valid
 * only in this process, and for less time than a token.
 */
export class Nonces {
  readonly #clock: Clock;
  readonly #randomBytes: (count: number) => Uint8Array;
  /** The current nonce and its predecessor. */
  #issued: readonly { readonly nonce: string; readonly atMs: number }[] = [];

  constructor(clock: Clock, randomBytes: (count: number) => Uint8Array) {
    this.#clock = clock;
    this.#randomBytes = randomBytes;
  }

  issue(): string {
    const [current] = this.#issued;
    const atMs = this.#clock.monotonicMs();
    if (current !== undefined && atMs - current.atMs < LIFETIME_MS / 2) return current.nonce;
    const nonce = Buffer.from(this.#randomBytes(16)).toString('base64url');
    this.#issued = [{ nonce, atMs }, ...this.#issued.slice(0, 1)];
    return nonce;
  }

  isValid(given: unknown): boolean {
    const nowMs = this.#clock.monotonicMs();
    return this.#issued.some(({ nonce, atMs }) => nonce === given && nowMs - atMs < LIFETIME_MS);
  }
}
