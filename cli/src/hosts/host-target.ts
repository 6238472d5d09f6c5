/**
 * Connects to the instances that are listed in `instances.yml`. An instance that has a Unix socket on this host is
 * reached through that socket, and any other over HTTP.
 */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { adminRequest, type InstanceStatus, TLS_FILES } from '@tonearm/runtime/internal/contract';
import { readCookieFile } from '@tonearm/runtime/internal/host';
import { CommandError } from '../command-error.ts';
import { callAdmin, NoResponse, rememberRelease } from '../connection/admin-client.ts';
import {
  type AdminTarget,
  authorizationOf,
  type CredentialOptions,
} from '../connection/admin-credentials.ts';
import { STATUS_TIMEOUT_MS } from '../connection/process-status.ts';
import { sendOverSocket } from '../connection/send-over.ts';
import { trustCaFile } from '../connection/trust.ts';
import { namesApplication, STATE_DIRECTORY } from '../target-options.ts';
import { type Application, instanceNamesOf, noInstances, openApplication } from './application.ts';
import { HostProcess } from './host-process.ts';
import { type ProjectOptions, readProject } from './project.ts';

export interface Reached {
  readonly name: string;
  readonly target: AdminTarget;
  readonly status: InstanceStatus;
}

export function socketTarget(socket: string): AdminTarget {
  return { url: `unix:${socket}:`, authorization: '', send: sendOverSocket(socket) };
}

export function hasApplication(options: ProjectOptions): boolean {
  return namesApplication(options) || existsSync(readProject(options).cfg);
}

/**
 * Whether a command should act on the instances of `instances.yml`. Callers check first for a running `tonearm up`. So
 * this only has to decide whether the user's options, or else the current folder, point to an application.
 */
export function meansApplication(
  options: ProjectOptions & { readonly state: string; readonly cluster?: string },
): boolean {
  const namesUp = options.state !== STATE_DIRECTORY || options.cluster !== undefined;
  return namesApplication(options) || (!namesUp && hasApplication(options));
}

/**
 * Finds an instance of `instances.yml` to send a command to. By default only instances on this host are tried, so that
 * a command does not reach a production cluster by accident. Those on other hosts are tried too if the user has passed
 * `--name`, `--cfg` or `--run-dir`.
 */
export async function findHostTarget(
  options: ProjectOptions & CredentialOptions & { readonly avoid?: readonly string[] },
): Promise<AdminTarget> {
  const { avoid = [] } = options;
  const application = openApplication(options);
  const names = instanceNamesOf(application).filter(
    (name) =>
      namesApplication(options) ||
      existsSync(new HostProcess(application.project, application.name, name).socket),
  );
  if (names.length === 0 && !namesApplication(options)) {
    const advice =
      'run "tonearm start -d" or "tonearm up", or name other instances with --url or --cfg';
    throw new CommandError(`no instance of ${application.name} runs here: ${advice}`, 2);
  }
  const usable = (await reachInstances(application, options, names)).filter(
    ({ name, status }) => ![name, status.name, status.uuid].some((one) => avoid.includes(one)),
  );
  if (usable.length > 0) return preferJoined(usable).target;
  throw new CommandError('this needs another running instance of the cluster');
}

/** Returns the instances that respond, in the order of the file. Throws if none does. */
export async function reachInstances(
  application: Application,
  options: CredentialOptions,
  names = instanceNamesOf(application),
): Promise<readonly Reached[]> {
  if (names.length === 0) throw noInstances(application);
  const targets = names.map((name) => ({ name, target: targetOf(application, name, options) }));
  const results = await Promise.allSettled(
    targets.map(async (one) => ({ ...one, status: await readStatus(one.target) })),
  );
  const reached = results.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  // The response may come from another application's instance that uses the same port. Such responses are dropped.
  const own = reached.filter(({ name, status }) => isSameInstance(application, name, status));
  if (own.length > 0) return own;
  const errors = results.flatMap((one) => (one.status === 'rejected' ? (one.reason as Error) : []));
  const cause = errors.find((error) => !(error instanceof NoResponse && error.wasRefused));
  const who =
    names.length === 1
      ? `${names.join()} does not respond`
      : `no instance of ${application.name} responds`;
  throw new CommandError(
    `${who}: ${cause?.message ?? 'run "tonearm start -d", or see "tonearm status"'}`,
  );
}

/** Prefers an instance that has joined the cluster, if any has. */
export function preferJoined(reached: readonly Reached[]): Reached {
  const rank = ({ status }: Reached): number =>
    Number(status.replicaSet !== null) + Number(status.state === 'RolesConfigured');
  return reached.reduce((best, one) => (rank(one) > rank(best) ? one : best));
}

function targetOf(application: Application, name: string, options: CredentialOptions): AdminTarget {
  const { socket } = new HostProcess(application.project, application.name, name);
  const isInFile = application.file.instanceNames(application.name).includes(name);
  if (existsSync(socket) || !isInFile) return socketTarget(socket);
  const { httpUri, clusterCookie, clusterCookieFile, tls } = application.file.instance(
    application.name,
    name,
  ).options;
  const [cookie = clusterCookie] = existsSync(clusterCookieFile)
    ? readCookieFile(clusterCookieFile)
    : [];
  const authorization = authorizationOf(options, process.env, cookie);
  if (tls?.clients !== 'required') return { url: `http://${httpUri}`, authorization };
  const own = path.join(tls.dir, TLS_FILES.instance.ca);
  trustCaFile(options.caFile ?? process.env['TONEARM_CA_FILE'] ?? (existsSync(own) ? own : ''));
  const named = tls.peerName === '' ? {} : { tls: { servername: tls.peerName } };
  return { url: `https://${httpUri}`, authorization, ...named };
}

function isSameInstance(
  { name: application, file, project }: Application,
  name: string,
  status: InstanceStatus,
): boolean {
  const own = new HostProcess(project, application, name);
  if (existsSync(own.socket)) return true;
  // This instance was started from this folder and has since stopped, so whatever responded on its port is some other
  // process.
  if (own.state === 'stopped') return false;
  return [name, file.instance(application, name).options.alias].includes(status.name);
}

async function readStatus(target: AdminTarget): Promise<InstanceStatus> {
  const call = adminRequest('getStatus', { extended: true });
  const status = await callAdmin(target, {
    ...call,
    signal: AbortSignal.timeout(STATUS_TIMEOUT_MS),
  });
  rememberRelease(target, status);
  return status;
}
