/** The address of an instance, and the credentials with which a command calls it. */

import { CommandError } from '../command-error.ts';
import { readTextOrWarn } from '../terminal/read-text.ts';
import type { RequiredTls, Send } from './send-over.ts';

export interface AdminTarget {
  /** The instance's base URL, without a trailing slash. */
  readonly url: string;
  /** The value of the `Authorization` header. */
  readonly authorization: string;
  /**
   * A function that sends requests instead of `fetch`. If it is set, `url` only identifies the instance in messages.
   */
  readonly send?: Send;
  /**
   * The CA and host name to verify the instance's certificate against, instead of the system's CAs and the host of
   * `url`.
   */
  readonly tls?: RequiredTls;
}

export interface CredentialOptions {
  readonly cookieFile?: string;
  readonly caFile?: string;
}

const USAGE = 2;
const COOKIE_VARIABLE = 'TONEARM_CLUSTER_COOKIE';
const TOKEN_VARIABLE = 'TONEARM_TOKEN';

/**
 * Returns the `Authorization` header. `fallback` is the cluster cookie to use if the user has supplied no credentials.
 */
export function authorizationOf(
  options: CredentialOptions,
  environment: NodeJS.ProcessEnv,
  fallback = '',
): string {
  const token = (environment[TOKEN_VARIABLE] ?? '').trim();
  const usesToken = token !== '' && options.cookieFile === undefined;
  return usesToken
    ? `Bearer ${token}`
    : basicAuth(cookieOf(options, environment[COOKIE_VARIABLE] || fallback));
}

/**
 * Returns the `Authorization` header that logs in as `admin`. The password is the cluster cookie (the cluster's shared
 * secret) on the first line of `cookies`. Further lines hold other cookies that instances accept, and are never sent.
 */
export function basicAuth(cookies: string): string {
  const [first = ''] = cookies.trim().split(/\s*[\r\n]/);
  return `Basic ${Buffer.from(`admin:${first}`).toString('base64')}`;
}

function cookieOf({ cookieFile }: CredentialOptions, given: string): string {
  if (cookieFile === undefined && given !== '') return given;
  if (cookieFile === undefined) {
    throw new CommandError(
      `--url needs credentials: pass the cluster cookie with --cookie-file or in ${COOKIE_VARIABLE}, or an API token in ${TOKEN_VARIABLE}`,
      USAGE,
    );
  }
  try {
    return readTextOrWarn(cookieFile).trim();
  } catch (error) {
    throw new CommandError(`--cookie-file cannot be read: ${(error as Error).message}`, USAGE);
  }
}
