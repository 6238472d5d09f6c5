import type { AuthBackend } from '../auth/auth-backend.ts';
import type { Clock } from '../foundation/clock.ts';
import type { Logger } from '../foundation/logger.ts';
import type { Migration } from '../roles/api/define-migration.ts';
import type { AnyRole } from '../roles/api/define-role.ts';
import type { WebUiPage } from '../server/http/web-ui/application-pages.ts';
import type { InstanceOptions } from './options/core/instance-options.ts';
import type { OptionValue } from './options/core/parse-options.ts';
import type { Platform } from './platform.ts';
import type { ApplicationSource } from './reload/role-reload.ts';

export interface InstanceStartOptions {
  readonly platform: Platform;
  readonly settings: InstanceOptions;
  /** The application's own options, which roles read from `context.instance.options`. */
  readonly application?: ReadonlyMap<string, OptionValue>;
  readonly roles: readonly AnyRole[];
  readonly migrations?: readonly Migration[];
  readonly authBackend?: AuthBackend | undefined;
  /** Loads the application's code again, for a hot reload. Absent unless the option `roles_reload_allowed` is on. */
  readonly source?: ApplicationSource | undefined;
  readonly webUiPages?: readonly WebUiPage[] | undefined;
  /** The clock of functions, jobs and streams, which the test helpers move forward. Default: the platform's. */
  readonly applicationClock?: Clock;
  /** Makes mutations rehearse their calls of `tx.call`. It blocks until `Date.now()` has advanced. Only test helpers set it. */
  readonly pauseAfterRehearsal?: () => void;
  readonly logger: Logger;
  /** Called with an exit code when the instance ends on its own: 0 if expelled, 1 after a failure, or `RESTART_CODE`. */
  readonly onEnd: (code: number) => void;
  /** Called once, when the roles have been applied and the instance is about to report that it is ready. */
  readonly beforeReady?: () => void;
}
