/**
 * Sends a command's requests with the session of `tonearm login`, and renews that when it is due. A session that has
 * ended is an error until the person logs in again or logs out, so that no command falls back to `admin` unnoticed.
 */

import { SSO_BEARER_PREFIX, type SsoStatus, ssoCredentialsSchema } from '@tonearm/runtime/internal';
import { requestOf, ssoOperations } from '@tonearm/runtime/internal/contract';
import { CommandError } from '../command-error.ts';
import { notify } from '../console.ts';
import { printable } from '../terminal/columns.ts';
import { type AdminCall, exchange, isRefusal, NoResponse, Refusal } from './admin-client.ts';
import type { AdminTarget, LoginSession } from './admin-credentials.ts';
import { type SavedSession, type SessionFile, toSaved } from './session-file.ts';

/** After a failed renewal, commands go on with their ticket for this long before one of them waits for another. */
const RETRY_MS = 60_000;

/** Calls an operation that needs no login. `callAdmin` would ask for the release, which needs one. */
export function callPublic<T>(target: AdminTarget, request: AdminCall<T>): Promise<T> {
  const { session: _session, ...anonymous } = target;
  return exchange({ ...anonymous, authorization: '' }, request);
}

/** Returns undefined if something other than a supported instance responds. This request carries no secret. */
export async function readSsoStatus(target: AdminTarget): Promise<SsoStatus | undefined> {
  try {
    return await callPublic(target, requestOf(ssoOperations.getSsoStatus));
  } catch (error) {
    if (error instanceof NoResponse || isRefusal(error, 'NOT_READY')) throw error;
    return undefined;
  }
}

/**
 * Returns the target with the session in `file`. `isProven` says that the target is known to be the session's cluster.
 * Otherwise it is asked first, because a forwarded local port leads to different clusters at different times.
 */
export function withSession(
  target: AdminTarget,
  file: SessionFile,
  isProven: boolean,
): AdminTarget {
  return { ...target, authorization: '', session: new FileSession(target, file, isProven) };
}

class FileSession implements LoginSession {
  readonly #target: AdminTarget;
  readonly #file: SessionFile;
  #isProven: boolean;
  #saved: SavedSession | undefined;
  #loading: Promise<SavedSession> | undefined;

  constructor(target: AdminTarget, file: SessionFile, isProven: boolean) {
    this.#target = target;
    this.#file = file;
    this.#isProven = isProven;
  }

  async ticket(): Promise<string> {
    if (this.#saved === undefined || Date.now() >= this.#saved.renewMs) {
      this.#loading ??= this.#load().finally(() => {
        this.#loading = undefined;
      });
      this.#saved = await this.#loading;
    }
    return this.#saved.credentials.ticket;
  }

  async authorization(): Promise<string> {
    return `Bearer ${SSO_BEARER_PREFIX}${await this.ticket()}`;
  }

  ended(why: string): CommandError {
    const { flags } = this.#file;
    return new CommandError(
      `${printable(why)}\nRun "tonearm login ${flags}", or "tonearm logout ${flags}" to use other credentials.`,
    );
  }

  async #load(): Promise<SavedSession> {
    const saved = this.#read();
    if (!this.#isProven) {
      const status = await readSsoStatus(this.#target);
      if (status?.enabled !== true)
        throw this.ended(
          `You have a session, but the instance at ${this.#target.url} has no single sign-on.`,
        );
      if (status.clusterUuid !== saved.clusterUuid)
        throw this.ended(
          `Your session is for another cluster than the one at ${this.#target.url} now.`,
        );
      this.#isProven = true;
    }
    // Commands take turns, because a provider may accept a refresh token only once.
    return Date.now() < saved.renewMs ? saved : this.#file.locked(() => this.#renew(this.#read()));
  }

  #read(): SavedSession {
    const saved = this.#file.read();
    if (saved !== undefined) return saved;
    throw this.ended(`The session in ${this.#file.path} cannot be read.`);
  }

  async #renew(saved: SavedSession): Promise<SavedSession> {
    if (Date.now() < saved.renewMs) return saved;
    const { next, problem } = await this.#ask(saved);
    this.#file.write(next);
    if (problem === undefined) return next;
    const why = `The session of ${next.name} cannot be renewed. ${problem}`;
    if (Date.now() >= next.expiresMs) throw this.ended(why);
    notify(printable(`Warning: ${why} It lasts until ${new Date(next.expiresMs).toISOString()}.`));
    return next;
  }

  /** Returns what to save, and why the session was not extended. Rejects only if the session is over. */
  async #ask(saved: SavedSession): Promise<{ next: SavedSession; problem: string | undefined }> {
    try {
      const request = requestOf(ssoOperations.renewSsoSession, { credentials: saved.credentials });
      const session = await callPublic(this.#target, request);
      return { next: toSaved(session, saved.clusterUuid), problem: session.warning };
    } catch (error) {
      const { message: problem } = error as Error;
      if (isRefusal(error, 'LOGIN_FAILED') || isRefusal(error, 'FORBIDDEN'))
        throw this.ended(`The session of ${saved.name} cannot be renewed. ${problem}`);
      // The provider may have replaced the refresh token before the renewal failed.
      const sent = error instanceof Refusal ? error.body.details?.['credentials'] : undefined;
      const credentials = ssoCredentialsSchema.safeParse(sent).data ?? saved.credentials;
      const renewMs = Math.min(Date.now() + RETRY_MS, saved.expiresMs);
      return { next: { ...saved, credentials, renewMs }, problem };
    }
  }
}
