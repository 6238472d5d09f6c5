/** Finds out who sent an HTTP request, and starts and ends sessions. */

import { Buffer } from 'node:buffer';
import type { FastifyReply, FastifyRequest } from 'fastify';
import {
  type Account,
  type Authenticator,
  BUILT_IN_ADMIN,
  identityOf,
} from '../../../auth/authenticator.ts';
import { refuseCrossOrigin } from '../../../auth/core/cross-origin.ts';
import type { Grantee } from '../../../auth/core/grants.ts';
import type { Identity } from '../../../auth/core/identity.ts';
import type { DatabaseLogins } from '../../../auth/database-logins.ts';
import type { LoginCodes } from '../../../auth/login-codes.ts';
import { callerOf, checksGrants, type Identify } from '../../../auth/route-rights.ts';
import type { LoginCode } from '../../../contract/web-ui.ts';
import type { Events } from '../../../events/events.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import type { AuthPlugins } from './auth-plugins.ts';

export interface HttpAuthOptions {
  /** Recognizes the cluster cookie and operator tokens in an `Authorization` header. */
  readonly clusterIdentity: (header: string | undefined) => Identity | undefined;
  readonly authenticator: Authenticator;
  readonly databaseUsers: DatabaseLogins;
  readonly codes: LoginCodes;
  readonly sessionSeconds: () => number;
  readonly record: Events['record'];
}

export interface Login {
  readonly username: string;
  readonly password: string;
}

/** The result of a password check, or how long the throttle makes the client wait. */
type Attempt = { readonly account: Proven | undefined } | { readonly waitSeconds: number };
type Proven = Account | Grantee;

/** Cartridge's name. */
const SESSION_COOKIE = 'lsid';
const NAME_LENGTH_MAX = 128;

export class HttpAuth {
  readonly #options: HttpAuthOptions;
  /** Parallel requests with the same Basic credentials share one attempt, or they would trip the throttle. */
  readonly #underWay = new Map<string, Promise<Attempt>>();
  #loaded: Promise<AuthPlugins> | undefined;

  constructor(options: HttpAuthOptions) {
    this.#options = options;
  }

  readonly identify: Identify = (request, reply) =>
    this.#options.clusterIdentity(request.headers.authorization) ??
    this.#identifyUser(request, reply);

  /** Rejects with LOGIN_FAILED or TOO_MANY_ATTEMPTS. */
  async checkPassword(
    request: FastifyRequest,
    reply: FastifyReply,
    login: Login,
  ): Promise<Account> {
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
    const actor = account.user.username;
    const details = { address: addressOf(request) };
    this.#options.record({ kind: 'auth.login', actor, message: `${actor} logged in`, details });
    return identityOf(account, 'session');
  }

  async logout(request: FastifyRequest, reply: FastifyReply): Promise<void> {
    refuseCrossOrigin(request);
    await this.#setSession(request, reply, undefined);
    const { name: actor, via } = callerOf(request);
    if (via === 'session')
      this.#options.record({ kind: 'auth.logout', actor, message: `${actor} logged out` });
  }

  /** Keeps the caller logged in after a change of their own password. Call it for no other change. */
  async refreshSession(request: FastifyRequest, reply: FastifyReply): Promise<void> {
    const { name, via } = callerOf(request);
    if (via !== 'session') return;
    await this.#setSession(request, reply, await this.#options.authenticator.account(name));
  }

  #byCode(code: string): Account {
    if (this.#options.codes.redeem(code)) return { user: BUILT_IN_ADMIN, version: '' };
    const message = 'This link was already used or has expired. Run "tonearm ui" for a new one.';
    throw new ClusterError('LOGIN_FAILED', { message });
  }

  async #identifyUser(request: FastifyRequest, reply: FastifyReply): Promise<Identity> {
    const caller =
      (await this.#byHeader(request, reply)) ??
      (await this.#bySession(request, reply)) ??
      this.#options.authenticator.anonymous();
    // A browser adds cookies and cached Basic credentials by itself, but never a token.
    const hasRights = caller.role !== null || caller.grants !== undefined;
    if (hasRights && caller.via !== 'token') refuseCrossOrigin(request);
    return caller;
  }

  async #byHeader(request: FastifyRequest, reply: FastifyReply): Promise<Identity | undefined> {
    const header = request.headers.authorization ?? '';
    if (/^bearer /i.test(header))
      return this.#options.authenticator.byToken(header.slice(7).trim());
    if (!/^basic /i.test(header)) return undefined;
    const text = Buffer.from(header.slice(6).trim(), 'base64').toString('utf8');
    const colon = text.indexOf(':');
    const login = { username: text.slice(0, colon), password: text.slice(colon + 1) };
    // The cluster cookie was tried already. It is never throttled, or a stranger could lock peers out.
    if (colon < 0 || login.username === 'admin') return undefined;
    const account = await this.#byPassword(request, reply, login);
    if (account === undefined) return undefined;
    if (!('grants' in account)) return identityOf(account, 'password');
    return { name: account.name, role: null, via: 'password', grants: account.grants };
  }

