/**
 * Keyed hashes of sharding keys, by which the audit log and erasures refer to a key without storing it.
 *
 * The cluster's secret is random, and is kept in the config section `users_acl`. The admin API masks that section, a
 * config rollback skips it, and backups and standbys copy it. Unlike the cluster
 * cookie, the secret is never rotated, because stored hashes depend on it. A cluster has none until it may need one.
 */
import { createHmac } from 'node:crypto';
import type { Sections } from '../contract/cluster-config.ts';
import { canonicalKey, typedPartsOf } from '../net/core/values/key-text.ts';
import type { AuthCrypto } from './auth-crypto.ts';
import type { AuthStore } from './auth-store.ts';
import { type Acl, aclToEdit } from './core/auth-sections.ts';
import type { Identity } from './core/identity.ts';

/** Each purpose has its own hashes, so that a reader of the audit log cannot match its entries with erasures. */
export type DigestPurpose = 'audit' | 'erasure';

interface Options {
  readonly store: Pick<AuthStore, 'acl' | 'editAcl'>;
  readonly crypto: Pick<AuthCrypto, 'random'>;
}

const SECRET_BYTES = 32;
/** This many characters of Base64 hold 132 bits. */
const DIGEST_LENGTH = 22;
const AUTHOR: Identity = { name: 'tonearm', role: 'admin', via: 'role' };

export class KeyDigests {
  readonly #options: Options;
  #creation: Promise<void> | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  get hasSecret(): boolean {
    return this.#options.store.acl.key_secret !== undefined;
  }

  /** Returns the hash of a key, given as the list of its parts, or undefined while the cluster has no secret. */
  of(purpose: DigestPurpose, parts: readonly unknown[]): string | undefined {
    const secret = this.#options.store.acl.key_secret;
    if (secret === undefined) return undefined;
    const hmac = createHmac('sha256', secret).update(purpose + canonicalKey(parts));
    return hmac.digest('base64url').slice(0, DIGEST_LENGTH);
  }

  /** Does the same for a key as a person types it, such as `7`, `acme` or `["eu", 7]`. */
  ofText(purpose: DigestPurpose, key: string): string | undefined {
    const parts = typedPartsOf(key).map((part) => part?.text);
    return this.of(purpose, parts);
  }

  /** Returns these sections of a config with a new secret, unless they have one. */
  withSecret(sections: Sections): Sections {
    return { ...sections, users_acl: this.#completed(aclToEdit(sections)) as Sections };
  }

  /** Creates the secret unless it exists. That is a config commit, so it fails while the config cannot be changed. */
  ensureSecret(): Promise<void> {
    if (this.hasSecret) return Promise.resolve();
    this.#creation ??= this.#create().finally(() => {
      this.#creation = undefined;
    });
    return this.#creation;
  }

  async #create(): Promise<void> {
    // If another instance commits its secret first, the edit runs again and keeps that one.
    await this.#options.store.editAcl(
      AUTHOR,
      'the secret for hashes of keys was created',
      (acl) => [this.#completed(acl), undefined],
    );
  }

  #completed(acl: Acl): Acl {
    return { ...acl, key_secret: acl.key_secret ?? this.#options.crypto.random(SECRET_BYTES) };
  }
}
