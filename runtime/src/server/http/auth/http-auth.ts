/** Finds out who sent an HTTP request, and starts and ends sessions. */

import { Buffer } from 'node:buffer';
import type { FastifyReply, FastifyRequest } from 'fastify';
import {
  type Account,
  type Authenticator,
  BUILT_IN_ADMIN,
  TOKEN_PREFIX,
} from '../../../auth/authenticator.ts';
import { auditActorOf } from '../../../auth/core/audit-actor.ts';
import { refuseCrossOrigin } from '../../../auth/core/cross-origin.ts';
import type { Grantee } from '../../../auth/core/grants.ts';
import { ANONYMOUS, type Identity } from '../../../auth/core/identity.ts';
import { withKubernetesUser } from '../../../auth/core/kubernetes-user.ts';
import type { DatabaseLogins } from '../../../auth/database-logins.ts';
import type { FailedLogins } from '../../../auth/failed-logins.ts';
import type { LoginCodes } from '../../../auth/login-codes.ts';
import {
  callerOf,
  checksGrants,
  declaredRight,
  type Identify,
} from '../../../auth/route-rights.ts';
import type { LoginCode } from '../../../contract/admin/web-ui.ts';
import { KUBERNETES_USER_HEADER, SSO_BEARER_PREFIX } from '../../../contract/security/sso.ts';
import type { Events } from '../../../events/events.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import type { AuthPlugins } from './auth-plugins.ts';
import { addressOf } from './client-address.ts';
import { type Cookies, SESSION_COOKIE, SSO_COOKIE } from './cookies.ts';
import type { SsoSessions } from './sso-sessions.ts';

export interface HttpAuthOptions {
  /** Recognizes the cluster cookie and operator tokens in an `Authorization` header. */
  readonly clusterIdentity: (
    header: string | undefined,
    reply: FastifyReply,
  ) => Identity | undefined;
  readonly authenticator: Authenticator;
  /** Returns a promise to wait for if this instance may have missed a change of users, tokens or settings. */
  readonly confirmConfig: () => Promise<void> | undefined;
  readonly databaseUsers: DatabaseLogins;
  readonly failures: FailedLogins;
  readonly cookies: Cookies;
  readonly codes: LoginCodes;
  readonly sso: SsoSessions;
  readonly sessionSeconds: () => number;
  readonly record: Events['record'];
}

export interface Login {
  readonly username: string;
  readonly password: string;
}

/** The result of a password check, or how long the throttle makes the client wait. */
type Attempt = { readonly account: Proven | undefined } | Refusal;
type Proven = Account | Grantee;

interface Refusal {
  readonly message: string;
  readonly waitSeconds: number;
}

const NAME_LENGTH_MAX = 128;

export class HttpAuth {
  readonly #options: HttpAuthOptions;
  /**
   * The password checks in progress. Parallel requests with the same Basic credentials share one check, or they would
   * trip the login throttle.
   */
  readonly #underWay = new Map<string, Promise<Attempt>>();
  #loaded: Promise<AuthPlugins> | undefined;

  constructor(options: HttpAuthOptions) {
    this.#options = options;
  }

  readonly identify: Identify = (request, reply) => {
    const { headers } = request;
    const own = this.#options.clusterIdentity(headers.authorization, reply);
    if (own === undefined) return this.#identifyUser(request, reply);
    return withKubernetesUser(own, headers[KUBERNETES_USER_HEADER]);
  };

  /** Checks a username and password. Rejects with LOGIN_FAILED or TOO_MANY_ATTEMPTS. */
  async checkPassword(
    request: FastifyRequest,
    reply: FastifyReply,
    login: Login,
  ): Promise<Account> {
    if (login.username !== BUILT_IN_ADMIN.username) await this.#options.confirmConfig();
    const account = await this.#byPassword(request, reply, login);
    if (account === undefined || 'grants' in account) throw new ClusterError('LOGIN_FAILED');
    return account;
  }

  issueCode(): LoginCode {
    return this.#options.codes.issue();
  }