  async #bySession(request: FastifyRequest, reply: FastifyReply): Promise<Identity | undefined> {
    const header = request.headers.cookie;
    if (header?.includes(`${SESSION_COOKIE}=`) !== true) return undefined;
    const value = (await this.#plugins()).cookies.parseCookie(header)[SESSION_COOKIE];
    if (value === undefined) return undefined;
    const ticket = Buffer.from(value, 'base64url').toString('utf8');
    const session = await this.#options.authenticator.byTicket(ticket);
    if (session === undefined || session.needsRenewal)
      await this.#setSession(request, reply, session?.account);
    return session === undefined ? undefined : identityOf(session.account, 'session');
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
    if ('account' in attempt) return attempt.account;
    void reply.header('retry-after', attempt.waitSeconds);
    const message = `There were too many failed logins. Try again in ${attempt.waitSeconds} s.`;
    throw new ClusterError('TOO_MANY_ATTEMPTS', { message });
  }

  /** Counts the attempt before the check, so that parallel guesses count too. Only a wrong password stays counted. */
  async #attempt(request: FastifyRequest, { username, password }: Login): Promise<Attempt> {
    const address = addressOf(request);
    const plugins = await this.#plugins();
    const network = plugins.networkOf(address);
    const shortName = username.slice(0, NAME_LENGTH_MAX);
    const limits = [
      [plugins.perAddress, network],
      [plugins.perUser, `${network} ${shortName.toLowerCase()}`],
    ] as const;
    const taken: (typeof limits)[number][] = [];
    try {
      for (const entry of limits) {
        const [limit, key] = entry;
        const waitSeconds = await limit.take(request, key);
        if (waitSeconds > 0) return { waitSeconds };
        taken.push(entry);
      }
      const { databaseUsers, authenticator } = this.#options;
      const account =
        (checksGrants(request) ? databaseUsers.byPassword(username, password) : undefined) ??
        (await authenticator.byPassword(username, password));
      if (account !== undefined) return { account };
      taken.length = 0;
      if ((await plugins.recorded.take(request, '')) === 0) this.#recordFailure(shortName, address);
      return { account };
    } finally {
      for (const [limit, key] of taken) await limit.giveBack(request, key);
    }
  }

  #recordFailure(username: string, address: string): void {
    this.#options.record({
      kind: 'auth.login_failed',
      level: 'warning',
      actor: 'anonymous',
      message: `A login as ${JSON.stringify(username)} failed`,
      details: { username, address },
    });
  }

  /** Without an account, clears the cookie. */
  async #setSession(
    request: FastifyRequest,
    reply: FastifyReply,
    account: Account | undefined,
  ): Promise<void> {
    const { authenticator, sessionSeconds } = this.#options;
    const ticket = account === undefined ? '' : await authenticator.issueTicket(account);
    const { cookies } = await this.#plugins();
    const cookie = cookies.serializeCookie(
      SESSION_COOKIE,
      Buffer.from(ticket).toString('base64url'),
      {
        path: '/',
        httpOnly: true,
        sameSite: 'lax',
        secure:
          request.protocol === 'https' ||
          /^https/i.test(String(request.headers['x-forwarded-proto'])),
        maxAge: account === undefined ? 0 : sessionSeconds(),
      },
    );
    const others = [reply.getHeader('set-cookie') ?? []]
      .flat()
      .filter((one) => !String(one).startsWith(`${SESSION_COOKIE}=`));
    void reply.removeHeader('set-cookie').header('set-cookie', [...others, cookie]);
  }

  #plugins(): Promise<AuthPlugins> {
    this.#loaded ??= import('./auth-plugins.ts').then(({ openAuthPlugins }) => openAuthPlugins());
    return this.#loaded;
  }
}

/** `X-Forwarded-For` is not used: any client can set it. */
function addressOf(request: FastifyRequest): string {
  return request.socket.remoteAddress ?? '';
}
