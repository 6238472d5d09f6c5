/** Wires users, sessions and API tokens. */

import { AuditLog } from '../../auth/audit/audit-log.ts';
import { checkAuthBackend } from '../../auth/auth-backend.ts';
import { AuthService } from '../../auth/auth-service.ts';
import { AuthStore } from '../../auth/auth-store.ts';
import { Authenticator } from '../../auth/authenticator.ts';
import { configBackend } from '../../auth/config-backend.ts';
import { GrantCache } from '../../auth/core/grants.ts';
import { DatabaseLogins } from '../../auth/database-logins.ts';
import { DatabaseUserService } from '../../auth/database-user-service.ts';
import { FailedLogins } from '../../auth/failed-logins.ts';
import { KeyDigests } from '../../auth/key-digests.ts';
import { LoginCodes } from '../../auth/login-codes.ts';
import { ScryptAuthCrypto } from '../../auth/scrypt-auth-crypto.ts';
import { SsoService } from '../../auth/sso/sso-service.ts';
import type { ConfigService } from '../../config/config-service.ts';
import { enabledParticipants } from '../../config/core/read-sections.ts';
import { NONCE_HEADER } from '../../contract/clock-skew.ts';
import type { EventService } from '../../events/event-service.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import { findTotal } from '../../roles/role-spaces.ts';
import { Cookies } from '../../server/http/auth/cookies.ts';
import { HttpAuth } from '../../server/http/auth/http-auth.ts';
import type { Auth } from '../../server/http/auth/session-handlers.ts';
import { SsoSessions } from '../../server/http/auth/sso-sessions.ts';
import type { InstanceContext } from './context.ts';
import type { InstanceMembership } from './instance-membership.ts';
import type { PeerServices } from './peer-services.ts';

export interface AuthServices extends Auth {
  readonly failedLogins: FailedLogins;
  readonly sso: SsoService;
  readonly keyDigests: KeyDigests;
  readonly audit: AuditLog;
  /** Whether every enabled instance is up, so that the config can be changed in any failover mode. */
  readonly mayCommit: () => boolean;
}

interface Needs {
  readonly membership: InstanceMembership;
  readonly peers: PeerServices;
  readonly events: EventService;
  readonly config: ConfigService;
  readonly roles: RoleHost;
}

export function buildAuth(
  context: InstanceContext,
  { membership, peers, events, config, roles }: Needs,
): AuthServices {
  const { platform, clock, logger, keyring } = context;
  const { authBackend } = context.started;
  if (authBackend !== undefined) checkAuthBackend(authBackend);
  const record: EventService['record'] = (event) => events.record(event);
  const failedLogins = new FailedLogins({ clock, logger, record });
  const store = new AuthStore({ config, clock });
  const crypto = new ScryptAuthCrypto(keyring, platform);
  const backend = authBackend ?? configBackend(store, crypto);
  const parts = { store, crypto, backend, clock };
  const grants = new GrantCache((name) => findTotal(roles.definitions.values(), name)?.totalOf);
  const databaseLogins = new DatabaseLogins(() => store.acl, clock, config.confirm, grants);
  const keyDigests = new KeyDigests({ store, crypto });
  const mayCommit = (): boolean => {
    const alive = membership.service.entries().filter(({ status }) => status === 'alive');
    const uuids = new Set(alive.map(({ payload }) => payload['uuid']));
    return enabledParticipants(context.topology()).every(({ uuid }) => uuids.has(uuid));
  };
  const hashesKeys = context.settings.auditKeyHashes;
  const sessionSeconds = (): number => store.settings.cookie_max_age;
  const sso = new SsoService({
    ...{ store, crypto, clock, grants },
    capabilities: context.capabilities,
    clusterUuid: () => config.active?.meta.clusterUuid ?? '',
    openProvider: (settings) => platform.network.identityProvider(settings, clock),
  });
  const cookies = new Cookies();
  const ssoSessions = new SsoSessions({
    ...{ sso, cookies, clock, sessionSeconds, record },
    codes: new LoginCodes(crypto, clock),
    failures: failedLogins,
  });
  return {
    sso,
    ssoSessions,
    failedLogins,
    keyDigests,
    mayCommit,
    audit: new AuditLog({ clock, logger, record, digests: keyDigests, mayCommit, hashesKeys }),
    databaseLogins,
    databaseUsers: new DatabaseUserService(parts),
    api: new AuthService(parts),
    http: new HttpAuth({
      clusterIdentity: (header, reply) =>
        peers.credentials.identify(header, (nonce) => void reply.header(NONCE_HEADER, nonce)),
      authenticator: new Authenticator(parts, keyring, grants),
      confirmConfig: config.confirm,
      databaseUsers: databaseLogins,
      failures: failedLogins,
      codes: new LoginCodes(crypto, clock),
      cookies,
      sso: ssoSessions,
      sessionSeconds,
      record,
    }),
  };
}
