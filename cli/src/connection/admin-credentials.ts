/** The address of an instance, and the credentials with which a command calls it. */

import { CommandError } from '../command-error.ts';
import { readTextSync } from '../terminal/read-text.ts';
import type { RequiredTls, Send } from './send-over.ts';

export interface AdminTarget {
  /** The instance's base URL, without a trailing slash. */
  readonly url: string;
  /** The value of the `Authorization` header. */
  readonly authorization: string;
  /**
   * A function that sends requests over a connection of its own. If it is set, `url` only identifies the instance in messages.
   */
  readonly send?: Send;
  /**
   * The CA and host name to verify the instance's certificate against, instead of the system's CAs and the host of
   * `url`.
   */
  readonly tls?: RequiredTls;
  /** The session of `tonearm login`, which replaces `authorization` in each request that has that header. */
  readonly session?: LoginSession;
  /** The Kubernetes user to report to the audit log, beside the cluster cookie. */
  readonly kubernetesUser?: string;
}

export interface LoginSession {
  /** Returns a ticket that is valid for some time, after renewing the session if that is due. */
  ticket(): Promise<string>;
  authorization(): Promise<string>;
  /** Returns an error that says `why` the session cannot be used, and what to do about it. */
  ended(why: string): CommandError;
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
  const token = tokenIn(environment);
  const usesToken = token !== '' && options.cookieFile === undefined;
  return usesToken
    ? `Bearer ${token}`
    : basicAuth(cookieOf(options, environment[COOKIE_VARIABLE] || fallback));
}

/** A cookie in the environment does not count, because a session is meant to replace it. */
export function overridesSession(
  options: CredentialOptions,
  environment: NodeJS.ProcessEnv,
): boolean {
  return options.cookieFile !== undefined || tokenIn(environment) !== '';
}

function tokenIn(environment: NodeJS.ProcessEnv): string {
  return (environment[TOKEN_VARIABLE] ?? '').trim();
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
      `--url needs credentials: pass the cluster cookie with --cookie-file or in ${COOKIE_VARIABLE}, or an API token in ${TOKEN_VARIABLE}, or run "tonearm login" with the same --url`,
      USAGE,
    );
  }
  const cookies = readCookieFile(cookieFile);
  if (cookies !== '') return cookies;
  throw new CommandError(
    `--cookie-file: ${cookieFile} is empty: put the cluster cookie into it`,
    USAGE,
  );
}

function readCookieFile(file: string): string {
  try {
    return readTextSync(file).trim();
  } catch (error) {
    throw new CommandError(`--cookie-file cannot be read: ${(error as Error).message}`, USAGE);
  }
}
