import { Buffer } from 'node:buffer';
import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import { ClusterError } from '../foundation/errors.ts';
import { type Keyring, keyringOf } from '../foundation/keyring.ts';
import type { AuthCrypto } from './auth-crypto.ts';

interface Cost {
  readonly N: number;
  readonly r: number;
  readonly p: number;
}

/** The part of the platform that cryptography needs. */
export interface CryptoPlatform {
  /** Returns bytes that nobody can predict. */
  randomBytes(size: number): Uint8Array;
  readonly threads: {
    scrypt(password: string, salt: string, bytes: number, cost: Cost): Promise<Uint8Array>;
  };
}

/**
 * The cost parameters of scrypt, from OWASP's list of equally strong settings. This one needs only 16 MiB per hash,
 * which a small pod can spare.
 */
const COST: Cost = { N: 16_384, r: 8, p: 5 };
const HASH = /^scrypt\$(\d{1,7})\$(\d{1,2})\$(\d{1,2})\$([\w-]+)\$([\w-]+)$/;
const WAITING_MAX = 32;
const VERIFIED_MAX = 1000;

export class ScryptAuthCrypto implements AuthCrypto {
  readonly #platform: CryptoPlatform;
  readonly #keyring: Keyring;
  /**
   * A cache of successful password checks. Basic auth sends the password with every request, and only the first request
   * should pay for scrypt.
   */
  readonly #verified = new Set<string>();
  readonly #verifiedKey: Uint8Array;
  #sessionKey: { readonly cookie: string; readonly key: Promise<string> } | undefined;
  #queue: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  constructor(clusterCookie: string | Keyring, platform: CryptoPlatform) {
    this.#platform = platform;
    this.#verifiedKey = platform.randomBytes(32);
    this.#keyring = keyringOf(clusterCookie);
  }

  async hashPassword(password: string): Promise<string> {
    const salt = this.random(16);
    const key = await this.#deriveInTurn(password, salt, COST);
    return ['scrypt', COST.N, COST.r, COST.p, salt, key].join('$');
  }

  async verifyPassword(password: string, hash: string | undefined): Promise<boolean> {
    const [, N, r, p, salt, key] = HASH.exec(hash ?? '') ?? [];
    if (salt === undefined || key === undefined) {
      await this.#deriveInTurn(password, 'no such user', COST);
      return false;
    }
    const seen = hmac(this.#verifiedKey, JSON.stringify([hash, password]));
    if (this.#verified.has(seen)) return true;
    const cost = { N: Number(N), r: Number(r), p: Number(p) };
    if (!this.isSame(await this.#deriveInTurn(password, salt, cost), key)) return false;
    if (this.#verified.size >= VERIFIED_MAX) this.#verified.clear();
    this.#verified.add(seen);
    return true;
  }

  /**
   * Signs a session with a key that scrypt derives from the cluster cookie (the cluster's shared secret). If the key
   * came from a fast hash, any logged-in user could cheaply test guesses of that secret against their own session's
   * signature.
   */
  async sign(text: string): Promise<string> {
    const cookie = this.#keyring.current;
    if (this.#sessionKey?.cookie !== cookie) {
      this.#sessionKey = { cookie, key: this.#derive(cookie, 'tonearm session key', COST) };
    }
    return hmac(await this.#sessionKey.key, text);
  }

  digest(text: string): string {
    return sha256(text).toString('base64url');
  }

  random(byteCount: number): string {
    return Buffer.from(this.#platform.randomBytes(byteCount)).toString('base64url');
  }

  isSame(a: string, b: string): boolean {
    return timingSafeEqual(sha256(a), sha256(b));
  }

  /**
   * Derives one key at a time. scrypt runs in the thread pool that also writes the WAL, so many logins at once could
   * otherwise occupy every thread and stall writes.
   */
  async #deriveInTurn(password: string, salt: string, cost: Cost): Promise<string> {
    if (this.#waiting >= WAITING_MAX) {
      const message = 'This instance is busy checking other passwords. Try again.';
      throw new ClusterError('NOT_READY', { message });
    }
    this.#waiting++;
    const key = this.#queue
      .then(() => this.#derive(password, salt, cost))
      .finally(() => this.#waiting--);
    this.#queue = key.catch(() => undefined);
    return key;
  }

  /** Runs scrypt. The password is normalized first, because keyboards differ in how they compose accented letters. */
  async #derive(password: string, salt: string, cost: Cost): Promise<string> {
    const key = await this.#platform.threads.scrypt(password.normalize('NFC'), salt, 32, cost);
    return Buffer.from(key).toString('base64url');
  }
}

function hmac(key: string | Uint8Array, text: string): string {
  return createHmac('sha256', key).update(text).digest('base64url');
}

function sha256(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
