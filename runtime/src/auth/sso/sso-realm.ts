/**
 * Logins and sessions under one version of the settings. The cluster stores nothing about them. A client keeps three
 * sealed values, which any instance can open:
 *
 * - The attempt ties the provider's response to the login that this client began.
 * - The ticket says who the person is, and when the provider last confirmed their groups. It goes with each request.
 *   Checking it never involves the provider, so an outage delays nobody.
 * - The renewal holds the refresh token. The client exchanges it for a new ticket, one exchange at a time, because a
 *   provider that rotates refresh tokens takes a second use for theft.
 *
 * A renewal extends the session only if it shows the person's groups. It ends the session only if the provider refuses,
 * or shows that the groups are lost. After any other outcome, the ticket runs on, and the client can try again.
 */
import { z } from 'zod';
import type { SsoCredentials, SsoSession, SsoSettings } from '../../contract/security/sso.ts';
import type { Capabilities } from '../../contract/shared-capabilities.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { AuthCrypto } from '../auth-crypto.ts';
import type { GrantCache } from '../core/grants.ts';
import type { Identity } from '../core/identity.ts';
import {
  type Claims,
  explainNoAccess,
  fullnameOf,
  groupsOf,
  lacksGroups,
  nameOf,
  needsUserInfo,
  whyGroupsAreUnknown,
} from './core/claims.ts';
import { accessOf, type GroupAccess } from './core/group-access.ts';
import { redirectUriFor } from './core/login-request.ts';
import { CREDENTIALS_LENGTH_MAX, DIGEST_LENGTH, groupsThatFit } from './core/ticket-size.ts';
import type {
  IdentityProvider,
  OpenIdentityProvider,
  ProviderTokens,
} from './identity-provider.ts';
import { Seals } from './seals.ts';

export interface SsoRealmOptions {
  readonly settings: SsoSettings;
  readonly clusterUuid: string;
  /** How long renewals can keep a session alive after its login. */
  readonly sessionSeconds: () => number;
  readonly crypto: AuthCrypto;
  readonly clock: Clock;
  readonly capabilities: Pick<Capabilities, 'has'>;
  readonly openProvider: OpenIdentityProvider;
  readonly grants: GrantCache;
}

export type HeldSession = SsoSession & { readonly credentials: SsoCredentials };

const attemptSchema = z.object({
  redirectUri: z.string(),
  state: z.string(),
  nonce: z.string(),
  verifier: z.string(),
  useCookies: z.boolean(),
  startedMs: z.number(),
});
const ticketSchema = z.object({
  name: z.string(),
  fullname: z.string().optional(),
  /** The digests of the person's groups, with commas between them. */
  groups: z.string(),
  loginMs: z.number(),
  confirmedMs: z.number(),
  /** When the refresh token expires, if the provider has said so. */
  refreshEndMs: z.number().optional(),
});
type Ticket = z.output<typeof ticketSchema>;
const renewalSchema = z.object({
  subject: z.string(),
  token: z.string(),
  /** It is set if the groups came from UserInfo. */
  usesUserInfo: z.literal(true).optional(),
});
type Renewal = z.output<typeof renewalSchema>;

const ATTEMPT_MS = 15 * 60_000;
/** A ticket is renewed after this share of its life. The rest lets a session outlast an outage of the provider. */
const RENEWAL_SHARE = 0.2;
/** How long a client waits after a renewal that has confirmed nothing. */
const RETRY_SECONDS = 60;

export class SsoRealm {
  readonly settings: SsoSettings;
  readonly #options: SsoRealmOptions;
  readonly #seals: Seals;
  readonly #mappedDigests: readonly string[];
  readonly #renewing = new Map<string, Promise<HeldSession>>();
  #provider: Promise<IdentityProvider> | undefined;

