import type { AuthBackend } from '../auth/auth-backend.ts';
import type { Migration } from '../roles/api/define-migration.ts';
import type { AnyRole } from '../roles/api/define-role.ts';
import { type Answer, COOKIE, OneInstance } from './one-instance.ts';

export interface StartInstanceOptions {
  readonly roles: readonly AnyRole[];
  /** Names of those that are enabled. Default: all. */
  readonly enabled?: readonly string[];
  /** Of the cluster config. */
  readonly sections?: Readonly<Record<string, unknown>>;
  /** As those of `runCluster`. */
  readonly options?: Readonly<Record<string, string | number | boolean>>;
  readonly migrations?: readonly Migration[];
  readonly authBackend?: AuthBackend;
}

export interface StartedInstance extends AsyncDisposable {
  /** Of its HTTP port. */
  readonly url: string;
  /** Where a client connects, and with what. */
  readonly addresses: string;
  readonly password: string;
  /** Over HTTP, as whoever has the cookie. */
  request(method: string, path: string, body?: unknown): Promise<Answer>;
  /** Changes sections of the config; its roles have been applied then. */
  patch(sections: Readonly<Record<string, unknown>>): Promise<Answer>;
  /** Its data is gone then. */
  stop(): Promise<void>;
}

/** A cluster of one instance in this process, whose roles run: for tests of an application. */
export async function startInstance({
  roles,
  enabled = roles.map(({ name }) => name),
  sections,
  options,
  migrations = [],
  authBackend,
}: StartInstanceOptions): Promise<StartedInstance> {
  const one = await OneInstance.start(
    { roles, migrations, authBackend },
    enabled,
    options,
    sections,
  );
  const stop = (): Promise<void> => one[Symbol.asyncDispose]();
  return {
    url: one.url,
    addresses: `127.0.0.1:${one.port}`,
    password: COOKIE,
    request: (method, path, body) => one.request(method, path, body),
    patch: (wanted) => one.patch(wanted),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}
