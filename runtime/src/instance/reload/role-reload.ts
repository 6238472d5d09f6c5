/** Hot reload: loads the application's code again, and replaces the roles of this instance with it. */
import type { ReloadResult } from '../../contract/reload.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { Exclusive } from '../../foundation/exclusive.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { Migration } from '../../roles/api/define-migration.ts';
import type { AnyRole } from '../../roles/api/define-role.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import type { InstanceLifecycle } from '../instance-lifecycle.ts';

interface Application {
  readonly roles: readonly AnyRole[];
  readonly migrations?: readonly Migration[];
}

export interface ApplicationSource {
  load(): Promise<Application>;
  /** The error's message, with its file and line if it has them. */
  explain(error: unknown): Promise<string>;
}

interface Started extends Application {
  readonly source?: ApplicationSource | undefined;
  readonly logger: Logger;
}

const FORBIDDEN = 'Reloading is off: start the instance with the option roles_reload_allowed.';

export class RoleReload {
  readonly #started: Started;
  readonly #host: RoleHost;
  readonly #lifecycle: InstanceLifecycle;
  readonly #work = new Exclusive();
  /** The host has the roles of one of these loads: a failed reload may or may not have been undone. */
  #roles: readonly AnyRole[];

  constructor(started: Started, host: RoleHost, lifecycle: InstanceLifecycle) {
    this.#started = started;
    this.#host = host;
    this.#lifecycle = lifecycle;
    this.#roles = started.roles;
  }

  async run(): Promise<ReloadResult> {
    const { source, logger } = this.#started;
    if (source === undefined) throw new ClusterError('NOT_SUPPORTED', { message: FORBIDDEN });
    return this.#work.run(async () => {
      try {
        const result = await this.#replace(await source.load());
        logger.info(result, 'roles were reloaded');
        return result;
      } catch (error) {
        if (error instanceof ClusterError && error.code === 'STATE_FORBIDS') throw error;
        const message = await source.explain(error);
        logger.error({ reason: message }, 'roles were not reloaded');
        throw new ClusterError('ROLE_FAILED', { message });
      }
    });
  }

  async #replace({ roles, migrations = [] }: Application): Promise<ReloadResult> {
    const next = this.#host.variant(this.#roles, roles);
    this.#roles = [...this.#roles, ...roles];
    await this.#lifecycle.reload(next);
    this.#roles = roles;
    const known = new Set(this.#started.migrations?.map(({ name }) => name));
    return {
      roles: roles.map(({ name }) => name).filter((name) => this.#host.isRunning(name)),
      warnings: migrations
        .filter(({ name }) => !known.has(name))
        .map(({ name }) => `migration "${name}" is new, and runs only after a restart`),
    };
  }
}
