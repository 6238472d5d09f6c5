/** Reads and changes the settings of single sign-on, and provides the realm that follows from the current ones. */
import { sameJson } from '../../config/core/canonical-json.ts';
import { MASK } from '../../config/core/secrets.ts';
import type { Json } from '../../contract/json.ts';
import type { SsoSettings, StoredSso } from '../../contract/security/sso.ts';
import type { Capabilities } from '../../contract/shared-capabilities.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { AuthParts } from '../authenticator.ts';
import type { GrantCache } from '../core/grants.ts';
import type { Identity } from '../core/identity.ts';
import { ssoOf } from './core/sso-section.ts';
import type { OpenIdentityProvider } from './identity-provider.ts';
import { SsoRealm } from './sso-realm.ts';

export interface SsoServiceOptions extends Pick<AuthParts, 'store' | 'crypto' | 'clock'> {
  readonly clusterUuid: () => string;
  readonly capabilities: Capabilities;
  readonly openProvider: OpenIdentityProvider;
  readonly grants: GrantCache;
}

export class SsoService {
  readonly #options: SsoServiceOptions;
  #current: { readonly stored: StoredSso; readonly realm: SsoRealm } | undefined;

  constructor(options: SsoServiceOptions) {
    this.#options = options;
  }

  get clusterUuid(): string {
    return this.#options.clusterUuid();
  }

  /** It is undefined while single sign-on is off. */
  get realm(): SsoRealm | undefined {
    const { store } = this.#options;
    const stored = ssoOf(store.acl);
    if (stored === undefined) return undefined;
    if (this.#current?.stored === stored) return this.#current.realm;
    // A change of another user keeps the realm, and with it what is known about the provider.
    const realm = sameJson(this.#current?.stored as Json | undefined, stored as Json)
      ? this.#current?.realm
      : undefined;
    this.#current = { stored, realm: realm ?? this.#openRealm(stored.settings) };
    return this.#current.realm;
  }

  show(): { readonly sso: StoredSso | null } {
    return shown(ssoOf(this.#options.store.acl));
  }

  /** Replaces the settings. A masked client secret stands for the stored one. */
  set(caller: Identity, given: SsoSettings): Promise<{ readonly sso: StoredSso | null }> {
    const { store } = this.#options;
    return store.editAcl(caller, 'the settings of single sign-on were changed', (acl) => {
      const before = ssoOf(acl)?.settings;
      const sso = { source: 'api', settings: withStoredSecret(given, before) } as const;
      return [{ ...acl, sso }, shown(sso)];
    });
  }

  remove(caller: Identity): Promise<{ readonly sso: null }> {
    const message = 'single sign-on was turned off';
    return this.#options.store.editAcl(caller, message, ({ sso: _removed, ...acl }) => [
      acl,
      { sso: null },
    ]);
  }

  #openRealm(settings: SsoSettings): SsoRealm {
    const { store } = this.#options;
    const sessionSeconds = (): number => store.settings.cookie_max_age;
    return new SsoRealm({
      ...this.#options,
      settings,
      clusterUuid: this.clusterUuid,
      sessionSeconds,
    });
  }
}

function shown(sso: StoredSso | undefined): { readonly sso: StoredSso | null } {
  if (sso?.settings.clientSecret === undefined) return { sso: sso ?? null };
  return { sso: { ...sso, settings: { ...sso.settings, clientSecret: MASK } } };
}

function withStoredSecret(given: SsoSettings, before: SsoSettings | undefined): SsoSettings {
  if (given.clientSecret !== MASK) return given;
  // Another issuer would be sent a secret that is not meant for it.
  if (before?.clientSecret !== undefined && before.issuer === given.issuer)
    return { ...given, clientSecret: before.clientSecret };
  const message = 'clientSecret: no secret is stored for this issuer, so give the secret itself';
  throw new ClusterError('REQUEST_INVALID', { field: 'clientSecret', message });
}