  async login(
    request: FastifyRequest,
    reply: FastifyReply,
    login: Login | { readonly code: string },
  ): Promise<Identity> {
    refuseCrossOrigin(request);
    const account =
      'code' in login ? this.#byCode(login.code) : await this.checkPassword(request, reply, login);
    await this.#setSession(request, reply, account);
    await this.#options.cookies.clear({ request, reply }, SSO_COOKIE);
    const reported = request.headers[KUBERNETES_USER_HEADER];
    const { actor, details: about } = auditActorOf(
      withKubernetesUser(this.#options.authenticator.identityOf(account, 'session'), reported),
    );
    const details = { ...about, address: addressOf(request) };
    this.#options.record({ kind: 'auth.login', actor, message: `${actor} logged in`, details });
    return this.#options.authenticator.identityOf(account, 'session');
  }

  async logout(request: FastifyRequest, reply: FastifyReply): Promise<void> {
    refuseCrossOrigin(request);
    await this.#setSession(request, reply, undefined);
    await this.#options.cookies.clear({ request, reply }, SSO_COOKIE);
    const { name: actor, via } = callerOf(request);
    if (via === 'session' || via === 'sso')
      this.#options.record({ kind: 'auth.logout', actor, message: `${actor} logged out` });
  }

  /**
   * Issues a new session cookie, so that a caller who has changed their own password stays logged in. Do not call it
   * after any other change. The new cookie is valid for the user's current password, so it would keep alive a session
   * that someone else has just revoked by changing that password.
   */
  async refreshSession(request: FastifyRequest, reply: FastifyReply): Promise<void> {
    const { name, via } = callerOf(request);
    if (via !== 'session') return;
    await this.#setSession(request, reply, await this.#options.authenticator.account(name));
  }

  #byCode(code: string): Account {
    this.#options.codes.redeem(code);
    return { user: BUILT_IN_ADMIN, version: '' };
  }

  async #identifyUser(request: FastifyRequest, reply: FastifyReply): Promise<Identity> {
    const outdated = await this.#options.confirmConfig()?.catch((error: unknown) => error);
    if (outdated !== undefined) return this.#despite(outdated, request, reply);
    const caller =
      (await this.#byHeader(request, reply)) ??
      (await this.#bySession(request, reply)) ??
      (await this.#options.sso.byCookie({ request, reply })) ??
      this.#options.authenticator.anonymous();
    // API tokens need no CSRF check. A browser sends cookies and cached Basic credentials automatically, but never a
    // token.
    const hasRights = caller.role !== null || caller.grants !== undefined;
    if (hasRights && caller.via !== 'token') refuseCrossOrigin(request);
    // The password of `admin` is the cluster's shared secret, the cluster cookie. `identify` accepts a request with
    // that password without calling this method. A request for `admin` that gets here therefore has a wrong password.
    if (basicLoginOf(request)?.username === BUILT_IN_ADMIN.username)
      await this.#wrongCookie(request, reply, hasRights);
    return caller;
  }

  /** Identifies a caller without relying on the users of an outdated config, or throws `outdated`. */
  async #despite(
    outdated: unknown,
    request: FastifyRequest,
    reply: FastifyReply,
  ): Promise<Identity> {
    const session = await this.#bySession(request, reply);
    if (session?.name === BUILT_IN_ADMIN.username) {
      refuseCrossOrigin(request);
      return session;
    }
    if (basicLoginOf(request)?.username === BUILT_IN_ADMIN.username)
      await this.#wrongCookie(request, reply, false);
    if (declaredRight(request.routeOptions.config) === 'public') return ANONYMOUS;
    throw outdated;
  }

  async #wrongCookie(
    request: FastifyRequest,
    reply: FastifyReply,
    hasRights: boolean,
  ): Promise<void> {
    const { failures } = this.#options;
    const address = addressOf(request);
    const isPeer = request.routeOptions.url?.startsWith('/internal/') === true;
    const protocol = isPeer ? 'peer' : 'http';
    failures.record({ username: BUILT_IN_ADMIN.username, address, protocol });
    const throttled = hasRights ? undefined : failures.throttle(address);
    if (throttled === undefined) return;
    await throttled.delay;
    // Another instance gets a plain 401 rather than the rate limit error. While the cluster cookie is being replaced,
    // it may well send the wrong one. It retries after a 401, but takes any other status to mean that this one is dead.
    if (!isPeer) refuse(reply, throttled);
  }

