/** Checks the passwords of database users, and keeps their grants current. */
import { hexToBytes } from '@noble/hashes/utils.js';
import { previousPassword } from '../config/core/database-users.ts';
import type { Clock } from '../foundation/clock.ts';
import { chapSha1, provesHash, SALT_SIZE } from '../net/core/iproto/greeting.ts';
import type { Acl } from './core/auth-sections.ts';
import { GrantCache, type Grantee, type Grants, NO_GRANTS } from './core/grants.ts';

/**
 * A dummy hash to check the password against if the user does not exist. The check then takes the usual time, so that
 * timing does not reveal which users exist.
 */
const NO_HASH = '0'.repeat(40);
const HASH = /^[0-9a-f]{40}$/;
const NO_SALT = new Uint8Array(SALT_SIZE);

export class DatabaseLogins {
  /** Returns a promise to wait for if the users may be outdated. It rejects if they are known to be. */
  readonly confirm: () => Promise<void> | undefined;
  readonly #acl: () => Acl;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #grants: GrantCache;

  /**
   * @param acl Returns the current users. It must return the same object until the config changes, because grants are
   * cached by object identity.
   */
  constructor(
    acl: () => Acl,
    clock: Pick<Clock, 'wallMs'>,
    confirm: DatabaseLogins['confirm'] = () => undefined,
    grants = new GrantCache(),
  ) {
    this.#grants = grants;
    this.confirm = confirm;
    this.#acl = acl;
    this.#clock = clock;
  }

  /** Verifies a `chap-sha1` scramble from the binary protocol. */
  byScramble(name: string, salt: Uint8Array, scramble: Uint8Array): Grantee | undefined {
    const user = this.#acl().database_users?.find((one) => one.name === name);
    const hashes = [user?.hash, user && previousPassword(user, this.#clock.wallMs())?.hash];
    const proofs = hashes.map((hash = '') =>
      provesHash(hexToBytes(HASH.test(hash) ? hash : NO_HASH), salt, scramble),
    );
    if (user === undefined || !proofs.includes(true)) return undefined;
    return new LoggedIn(name, user.id, this.#acl, this.#grants);
  }

  byPassword(name: string, password: string): Grantee | undefined {
    return this.byScramble(name, NO_SALT, chapSha1(password, NO_SALT));
  }
}

class LoggedIn implements Grantee {
  readonly name: string;
  readonly #id: string;
  readonly #acl: () => Acl;
  readonly #cache: GrantCache;
  #seen: Acl | undefined;
  #grants = NO_GRANTS;

  constructor(name: string, id: string, acl: () => Acl, cache: GrantCache) {
    this.#cache = cache;
    this.name = name;
    this.#id = id;
    this.#acl = acl;
  }

  get grants(): Grants {
    const acl = this.#acl();
    if (acl === this.#seen) return this.#grants;
    this.#seen = acl;
    const user = acl.database_users?.find(({ name, id }) => name === this.name && id === this.#id);
    this.#grants = user === undefined ? NO_GRANTS : this.#cache.of(user.grants);
    return this.#grants;
  }
}
