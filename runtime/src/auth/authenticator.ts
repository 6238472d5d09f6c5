/** Turns passwords, session tickets (the signed values of session cookies) and API tokens into identities. */

import { z } from 'zod';
import type { GrantLists } from '../contract/security/database-users.ts';
import { SSO_NAME_PREFIX } from '../contract/security/sso.ts';
import type { User } from '../contract/security/users.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { type Keyring, keyringOf } from '../foundation/keyring.ts';
import type { AuthBackend, BackendUser } from './auth-backend.ts';
import type { AuthCrypto } from './auth-crypto.ts';
import type { AuthStore } from './auth-store.ts';
import { accessOf, type Refused } from './core/backend-access.ts';
import { findToken } from './core/edit-acl.ts';
import { GrantCache } from './core/grants.ts';
import { ANONYMOUS, type Identity } from './core/identity.ts';
import { ssoOf } from './sso/core/sso-section.ts';

export interface AuthParts {
  readonly store: AuthStore;
  readonly backend: AuthBackend;
  readonly crypto: AuthCrypto;
  readonly clock: Clock;
}

/** A user, and a value that changes whenever the user's password does. Sessions with an older `version` are invalid. */
export interface Account {
  readonly user: User;
  readonly version: string;
}

export const BUILT_IN_ADMIN: User = {
  username: 'admin',
  role: 'admin',
  fullname: null,
  email: null,
  builtIn: true,
};

/** Every API token starts with this prefix, so that secret scanners can recognize it. */
export const TOKEN_PREFIX = 'tonearm_';

/** The content of a session cookie: the username, the password version, and the time of issue in ms since 1970. */
const ticketSchema = z.tuple([z.string(), z.string(), z.number()]);

export class Authenticator {
  readonly #parts: AuthParts;
  readonly #keyring: Keyring;
  readonly #grants: GrantCache;

  constructor(parts: AuthParts, clusterCookie: string | Keyring, grants = new GrantCache()) {
    this.#grants = grants;
    this.#parts = parts;
    this.#keyring = keyringOf(clusterCookie);
  }

  anonymous(): Identity {
    return this.#parts.store.settings.enabled ? ANONYMOUS : { ...ANONYMOUS, role: 'admin' };
  }

  /** Returns undefined unless the user exists and may log in, so that a change in the directory ends running sessions. */
  async account(username: string): Promise<Account | undefined> {
    const found = await this.#find(username);
    return found !== undefined && 'refusal' in found ? undefined : found;
  }

  async #find(username: string): Promise<Account | Refused | undefined> {
    const { backend } = this.#parts;
    if (username === BUILT_IN_ADMIN.username) return { user: BUILT_IN_ADMIN, version: '' };
    // An application's backend may accept any name, but none may pass for a person of the identity provider.
    if (username.startsWith(SSO_NAME_PREFIX) && ssoOf(this.#parts.store.acl) !== undefined)
      return undefined;
    const found: BackendUser | null | undefined =
      backend.getUser === undefined ? { username } : await backend.getUser(username);
    if (found === undefined || found === null) return undefined;
    // The username is kept as it was typed, and not taken from the backend. A backend that ignores case could answer a
    // lookup of "Admin" with the name "admin", and that user would then pass for the built-in `admin`.
    const user = { ...toUser(found, backend), username };
    if (user.refusal !== undefined) return { refusal: user.refusal };
    return { user, version: String(found.version ?? '') };
  }

  async byPassword(username: string, password: string): Promise<Account | undefined> {
    const { backend, crypto } = this.#parts;
    // An empty password is rejected without asking the backend. An LDAP server would treat it as an anonymous login,
    // and report success.
    if (username === '' || password === '') return undefined;
    const isRight: unknown =
      username === BUILT_IN_ADMIN.username
        ? this.#keyring.accepted.some((cookie) => crypto.isSame(password, cookie))
        : backend.checkPassword !== undefined && (await backend.checkPassword(username, password));
    if (typeof isRight !== 'boolean')
      throw new TypeError('checkPassword of the auth backend must return a boolean');
    const found = isRight ? await this.#find(username) : undefined;
    if (found === undefined || !('refusal' in found)) return found;
    throw new ClusterError('FORBIDDEN', { message: found.refusal });
  }

  byToken(secret: string): Identity | undefined {
    const { store, crypto, clock } = this.#parts;
    if (!secret.startsWith(TOKEN_PREFIX)) return undefined;
    const hash = crypto.digest(secret);
    const token = findToken(store.acl, hash);
    if (token === undefined) return undefined;
    const isValid = token.expiresAt === null || Date.parse(token.expiresAt) > clock.wallMs();
    if (!isValid) return undefined;
    return {
      name: `token:${token.name}`,
      role: token.role,
      via: 'token',
      ...this.#compiled(token.grants),
    };
  }

  identityOf({ user }: Account, via: 'session' | 'password'): Identity {
    const { username: name, role, fullname, grants } = user;
    return {
      name,
      role,
      via,
      ...(fullname === null ? {} : { fullname }),
      ...this.#compiled(grants),
    };
  }

  #compiled(lists: GrantLists | undefined): Pick<Identity, 'grants'> {
    return lists === undefined ? {} : { grants: this.#grants.of(lists) };
  }

  /** Creates the value of a session cookie. Sessions are signed instead of stored, so any instance can verify them. */
  async issueTicket({ user, version }: Account): Promise<string> {
    const { crypto, clock } = this.#parts;
    // The password version is concealed, because a backend may use the password hash as the version, and the user can
    // read the session cookie.
    const content = JSON.stringify([user.username, await this.#conceal(version), clock.wallMs()]);
    return `${content}.${await crypto.sign(content)}`;
  }

  async byTicket(
    ticket: string,
  ): Promise<{ readonly account: Account; readonly needsRenewal: boolean } | undefined> {
    const { store, crypto, clock } = this.#parts;
    const dot = ticket.lastIndexOf('.');
    const content = ticket.slice(0, dot);
    if (!crypto.isSame(ticket.slice(dot + 1), await crypto.sign(content))) return undefined;
    const [username, version, issuedMs] = ticketSchema.parse(JSON.parse(content));
    const { cookie_max_age: maxAge, cookie_renew_age: renewAge } = store.settings;
    const age = (clock.wallMs() - issuedMs) / 1000;
    if (age >= maxAge) return undefined;
    const account = await this.account(username);
    if (account === undefined) return undefined;
    if ((await this.#conceal(account.version)) !== version) return undefined;
    return { account, needsRenewal: renewAge >= 0 && age >= renewAge };
  }

  async #conceal(version: string): Promise<string> {
    return (await this.#parts.crypto.sign(`version ${version}`)).slice(0, 16);
  }
}

/**
 * Converts a user record from the auth backend into the form that the API returns. Only the public fields are copied,
 * because the record may also hold a password hash.
 */
export function toUser(found: BackendUser, backend: AuthBackend): User {
  const access = accessOf(found, backend.defaultRole);
  return {
    username: found.username,
    ...('refusal' in access
      ? { role: 'viewer', refusal: `The user "${found.username}" ${access.refusal}` }
      : { role: access.role }),
    fullname: found.fullname ?? null,
    email: found.email ?? null,
    builtIn: false,
    ...(access.grants !== undefined && { grants: access.grants }),
  };
}
