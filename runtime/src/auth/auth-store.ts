/** Reads and commits the config sections that hold users, tokens and settings. */
import type { ConfigService } from '../config/config-service.ts';
import { versionOf } from '../config/core/apply-patch.ts';
import type { Sections } from '../contract/cluster-config.ts';
import type { AuthSettings } from '../contract/security/users.ts';
import { configPatchSchema } from '../contract/two-phase.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { type Acl, aclOf, aclToEdit, settingsOf } from './core/auth-sections.ts';
import type { Identity } from './core/identity.ts';

export interface AuthStoreOptions {
  readonly config: Pick<ConfigService, 'active' | 'patch'>;
  readonly clock: Clock;
}

/**
 * How many times a config commit is attempted. A commit fails if another one, such as the operator's, is in progress.
 */
const ATTEMPTS = 10;
const RETRY_MS = 200;

export class AuthStore {
  readonly #options: AuthStoreOptions;
  #sections: Sections | undefined;
  #acl = aclOf({});

  constructor(options: AuthStoreOptions) {
    this.#options = options;
  }

  /**
   * The users and tokens in the active config. The result is cached, because it is read for every request that a
   * database user makes.
   */
  get acl(): Acl {
    const sections = this.#options.config.active?.sections;
    if (sections !== this.#sections) this.#acl = aclOf(sections ?? {});
    this.#sections = sections;
    return this.#acl;
  }

  get settings(): AuthSettings {
    return settingsOf(this.#options.config.active?.sections ?? {});
  }

  /**
   * Commits a change to the users and tokens. `edit` returns the new list and the operation's result, and is called
   * again if the commit is retried.
   */
  editAcl<T>(caller: Identity, message: string, edit: (acl: Acl) => readonly [Acl, T]): Promise<T> {
    return this.#commit(caller, message, (sections) => {
      const [acl, result] = edit(aclToEdit(sections));
      return [{ users_acl: acl }, result];
    });
  }

  editSettings(caller: Identity, edit: (now: AuthSettings) => AuthSettings): Promise<AuthSettings> {
    return this.#commit(caller, 'the authentication settings were changed', (sections) => {
      const settings = edit(settingsOf(sections));
      return [{ auth: { format: 1, ...settings } }, settings];
    });
  }

  async #commit<T>(
    { name: author }: Identity,
    message: string,
    edit: (sections: Sections) => readonly [object, T],
  ): Promise<T> {
    const { config, clock } = this.#options;
    for (let attempt = 1; ; attempt++) {
      const { active } = config;
      if (active === undefined) throw new ClusterError('CONFIG_MISSING');
      const [patch, result] = edit(active.sections);
      try {
        await config.patch(configPatchSchema.parse(patch), {
          author,
          message,
          base: versionOf(active),
        });
        return result;
      } catch (error) {
        if (attempt === ATTEMPTS || !isConflict(error)) throw error;
      }
      await clock.sleep(RETRY_MS);
    }
  }
}

function isConflict(error: unknown): boolean {
  const code = error instanceof ClusterError ? error.code : undefined;
  return code === 'CONFIG_LOCKED' || code === 'CONFIG_STALE_BASE';
}