  constructor(options: SsoRealmOptions) {
    const { settings, crypto, clusterUuid } = options;
    const { issuer, clientId, groupsClaim } = settings;
    this.settings = settings;
    this.#options = options;
    this.#seals = new Seals(crypto, [clusterUuid, issuer, clientId, groupsClaim]);
    this.#mappedDigests = settings.groups.map(({ name }) => this.#digest(name));
  }

  async start(wanted: string, useCookies: boolean): Promise<{ url: string; attempt: string }> {
    const { crypto, clock } = this.#options;
    const redirectUri = redirectUriFor(this.settings, wanted);
    const [state, nonce, verifier] = [crypto.random(24), crypto.random(24), crypto.random(32)];
    const attempt = { redirectUri, state, nonce, verifier, useCookies, startedMs: clock.wallMs() };
    const url = await (await this.#open()).loginUrl(attempt);
    return { url, attempt: await this.#seals.seal('attempt', attempt) };
  }

  /** Rejects with FORBIDDEN if the person is in no mapped group. The error's details then have their name. */
  async finish(
    sealed: string,
    query: string,
  ): Promise<{ session: HeldSession; subject: string; useCookies: boolean }> {
    const { clock } = this.#options;
    const attempt = await this.#seals.open('attempt', attemptSchema, sealed);
    if (attempt === undefined || clock.wallMs() - attempt.startedMs > ATTEMPT_MS)
      throw failed('This login took too long, or the settings have changed. Start it again.');
    const tokens = await (await this.#open()).redeem(query, attempt);
    const subject = String(tokens.claims?.['sub']);
    const { claims: idToken = {} } = tokens;
    const more = needsUserInfo(idToken, this.settings) ? await tokens.userInfo(subject) : {};
    const claims = { ...more, ...idToken };
    const name = nameOf(claims, this.settings);
    if (name === undefined)
      throw failed(
        `The identity provider sends no usable claim "${this.settings.usernameClaim ?? 'sub'}". Ask an admin to check the settings usernameClaim and scopes.`,
      );
    const loginMs = clock.wallMs();
    const person = { name, fullname: fullnameOf(claims), loginMs };
    const { refreshToken: token } = tokens;
    const renewal = token === undefined ? undefined : { subject, token };
    const session = await this.#confirm(person, claims, tokens, renewal);
    return { session, subject, useCookies: attempt.useCookies };
  }

  /** Returns the holder of a valid ticket, with the access that their groups have now. */
  async identify(sealed: string): Promise<{ identity: Identity; leftMs: number } | undefined> {
    const ticket = await this.#seals.open('ticket', ticketSchema, sealed);
    const access = ticket && this.#accessOf(ticket);
    if (ticket === undefined || access === undefined) return undefined;
    const { name, fullname } = ticket;
    const identity: Identity = {
      ...{ name, role: access.role, via: 'sso' },
      ...(fullname !== undefined && { fullname }),
      ...(access.grants !== undefined && { grants: this.#options.grants.of(access.grants) }),
    };
    return { identity, leftMs: this.#leftMs(ticket) };
  }

  /**
   * Asks the provider for the person's groups again, if that is due. Repeats that overlap share one exchange. An error
   * with `credentials` in its details brings a new refresh token, which the client must keep for its next try.
   */
  renew(held: SsoCredentials): Promise<HeldSession> {
    const key = `${held.ticket} ${held.renewal ?? ''}`;
    const running =
      this.#renewing.get(key) ?? this.#renew(held).finally(() => this.#renewing.delete(key));
    this.#renewing.set(key, running);
    return running;
  }

  /** Returns whether the provider has revoked the session's refresh token. */
  async revoke(held: SsoCredentials): Promise<boolean> {
    const { renewal } = await this.#openHeld(held);
    if (renewal === undefined) return false;
    return (await this.#open()).revoke(renewal.token).catch(() => false);
  }

  async #renew(held: SsoCredentials): Promise<HeldSession> {
    const { ticket, renewal } = await this.#openHeld(held);
    const { clock } = this.#options;
    if (ticket === undefined || clock.wallMs() >= this.#endMs(ticket)) throw sessionEnded();
    const isValid = this.#accessOf(ticket) !== undefined;
    if (renewal === undefined || (isValid && this.#dueInMs(ticket) > 0))
      return this.#describe(ticket, renewal === undefined ? { ticket: held.ticket } : held);
    return this.#refresh(ticket, renewal);
  }

  async #refresh(ticket: Ticket, renewal: Renewal): Promise<HeldSession> {
    const tokens = await (await this.#open()).refresh(renewal.token);
    const next = { ...renewal, token: tokens.refreshToken ?? renewal.token };
    const shown = await this.#renewedClaims(tokens, renewal);
    if ('claims' in shown) return this.#confirm(ticket, shown.claims, tokens, next);
    // The provider may have replaced the refresh token, so the client needs the new one all the same.
    const credentials = await this.#seal(ticket, next);
    const { problem: message } = shown;
    if (this.#accessOf(ticket) === undefined)
      throw new ClusterError('SSO_UNAVAILABLE', { message, details: { credentials } });
    const session = this.#describe(ticket, credentials);
    const renewInSeconds = Math.min(RETRY_SECONDS, session.expiresInSeconds);
    return { ...session, renewInSeconds, warning: message };
  }

  /** Returns claims that show the person's groups or their loss, or else the reason why there are none. */
  async #renewedClaims(
    { claims: idToken = {}, userInfo, problem }: ProviderTokens,
    { subject, usesUserInfo }: Renewal,
  ): Promise<{ claims: Claims } | { problem: string }> {
    if (problem !== undefined) return { problem };
    if ((idToken['sub'] ?? subject) !== subject)
      return {
        problem: 'The identity provider has sent the token of another person. Log in again.',
      };
    try {
      const more = lacksGroups(idToken, this.settings) ? await userInfo(subject) : {};
      const claims = { ...more, ...idToken };
      const renewed = { idToken, claims, usesUserInfo: usesUserInfo === true };
      const why = whyGroupsAreUnknown(renewed, this.settings);
      return why === undefined ? { claims } : { problem: why };
    } catch (error) {
      if (isOutage(error)) return { problem: error.message };
      throw error;
    }
  }

  /** Issues a ticket that starts now. Rejects with FORBIDDEN if the claims have no mapped group. */
  async #confirm(
    { name, fullname, loginMs }: Pick<Ticket, 'name' | 'fullname' | 'loginMs'>,
    claims: Claims,
    { claims: idToken = {}, refreshSeconds }: ProviderTokens,
    renewal: Renewal | undefined,
  ): Promise<HeldSession> {
    const groups = groupsOf(claims, this.settings).map((group) => this.#digest(group));
    if (this.#mappedAmong(groups).length === 0) {
      const message = explainNoAccess(name, claims, this.settings);
      throw new ClusterError('FORBIDDEN', { message, details: { name } });
    }
    const confirmedMs = this.#options.clock.wallMs();
    const ticket = {
      ...{ name, fullname, groups: groups.join(), loginMs, confirmedMs },
      refreshEndMs: refreshSeconds === undefined ? undefined : confirmedMs + refreshSeconds * 1000,
    };
    const usesUserInfo = lacksGroups(idToken, this.settings) || undefined;
    return this.#describe(
      ticket,
      await this.#seal(ticket, renewal && { ...renewal, usesUserInfo }),
    );
  }

  async #openHeld(
    held: SsoCredentials,
  ): Promise<{ ticket: Ticket | undefined; renewal: Renewal | undefined }> {
    const ticket = await this.#seals.open('ticket', ticketSchema, held.ticket);
    // A renewal opens only beside a ticket of its own login.
    const purpose = ticket === undefined ? '' : renewalPurpose(ticket);
    return { ticket, renewal: await this.#seals.open(purpose, renewalSchema, held.renewal ?? '') };
  }

  async #seal(ticket: Ticket, renewal: Renewal | undefined): Promise<SsoCredentials> {
    const all = ticket.groups.split(',');
    const mapped = this.#mappedAmong(all);
    const sealWith = async (
      groups: readonly string[],
      isCompressed: boolean,
    ): Promise<SsoCredentials> => ({
      ticket: await this.#seals.seal('ticket', { ...ticket, groups: groups.join() }, isCompressed),
      ...(renewal && {
        renewal: await this.#seals.seal(renewalPurpose(ticket), renewal, isCompressed),
      }),
    });
    const least = await sealWith(mapped, false);
    const length = least.ticket.length + (least.renewal?.length ?? 0);
    // An instance without the capability cannot open a compressed value.
    const isCompressed =
      length > CREDENTIALS_LENGTH_MAX && this.#options.capabilities.has('safe-defaults');
    return sealWith(groupsThatFit(mapped, all, length), isCompressed);
  }

  #describe(ticket: Ticket, credentials: SsoCredentials): HeldSession {
    const access = this.#accessOf(ticket);
    if (access === undefined) throw sessionEnded();
    const dueInSeconds = Math.max(0, this.#dueInMs(ticket)) / 1000;
    return {
      ...{ name: ticket.name, role: access.role, credentials },
      expiresInSeconds: this.#leftMs(ticket) / 1000,
      renewInSeconds: credentials.renewal === undefined ? null : dueInSeconds,
    };
  }

  #mappedAmong(digests: readonly string[]): readonly string[] {
    const own = new Set(digests);
    return [...new Set(this.#mappedDigests)].filter((digest) => own.has(digest));
  }

  /** Returns undefined if the ticket has expired, or none of its groups is mapped any more. */
  #accessOf(ticket: Ticket): GroupAccess | undefined {
    if (this.#leftMs(ticket) <= 0) return undefined;
    const own = new Set<string | undefined>(ticket.groups.split(','));
    return accessOf(this.settings.groups.filter((_, at) => own.has(this.#mappedDigests[at])));
  }

  #leftMs(ticket: Ticket): number {
    const expiresMs = ticket.confirmedMs + this.settings.ticketSeconds * 1000;
    return Math.min(expiresMs, this.#endMs(ticket)) - this.#options.clock.wallMs();
  }

  #dueInMs({ confirmedMs, refreshEndMs = Infinity }: Ticket): number {
    const usualMs = this.settings.ticketSeconds * 1000 * RENEWAL_SHARE;
    // A provider with a short idle limit would otherwise end the session of a person who is at work.
    const dueMs = confirmedMs + Math.min(usualMs, (refreshEndMs - confirmedMs) / 2);
    return dueMs - this.#options.clock.wallMs();
  }

  #endMs({ loginMs }: Ticket): number {
    return loginMs + this.#options.sessionSeconds() * 1000;
  }

  #digest(group: string): string {
    return this.#options.crypto.digest(group).slice(0, DIGEST_LENGTH);
  }

  #open(): Promise<IdentityProvider> {
    this.#provider ??= this.#options.openProvider(this.settings);
    return this.#provider;
  }
}

function renewalPurpose({ name, loginMs }: Ticket): string {
  return `renewal ${loginMs} ${name}`;
}

function failed(message: string): ClusterError {
  return new ClusterError('LOGIN_FAILED', { message });
}

export function sessionEnded(): ClusterError {
  return failed('Your session has ended.');
}

/** Returns whether this error of a renewal says that the session is over. */
export function endsSession(error: unknown): boolean {
  return error instanceof ClusterError && ['LOGIN_FAILED', 'FORBIDDEN'].includes(error.code);
}

export function isOutage(error: unknown): error is ClusterError {
  return error instanceof ClusterError && error.code === 'SSO_UNAVAILABLE';
}
