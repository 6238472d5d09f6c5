/** Reaches the admin API of a pod: through a port forward, or directly under `tonearm up`. */
import { createInterface } from 'node:readline';
import { CommandError } from '../command-error.ts';
import { send } from '../connection/admin-client.ts';
import type { AdminTarget } from '../connection/admin-credentials.ts';
import { SessionFile } from '../connection/session-file.ts';
import { withSession } from '../connection/sso-session.ts';
import { loopbackTarget, requiredTls, trustCaFile } from '../connection/trust.ts';
import { textOfSecret } from '../terminal/read-text.ts';
import { type Cluster, type Pod, rankPods, type Scope } from './find-scope.ts';
import type { Kubectl } from './kubectl.ts';

export interface Access {
  /** Returns the target for a pod at this loopback address. */
  readonly targetAt: (address: string) => AdminTarget;
  /** The cluster cookie, if requests are sent as `admin`. */
  readonly cookie?: string;
}

export interface ReachedPod extends Disposable {
  readonly target: AdminTarget;
  /** Resolves if the port forward ends. */
  readonly ended: Promise<unknown>;
}

const HTTP_PORT = 8081;
const PROBE_TIMEOUT_MS = 5000;

/** Uses the session of `tonearm login` if there is one, and otherwise the cluster cookie. */
export async function readAccess(kubectl: Kubectl, cluster: Cluster): Promise<Access> {
  const file = SessionFile.ofCluster(cluster.metadata);
  if (file.exists) {
    const anonymous = await readAnonymousAccess(kubectl, cluster);
    return { targetAt: (address) => withSession(anonymous.targetAt(address), file, true) };
  }
  const name = `${cluster.metadata.name}-cookie`;
  const [secret, read, kubernetesUser] = await Promise.all([
    kubectl.secret(name),
    readTls(kubectl, cluster),
    kubectl.user(),
  ]);
  const [cookie = ''] = textOfSecret(secret?.get('cookie') ?? '', 'cookie')
    .trim()
    .split(/\s/);
  if (cookie === '') throw new CommandError(`the Secret ${name} has no cookie yet`);
  const tls = requiredTls((key) => textOfSecret(read?.get(key) ?? '', key));
  const reported = kubernetesUser === '' ? {} : { kubernetesUser };
  return {
    cookie,
    targetAt: (address) => ({ ...loopbackTarget(address, cookie, tls), ...reported }),
  };
}

/** A person with a session may be unable to read any Secret. `TONEARM_CA_FILE` then says that the cluster requires TLS. */
export async function readAnonymousAccess(kubectl: Kubectl, cluster: Cluster): Promise<Access> {
  const read = await readTls(kubectl, cluster);
  const caFile = read === undefined ? (process.env['TONEARM_CA_FILE'] ?? '') : '';
  trustCaFile(caFile);
  const tls =
    caFile === ''
      ? requiredTls((key) => textOfSecret(read?.get(key) ?? '', key))
      : { servername: 'localhost' };
  return { targetAt: (address) => ({ ...loopbackTarget(address, '', tls), authorization: '' }) };
}

/** Returns undefined if the user may not read this Secret. They can still reach a cluster that does not require TLS. */
function readTls(kubectl: Kubectl, { metadata }: Cluster): ReturnType<Kubectl['secret']> {
  return kubectl.secret(`${metadata.name}-internal-tls`).then(
    (found) => found ?? new Map<string, string>(),
    () => undefined,
  );
}

/** Returns the loopback address of a pod under `tonearm up`, or undefined on real Kubernetes. */
export function localAddressOf({ metadata, status }: Pod): string | undefined {
  const address = metadata.annotations['tonearm.dev/http-address'] ?? '';
  return status.podIP === '127.0.0.1' && /^127\.0\.0\.1:\d+$/.test(address) ? address : undefined;
}

/** Connects to a pod's admin API. `port` is the local end of the port forward; 0 picks a free one. */
export async function reachPod(
  kubectl: Kubectl,
  pod: Pod,
  { targetAt }: Access,
  port = 0,
): Promise<ReachedPod> {
  const local = localAddressOf(pod);
  if (local !== undefined)
    return {
      target: targetAt(local),
      ended: new Promise(() => undefined),
      [Symbol.dispose]: () => undefined,
    };
  const ports = `${port || ''}:${HTTP_PORT}`;
  const { child, ended } = kubectl.spawn([
    'port-forward',
    '--address=127.0.0.1',
    `pod/${pod.metadata.name}`,
    ports,
  ]);
  for await (const line of createInterface(child.stdout)) {
    const address = /^Forwarding from (127\.0\.0\.1:\d+)/.exec(line)?.[1];
    if (address === undefined) continue;
    // kubectl's output is read and discarded from now on. kubectl prints a line for each forwarded connection, and
    // would block once the pipe was full.
    setImmediate(() => child.stdout.resume());
    return { target: targetAt(address), ended, [Symbol.dispose]: () => void child.kill() };
  }
  throw (await ended) ?? new CommandError(`the port forward to ${pod.metadata.name} has ended`);
}

/** Connects to the first pod that responds among those of `scope`, which is a cluster, a replica set or one pod. */
export async function reachScope(
  kubectl: Kubectl,
  scope: Scope,
  access?: Access,
  port = 0,
): Promise<ReachedPod> {
  const pods = rankPods(scope);
  const known = access ?? (await readAccess(kubectl, scope.cluster));
  let failure = '';
  for (const pod of pods) {
    let reached: ReachedPod | undefined;
    try {
      reached = await reachPod(kubectl, pod, known, port);
      const response = await send(reached.target, '/health/live', {
        signal: AbortSignal.timeout(PROBE_TIMEOUT_MS),
      });
      await response.bytes();
      return reached;
    } catch (error) {
      reached?.[Symbol.dispose]();
      failure = (error as Error).message;
    }
  }
  throw new CommandError(`no pod of ${scope.name} responds: ${failure}`);
}