  #byToken(request: FastifyRequest, secret: string): Identity | undefined {
    const { authenticator, failures } = this.#options;
    const identity = authenticator.byToken(secret);
    // Only a token with Tonearm's prefix counts as a failed login. Other bearer tokens may be meant for the
    // application.
    if (identity === undefined && secret.startsWith(TOKEN_PREFIX))
      failures.record({ username: 'token:', address: addressOf(request), protocol: 'http' });
    return identity;
  }

  async #byHeader(request: FastifyRequest, reply: FastifyReply): Promise<Identity | undefined> {
    const header = request.headers.authorization ?? '';
    if (/^bearer /i.test(header)) {
      const secret = header.slice(7).trim();
      if (!secret.startsWith(SSO_BEARER_PREFIX)) return this.#byToken(request, secret);
      return this.#options.sso.byBearer({ request, reply }, secret.slice(SSO_BEARER_PREFIX.length));
    }
    const login = basicLoginOf(request);
    if (login === undefined || login.username === BUILT_IN_ADMIN.username) return undefined;
    // A request that is identified again has proved its password, and the check of a user's password is slow.
    const known = callerOf(request);
    if (known.via === 'password' && known.role === null) return known;
    const account =
      known.via === 'password'
        ? await this.#options.authenticator.account(known.name)
        : await this.#byPassword(request, reply, login);
    if (account === undefined) return undefined;
    if (!('grants' in account)) return this.#options.authenticator.identityOf(account, 'password');
    return {
      name: account.name,
      role: null,
      via: 'password',
      // A request that waits for events checks the grants again, and must then see the current ones.
      get grants() {
        return account.grants;
      },
    };
  }

  async #bySession(request: FastifyRequest, reply: FastifyReply): Promise<Identity | undefined> {
    const value = await this.#options.cookies.read(request, SESSION_COOKIE);
    if (value === undefined) return undefined;
    const ticket = Buffer.from(value, 'base64url').toString('utf8');
    const session = await this.#options.authenticator.byTicket(ticket);
    if (session === undefined || session.needsRenewal)
      await this.#setSession(request, reply, session?.account);
    return session === undefined
      ? undefined
      : this.#options.authenticator.identityOf(session.account, 'session');
  }

  async #byPassword(
    request: FastifyRequest,
    reply: FastifyReply,
    login: Login,
  ): Promise<Proven | undefined> {
    const key = JSON.stringify([addressOf(request), checksGrants(request), login]);
    const running =
      this.#underWay.get(key) ??
      this.#attempt(request, login).finally(() => this.#underWay.delete(key));
    this.#underWay.set(key, running);
    const attempt = await running;
    return 'account' in attempt ? attempt.account : refuse(reply, attempt);
  }

  /**
   * Checks a password under the rate limits. The attempt is counted before the check, so that parallel guesses count
   * too, and stays counted only if the password is wrong.
   */
  async #attempt(request: FastifyRequest, { username, password }: Login): Promise<Attempt> {
    const { databaseUsers, authenticator, failures } = this.#options;
    const address = addressOf(request);
    const failed = { username, address, protocol: 'http' } as const;
    const plugins = await this.#plugins();
    const network = plugins.networkOf(address);
    const shortName = username.slice(0, NAME_LENGTH_MAX);
    const limits = [
      [plugins.perAddress, network, 'from one address'],
      [plugins.perUser, `${network} ${shortName.toLowerCase()}`, 'for one user from one address'],
    ] as const;
    const taken: (typeof limits)[number][] = [];
    try {
      for (const entry of limits) {
        const [limit, key, scope] = entry;
        const waitSeconds = await limit.take(request, key);
        if (waitSeconds > 0) {
          failures.record(failed);
          const message = `The limit of ${limit.max} failed logins per minute ${scope} is reached. Try again in ${waitSeconds} s.`;
          return { message, waitSeconds };
        }
        taken.push(entry);
      }
      const account =
        (checksGrants(request) ? databaseUsers.byPassword(username, password) : undefined) ??
        (await authenticator.byPassword(username, password));
      if (account !== undefined) return { account };
      taken.length = 0;
      failures.record(failed);
      return { account };
    } finally {
      for (const [limit, key] of taken) await limit.giveBack(request, key);
    }
  }

  /** Sets the session cookie, or clears it if there is no account. */
  async #setSession(
    request: FastifyRequest,
    reply: FastifyReply,
    account: Account | undefined,
  ): Promise<void> {
    const { authenticator, sessionSeconds } = this.#options;
    const ticket = account === undefined ? '' : await authenticator.issueTicket(account);
    const value = Buffer.from(ticket).toString('base64url');
    await this.#options.cookies.set(
      { request, reply },
      { name: SESSION_COOKIE, value, seconds: sessionSeconds() },
    );
  }

  #plugins(): Promise<AuthPlugins> {
    this.#loaded ??= import('./auth-plugins.ts').then(({ openAuthPlugins }) => openAuthPlugins());
    return this.#loaded;
  }
}

function refuse(reply: FastifyReply, { message, waitSeconds }: Refusal): never {
  void reply.header('retry-after', waitSeconds);
  throw new ClusterError('TOO_MANY_ATTEMPTS', { message });
}

function basicLoginOf({ headers: { authorization = '' } }: FastifyRequest): Login | undefined {
  if (!/^basic /i.test(authorization)) return undefined;
  const text = Buffer.from(authorization.slice(6).trim(), 'base64').toString('utf8');
  const colon = text.indexOf(':');
  if (colon < 0) return undefined;
  return { username: text.slice(0, colon), password: text.slice(colon + 1) };
}
