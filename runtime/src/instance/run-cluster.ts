/** The entry point of an application: `await runCluster({ roles })` in its `main.ts`. */

import { flushCompileCache } from 'node:module';
import { networkInterfaces } from 'node:os';
import type { AuthBackend } from '../auth/auth-backend.ts';
import { systemClock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { createLogger, type Logger } from '../foundation/logger.ts';
import { shrinkHeap } from '../foundation/shrink-heap.ts';
import type { Migration } from '../roles/api/define-migration.ts';
import type { AnyRole } from '../roles/api/define-role.ts';
import { keysOf, keyWarner, unknownKeys, unknownMigrationKeys } from '../roles/unknown-keys.ts';
import type { WebUiPage } from '../server/http/web-ui/application-pages.ts';
import { Instance } from './instance.ts';
import { OptionError } from './options/core/cast-option.ts';
import type { OptionValue } from './options/core/parse-options.ts';
import { readSettings, type Settings } from './options/settings.ts';
import type { EntryLoader } from './reload/adapters/entry-loader.ts';

export interface ClusterOptions {
  /** Every role that the cluster may use; built-in ones need not be listed. */
  readonly roles: readonly AnyRole[];
  /** Changes of rows and spaces that are there: see `defineMigration`. Each runs once in every replica set. */
  readonly migrations?: readonly Migration[];
  /** Names the application in `instances.yml` and in logs. Default: none. */
  readonly appName?: string;
  /**
   * Options of lowest rank, by name, e.g. `{ http_port: 8082 }`; the table in `instance/options/core/instance-options.ts` has them.
   * Others are for the roles, which find them in `context.instance.options`.
   */
  readonly options?: Readonly<Record<string, OptionValue>>;
  /** Checks the users of the admin API. Default: users are kept in the cluster config. */
  readonly authBackend?: AuthBackend;
  /** Pages to add to the Web UI. */
  readonly webUiPages?: readonly WebUiPage[];
}

const CLUSTER_KEYS = keysOf<ClusterOptions>({
  roles: 0,
  migrations: 0,
  appName: 0,
  options: 0,
  authBackend: 0,
  webUiPages: 0,
});

/** systemd and a terminal signal the launcher as well, which passes it on: that is one signal, a moment apart. */
const SAME_SIGNAL_MS = 2000;

let isRunning = false;
let loader: EntryLoader<ClusterOptions> | undefined;

/**
 * Makes this process an instance: reachable at once, with roles as soon as it has joined a cluster.
 *
 * Resolves when the instance answers. Throws a `TypeError` when the roles do not fit, when two
 * migrations have one name, or when called twice. A wrong option, from wherever it comes, ends the process with code 2 and a message that names it.
 * SIGTERM and SIGINT stop the instance in order: leadership is handed over, roles stop, the disk is closed.
 */
export async function runCluster(options: ClusterOptions): Promise<void> {
  if (loader?.hasLoaded === true) {
    loader.receive(options);
    // A reload takes only the roles. What follows this call in the entry file has run already.
    return new Promise(() => undefined);
  }
  if (isRunning)
    throw new TypeError('runCluster was called twice in this process: one process is one instance');
  isRunning = true;
  const settings = readOrExit(options);
  const logger = createLogger({
    level: settings.options.logLevel,
    fields: { instance: settings.options.instanceName },
  });
  logCrashes(logger);
  for (const warning of settings.warnings) logger.warn({ warning }, 'a setting was passed over');
  keyWarner(logger)([
    ...unknownKeys('runCluster', options, CLUSTER_KEYS),
    ...(options.migrations ?? []).flatMap(unknownMigrationKeys),
  ]);
  const { application } = settings;
  if (application.size > 0) {
    // One that is misspelt stands here too.
    logger.info({ options: [...application.keys()] }, 'options left to the application');
  }
  if (settings.options.rolesReloadAllowed) loader = await openLoader();
  flushCompileCache();
  shrinkHeap();
  const starting = Instance.start({
    settings: settings.options,
    application,
    roles: options.roles,
    migrations: options.migrations ?? [],
    authBackend: options.authBackend,
    source: loader,
    webUiPages: options.webUiPages,
    logger,
    onEnd: (code) => process.exit(code),
  });
  const instance = await starting.catch((error: unknown) => {
    // Anything else is a bug, whose stack tells more.
    if (!(error instanceof ClusterError)) throw error;
    logger.error({ error }, 'the instance cannot start');
    process.exit(1);
  });
  stopOnSignals(instance, logger);
  // Node would keep what it has compiled in memory, and write it only when the process ends in order.
  flushCompileCache();
}

async function openLoader(): Promise<EntryLoader<ClusterOptions> | undefined> {
  const [, entry] = process.argv;
  const { EntryLoader } = await import('./reload/adapters/entry-loader.ts');
  return entry === undefined ? undefined : new EntryLoader(entry);
}

/** Loopback and link-local addresses do not count: nearly every machine has those, and no peer uses them. */
function hasIpv6(): boolean {
  try {
    return Object.values(networkInterfaces()).some(
      (all) =>
        all?.some((one) => one.family === 'IPv6' && !one.internal && one.scopeid === 0) === true,
    );
  } catch {
    // Some sandboxes do not list their interfaces.
    return false;
  }
}

function readOrExit(options: ClusterOptions): Settings {
  try {
    return readSettings({
      argv: process.argv.slice(2),
      environment: process.env,
      machine: { cgroupMemoryBytes: process.constrainedMemory(), hasIpv6: hasIpv6() },
      code: {
        ...(options.appName === undefined ? {} : { app_name: options.appName }),
        ...options.options,
      },
    });
  } catch (error) {
    if (!(error instanceof OptionError)) throw error;
    process.stderr.write(`${error.message}\n`);
    process.exit(2);
  }
}

/** Only observes: Node still ends the process, unless the application has a handler of its own. */
function logCrashes(logger: Logger): void {
  process.on('uncaughtExceptionMonitor', (error, origin) => {
    // `tonearm up` finds these lines by their message.
    const isRejection = origin === 'unhandledRejection';
    logger.error({ error }, isRejection ? 'unhandled rejection' : 'uncaught exception');
  });
}

function stopOnSignals(instance: Instance, logger: Logger): void {
  let firstMs: number | undefined;
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.on(signal, () => {
      const nowMs = systemClock.monotonicMs();
      if (firstMs !== undefined) {
        // A second signal means that the first takes too long.
        if (nowMs - firstMs > SAME_SIGNAL_MS) process.exit(1);
        return;
      }
      firstMs = nowMs;
      logger.info({ signal }, 'the instance stops');
      instance.stop().then(
        () => process.exit(0),
        (error: unknown) => {
          logger.error({ error }, 'the instance did not stop in order');
          process.exit(1);
        },
      );
    });
  }
}
