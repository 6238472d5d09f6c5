/** Calls the admin API of an instance, and turns its errors into messages with advice. */

import type { Readable } from 'node:stream';
import { KUBERNETES_USER_HEADER } from '@tonearm/runtime/internal';
import {
  type AdminRequest,
  type ErrorBody,
  errorBodySchema,
  instanceOperations,
  isTooOld,
  requestOf,
} from '@tonearm/runtime/internal/contract';
import { z } from 'zod';
import { CommandError } from '../command-error.ts';
import { notify } from '../console.ts';
import { printable } from '../terminal/columns.ts';
import type { AdminTarget } from './admin-credentials.ts';
import type { Reply } from './reply.ts';
import { type HttpRequest, type Send, sendOverTls, sendTo } from './send-over.ts';

/**
 * A request to the admin API, as `adminRequest` builds it. A caller may replace `answer`, the schema of the response,
 * with a schema of only the fields that the caller needs.
 */
export interface AdminCall<T> extends AdminRequest<T> {
  /** Replaces the default timeout of one minute. */
  readonly signal?: AbortSignal;
  /** Sends the request without asking for the instance's release first. */
  readonly suitsAnyRelease?: boolean;
}

/** The default timeout of a request. It is longer than a leader promotion may take. */
const TIMEOUT_MS = 60_000;

const UNKNOWN_CA = /SELF_SIGNED_CERT|^UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)|^CERT_SIGNATURE_FAILURE$/;

/** Advice that is appended to the instance's own message, by error code. */
const HELP: Readonly<Record<string, string>> = {
  UNAUTHORIZED:
    'Pass the cluster cookie with --cookie-file or in TONEARM_CLUSTER_COOKIE, or an API token in TONEARM_TOKEN.',
  NOT_IN_SYNC: 'Run "tonearm failover status" to see which instances are in sync.',
  NO_COORDINATOR: 'Run "tonearm failover status" to see which instances do not respond.',
  PROVIDER_UNAVAILABLE:
    'The current leaders keep serving in the meantime. See "tonearm failover status".',
  PROMOTION_PENDING: 'See "tonearm failover status".',
};

const releaseSchema = z.object({
  runtimeVersion: z.string(),
  capabilities: z.array(z.string()).readonly().optional(),
});
type Release = z.infer<typeof releaseSchema>;

const withheldSchema = z.object({ withheld: z.string() });
const leftOutSchema = z.object({ leftOut: z.array(z.string()).min(1) });
const senders = new WeakMap<AdminTarget, Send>();
const releases = new WeakMap<AdminTarget, Release>();

/** The request got no response, so it may or may not have been carried out. */
export class NoResponse extends CommandError {
  /** The system's code for the failure, such as `ECONNREFUSED`, or an empty string. */
  readonly code: string;

  constructor(message: string, code: string) {
    super(message);
    this.code = code;
  }

  /** Whether nothing listens at the address, so that the request has certainly not been carried out. */
  get wasRefused(): boolean {
    return this.code === 'ECONNREFUSED' || this.code === 'ENOENT';
  }

  get isUntrusted(): boolean {
    return UNKNOWN_CA.test(this.code);
  }
}

/** The response was not in the format of an instance. */
class UnknownResponse extends CommandError {}

/** The instance responded with an error. */
export class Refusal extends CommandError {
  override readonly body: ErrorBody;

  constructor(message: string, body: ErrorBody) {
    super(message);
    this.body = body;
  }
}

export function isRefusal(error: unknown, code: string): boolean {
  return error instanceof Refusal && error.body.code === code;
}

/**
 * Calls an operation. It asks for the instance's release before a request that may change something or reach a role's
 * route. A plain read needs no such round trip, so the release only serves to explain its failure.
 */
export async function callAdmin<T>(target: AdminTarget, call: AdminCall<T>): Promise<T> {
  const { method, headers, since, signal, suitsAnyRelease = false } = call;
  const mayReachRole = (headers ?? since) !== undefined;
  if (!suitsAnyRelease && (method !== 'GET' || mayReachRole))
    await requireRelease(target, since, signal).catch((reason: unknown) => {
      // An instance that fails to build its status must still take the command that repairs it.
      if (!isRefusal(reason, 'INTERNAL')) throw reason;
    });
  try {
    return await exchange(target, call);
  } catch (error) {
    if (isMisunderstanding(error))
      await requireRelease(target, since, signal).catch((reason: unknown) => {
        if (isRefusal(reason, 'NOT_SUPPORTED')) throw reason;
      });
    throw error;
  }
}

function isMisunderstanding(error: unknown): boolean {
  const codes = ['NOT_FOUND', 'REQUEST_INVALID'];
  return error instanceof UnknownResponse || codes.some((code) => isRefusal(error, code));
}

/** Throws if the instance is older than 0.6.0, or than the release `since`. It asks a suitable instance only once. */
export async function requireRelease(
  target: AdminTarget,
  since?: string,
  signal?: AbortSignal,
): Promise<void> {
  const status = requestOf(instanceOperations.getStatus, { extended: true, membership: false });
  const release =
    releases.get(target) ??
    (await exchange(target, { ...status, answer: releaseSchema, ...(signal && { signal }) }));
  rememberRelease(target, release);
  const { runtimeVersion: version, capabilities } = release;
  if (isTooOld(capabilities)) throw notSupported(describeTooOld(`the instance at ${target.url}`));
  if (since !== undefined && version.localeCompare(since, 'en', { numeric: true }) < 0)
    throw notSupported(
      `the instance at ${target.url} runs Tonearm ${version}, and this needs ${since} or later: upgrade it, or choose an upgraded instance with --url`,
    );
}

