/** Wires users, sessions and API tokens. */

import { type AuthBackend, checkAuthBackend } from '../auth/auth-backend.ts';
import { AuthService } from '../auth/auth-service.ts';
import { AuthStore } from '../auth/auth-store.ts';
import { Authenticator } from '../auth/authenticator.ts';
import { configBackend } from '../auth/config-backend.ts';
import type { Credentials } from '../auth/credentials.ts';
import { DatabaseLogins } from '../auth/database-logins.ts';
import { DatabaseUserService } from '../auth/database-user-service.ts';
import type { FailedLogins } from '../auth/failed-logins.ts';
import { LoginCodes } from '../auth/login-codes.ts';
import { ScryptAuthCrypto } from '../auth/scrypt-auth-crypto.ts';
import type { ConfigService } from '../config/config-service.ts';
import type { Events } from '../events/events.ts';
import type { Keyring } from '../foundation/keyring.ts';
import { HttpAuth } from '../server/http/auth/http-auth.ts';
import type { Auth } from '../server/http/auth/session-handlers.ts';
import type { Platform } from './platform.ts';

export interface AuthOptions {
  readonly platform: Platform;
  readonly clusterCookie: Keyring;
  readonly credentials: Credentials;
  readonly config: ConfigService;
  readonly backend: AuthBackend | undefined;
  readonly allInstancesKnowUsers: () => boolean;
  readonly allInstancesKnowDatabaseUsers: () => boolean;
  readonly failedLogins: FailedLogins;
  readonly record: Events['record'];
}

export function buildAuth(options: AuthOptions): Auth {
  const { clusterCookie, credentials, config, record } = options;
  if (options.backend !== undefined) checkAuthBackend(options.backend);
  const store = new AuthStore({ config, clock: options.platform.clock });
  const crypto = new ScryptAuthCrypto(clusterCookie, options.platform);
  const backend = options.backend ?? configBackend(store, crypto);
  const parts = { store, crypto, backend, clock: options.platform.clock };
  const databaseLogins = new DatabaseLogins(() => store.acl, options.platform.clock);
  return {
    databaseLogins,
    databaseUsers: new DatabaseUserService(parts, options.allInstancesKnowDatabaseUsers),
    api: new AuthService(parts, options.allInstancesKnowUsers),
    http: new HttpAuth({
      clusterIdentity: (header) => credentials.identify(header),
      authenticator: new Authenticator(parts, clusterCookie),
      databaseUsers: databaseLogins,
      failures: options.failedLogins,
      codes: new LoginCodes(crypto, options.platform.clock),
      sessionSeconds: () => store.settings.cookie_max_age,
      record,
    }),
  };
}
