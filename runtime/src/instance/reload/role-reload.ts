/**
 * Hot reload: loads the application's code again, and replaces the roles of this instance with it.
 *
 * `run` reloads one instance in a single step. To reload a whole cluster, a caller uses `prepare` on every instance,
 * then `commit`, and `abort` if any commit fails. No lock is held between the steps, so a caller that crashes does not
 * block later reloads.
 */
import type { PreparedReload, ReloadResult } from '../../contract/admin/reload.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { Migration } from '../../roles/api/define-migration.ts';
import type { AnyRole } from '../../roles/api/define-role.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import type { InstanceLifecycle } from '../lifecycle/instance-lifecycle.ts';
import { changedMigrations } from './core/changed-migrations.ts';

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

interface Loaded extends Application {
  /**
   * A second `RoleHost`, in which no role runs. It holds the new role definitions until they are swapped in, and the
   * old ones afterwards, so that the reload can be undone.
   */
  readonly spare: RoleHost;
}

type Step = Loaded & { readonly id: string };

const FORBIDDEN = 'Reloading is off: start the instance with the option roles_reload_allowed.';

export class RoleReload {
  readonly #started: Started;
  readonly #host: RoleHost;
  readonly #lifecycle: InstanceLifecycle;
  readonly #work = new Exclusive();
  /**
   * Every version of the application's roles that has been loaded so far. A new load removes all of these from its
   * `RoleHost`, so it need not know which version is running.
   */
  #roles: readonly AnyRole[];
  #prepared: Step | undefined;
  #committed: Step | undefined;

  constructor(started: Started, host: RoleHost, lifecycle: InstanceLifecycle) {
    this.#started = started;
    this.#host = host;
    this.#lifecycle = lifecycle;
    this.#roles = started.roles;
  }

  run(): Promise<ReloadResult> {
    return this.#exclusively(async (source) => this.#replace(await this.#load(source), false));
  }

  /** Loads and checks the code. The old roles keep serving. */
  prepare(id: string): Promise<PreparedReload> {
    return this.#exclusively(async (source) => {
      this.#prepared = undefined;
      const loaded = await this.#load(source);
      const changed = changedMigrations(this.#started.migrations ?? [], loaded.migrations ?? []);
      // Normally the spaces that the new roles declare are checked against the stored spaces. That check is skipped if
      // the migrations have changed: the declarations may rely on new migrations, which run only after a restart.
      await this.#lifecycle.checkReload(loaded.spare, changed.length === 0);
      this.#prepared = { ...loaded, id };
      return { changedMigrations: changed };
    });
  }

  /** Starts the prepared roles. If they fail, the old roles are restored. */
  commit(id: string): Promise<ReloadResult> {
    return this.#exclusively(async () => {
      const prepared = this.#prepared;
      if (prepared?.id !== id) {
        const message =
          'This reload is not prepared: the instance restarted, or another reload began.';
        throw new ClusterError('STATE_FORBIDS', { message });
      }
      this.#prepared = undefined;
      const result = await this.#replace(prepared, true);
      this.#committed = prepared;
      return result;
    });
  }

  /**
   * Drops the prepared roles of reload `id`, or undoes their commit. It does nothing if a later reload has happened.
   */
  abort(id: string): Promise<Record<string, never>> {
    return this.#exclusively(async () => {
      if (this.#prepared?.id === id) this.#prepared = undefined;
      if (this.#committed?.id !== id) return {};
      await this.#lifecycle.reload(this.#committed.spare, true);
      this.#committed = undefined;
      this.#started.logger.info({}, 'a reload was undone');
      return {};
    });
  }

  async #exclusively<T>(work: (source: ApplicationSource) => Promise<T>): Promise<T> {
    const { source, logger } = this.#started;
    if (source === undefined) throw new ClusterError('NOT_SUPPORTED', { message: FORBIDDEN });
    return this.#work.run(async () => {
      try {
        return await work(source);
      } catch (error) {
        if (error instanceof ClusterError && error.code === 'STATE_FORBIDS') throw error;
        const message = await source.explain(error);
        logger.error({ reason: message }, 'roles were not reloaded');
        throw new ClusterError('ROLE_FAILED', { message });
      }
    });
  }

  async #load(source: ApplicationSource): Promise<Loaded> {
    const { roles, migrations = [] } = await source.load();
    const spare = this.#host.variant(this.#roles, roles);
    this.#roles = [...this.#roles, ...roles];
    return { roles, migrations, spare };
  }

  async #replace(
    { roles, migrations = [], spare }: Loaded,
    isAtomic: boolean,
  ): Promise<ReloadResult> {
    await this.#lifecycle.reload(spare, isAtomic);
    this.#committed = undefined;
    const known = new Set(this.#started.migrations?.map(({ name }) => name));
    const result = {
      roles: roles.map(({ name }) => name).filter((name) => this.#host.isRunning(name)),
      warnings: migrations
        .filter(({ name }) => !known.has(name))
        .map(({ name }) => `migration "${name}" is new, and runs only after a restart`),
    };
    this.#started.logger.info(result, 'roles were reloaded');
    return result;
  }
}