/** Spares `requireRelease` its request, given the extended status that a command has read anyway. */
export function rememberRelease(target: AdminTarget, status: Release): void {
  if (!isTooOld(status.capabilities)) releases.set(target, status);
}

export function describeTooOld(instance: string): string {
  return `${instance} runs a Tonearm older than 0.6.0: use the tonearm command of its own release, or upgrade the cluster to 0.6.0 first`;
}

function notSupported(message: string): Refusal {
  return new Refusal(`${message} (NOT_SUPPORTED)`, { code: 'NOT_SUPPORTED', message });
}

/** Sends one request and parses its response, whatever the instance's release is. */
export async function exchange<T>(
  target: AdminTarget,
  { method, path, body, text = textOf(body), answer, signal, headers }: AdminCall<T>,
): Promise<T> {
  const { url } = target;
  const response = await send(target, path, {
    method,
    signal: signal ?? AbortSignal.timeout(TIMEOUT_MS),
    headers: {
      ...headers,
      authorization: target.authorization,
      ...(text === undefined
        ? {}
        : { 'content-type': `application/${body === undefined ? 'yaml' : 'json'}` }),
    },
    ...(text === undefined ? {} : { body: text }),
  });
  const isText = response.type === 'application/yaml';
  const said: unknown = await (isText ? response.text() : response.json()).catch(() => undefined);
  if (!response.ok) throw refusal(`${url}${path}`, response.status, said);
  const parsed = answer.safeParse(said);
  printNotes(said);
  if (parsed.success) return parsed.data;
  throw new UnknownResponse(
    `${url}${path} returned an unexpected response: check that it is the HTTP port of an instance of the same version`,
  );
}

function printNotes(said: unknown): void {
  // Any result may say what the caller's grants leave out, and no command may present it as complete.
  const { data: note } = withheldSchema.safeParse(said);
  if (note !== undefined) notify(`Note: ${printable(note.withheld)}`);
  const { extensions } = Object(said) as { readonly extensions?: unknown };
  const { data: change } = leftOutSchema.safeParse(extensions ?? said);
  if (change !== undefined)
    notify(
      `Note: These instances are down, and get the change when they return: ${printable(change.leftOut.join(', '))}.`,
    );
}

/** Opens a route that sends server-sent events, and returns its body. */
export async function openAdminStream(
  target: AdminTarget,
  path: string,
  lastEventId?: string,
): Promise<Readable> {
  const resume = lastEventId === undefined ? {} : { 'last-event-id': lastEventId };
  const headers = { authorization: target.authorization, ...resume };
  const response = await send(target, path, { headers });
  if (response.type === 'text/event-stream') return response.body;
  throw refusal(
    `${target.url}${path}`,
    response.status,
    await response.json().catch(() => undefined),
  );
}

function textOf(body: unknown): string | undefined {
  return body === undefined ? undefined : JSON.stringify(body);
}

export async function send(target: AdminTarget, path: string, init: HttpRequest): Promise<Reply> {
  const { session, kubernetesUser } = target;
  const headers = { ...init.headers };
  if (kubernetesUser !== undefined)
    headers[KUBERNETES_USER_HEADER] = encodeURIComponent(
      kubernetesUser.slice(0, 200).toWellFormed(),
    );
  if (session === undefined || !('authorization' in headers))
    return transmit(target, path, { ...init, headers });
  headers['authorization'] = await session.authorization();
  const response = await transmit(target, path, { ...init, headers });
  if (response.status !== 401 && response.status !== 403) return response;
  const said = errorBodySchema.safeParse(await response.json().catch(() => undefined)).data;
  if (response.status === 401)
    throw session.ended(`The instance at ${target.url} did not accept the session.`);
  if (said?.code === 'LOGIN_FAILED') throw session.ended(said.message);
  return response;
}

async function transmit(target: AdminTarget, path: string, init: HttpRequest): Promise<Reply> {
  try {
    const sender = senders.get(target) ?? senderFor(target);
    senders.set(target, sender);
    return await sender(path, init);
  } catch (error) {
    throw noResponse(target.url, error as Error);
  }
}

function senderFor({ url, tls, send: own }: AdminTarget): Send {
  return tls === undefined ? (own ?? sendTo(url)) : sendOverTls(new URL(url).host, tls);
}

function noResponse(url: string, error: Error): NoResponse {
  const { cause } = error;
  const { message, code = '' }: NodeJS.ErrnoException =
    cause instanceof Error && cause.message !== '' ? cause : error;
  const explanation = UNKNOWN_CA.test(code)
    ? `the certificate of ${url} is not trusted (${message}): pass the cluster's CA with --ca-file or in TONEARM_CA_FILE`
    : `no instance responds at ${url} (${message || code}): you can use the address of any instance of the cluster`;
  return new NoResponse(explanation, code);
}

export function refusal(address: string, status: number, said: unknown): CommandError {
  const { data } = errorBodySchema.safeParse(said);
  if (data === undefined) {
    return new UnknownResponse(
      `${address} responded with status ${status}: check that it is the HTTP port of an instance of the same version`,
    );
  }
  const help = HELP[data.code];
  return new Refusal(
    `${data.message} (${data.code})${help === undefined ? '' : `\n${help}`}`,
    data,
  );
}
