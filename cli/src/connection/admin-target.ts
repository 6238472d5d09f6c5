/**
 * Finds the instance that a command talks to, and the credentials to log in with. The instance is the one at `--url`,
 * one of a local `tonearm up` cluster, or one that is listed in `instances.yml`. Any instance will do, because each one
 * serves the whole admin API.
 */

import { z } from 'zod';
import { CommandError } from '../command-error.ts';
import type { ProjectOptions } from '../hosts/project.ts';
import { namesApplication } from '../target-options.ts';
import { textOfSecret } from '../terminal/read-text.ts';
import {
  type AdminTarget,
  authorizationOf,
  type CredentialOptions,
  overridesSession,
} from './admin-credentials.ts';
import { localServer, readLocal } from './local-api.ts';
import { sendTo } from './send-over.ts';
import { SessionFile } from './session-file.ts';
import { withSession } from './sso-session.ts';
import { loopbackTarget, readRequiredTls, trustCaFile } from './trust.ts';

export interface TargetOptions extends ProjectOptions {
  readonly url?: string;
  readonly cookieFile?: string;
  readonly caFile?: string;
  readonly cluster?: string;
  /** A cluster on Kubernetes, as `NAMESPACE/CLUSTER`. */
  readonly kubernetes?: string;
  /** The kubeconfig context of `kubernetes`. Default: the current one. */
  readonly context?: string;
  readonly kubeconfig?: string;
  readonly state: string;
  /** The names of instances in `instances.yml` that must not receive the request, such as those being expelled. */
  readonly avoid?: readonly string[];
}

export type { AdminTarget };

const USAGE = 2;
const PROBE_TIMEOUT_MS = 2000;

const podsSchema = z.object({
  items: z.array(
    z.object({
      metadata: z.object({
        namespace: z.string(),
        labels: z.record(z.string(), z.string()).default({}),
        annotations: z.record(z.string(), z.string()).default({}),
      }),
    }),
  ),
});
const secretSchema = z.object({ data: z.object({ cookie: z.string() }) });

interface LocalInstance {
  readonly cluster: string;
  readonly namespace: string;
  readonly address: string;
}

export async function findTarget(
  options: TargetOptions,
  environment: NodeJS.ProcessEnv,
): Promise<AdminTarget> {
  if (options.kubernetes !== undefined) {
    const { findKubernetesTarget } = await import('../kubectl/kubernetes-target.ts');
    return findKubernetesTarget(options.kubernetes, options);
  }
  if (options.context !== undefined) throw new CommandError('--context needs --kubernetes', USAGE);
  if (options.url !== undefined)
    return targetOfUrl(addressOf(options.url, options, environment), options, environment);
  const server = namesApplication(options) ? undefined : localServer(options.state);
  if (server === undefined) {
    const { findHostTarget, meansApplication } = await import('../hosts/host-target.ts');
    if (meansApplication(options)) return findHostTarget(options);
    throw new CommandError(
      `"tonearm up" is not running in ${options.state}: specify an instance with --url http://HOST:8081 ` +
        '(on Kubernetes, run "kubectl port-forward" first)',
      USAGE,
    );
  }
  const instances = await instancesOf(server);
  const { cluster, namespace } = pickCluster(instances, options.cluster);
  const own = instances.filter((one) => one.cluster === cluster && one.namespace === namespace);
  return localTarget(server, { cluster, namespace, address: await firstThatAnswers(own, cluster) });
}

/** Returns a target for each pod of a cluster in `tonearm up`, whether or not it responds. */
export async function findLocalTargets(
  server: string,
  namespace: string,
  cluster: string,
): Promise<readonly AdminTarget[]> {
  const own = (await instancesOf(server)).filter(
    (one) => one.cluster === cluster && one.namespace === namespace,
  );
  const targets = await Promise.allSettled(own.map((one) => localTarget(server, one)));
  return targets.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
}

async function localTarget(
  server: string,
  { cluster, namespace, address }: LocalInstance,
): Promise<AdminTarget> {
  const secret = `${server}/api/v1/namespaces/${namespace}/secrets/${cluster}-cookie`;
  const { data } = secretSchema.parse(await readLocal(secret));
  const tls = await readRequiredTls(secret.replace(/cookie$/, 'internal-tls'));
  return loopbackTarget(address, textOfSecret(data.cookie, 'cookie'), tls);
}

/** Checks the value of `--url`, and makes this process trust the CA that goes with it. */
export function addressOf(
  url: string,
  options: CredentialOptions,
  environment: NodeJS.ProcessEnv,
): string {
  trustCaFile(options.caFile ?? environment['TONEARM_CA_FILE'] ?? '');
  return checkedUrl(url);
}

export function targetOfUrl(
  url: string,
  options: CredentialOptions,
  environment: NodeJS.ProcessEnv,
): AdminTarget {
  const file = SessionFile.ofUrl(url);
  if (!overridesSession(options, environment) && file.exists)
    return withSession({ url, authorization: '' }, file, false);
  return { url, authorization: authorizationOf(options, environment) };
}

function checkedUrl(text: string): string {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    throw new CommandError(
      `--url must be an address such as http://127.0.0.1:8081, not "${text}"`,
      USAGE,
    );
  }
  return text.replace(/\/+$/, '');
}

async function instancesOf(server: string): Promise<readonly LocalInstance[]> {
  const { items } = podsSchema.parse(await readLocal(`${server}/api/v1/pods`));
  return items.flatMap(({ metadata: { namespace, labels, annotations } }) => {
    const cluster = labels['tonearm.dev/cluster'];
    const address = annotations['tonearm.dev/http-address'];
    return cluster === undefined || address === undefined ? [] : [{ cluster, namespace, address }];
  });
}

/** Picks the cluster that `wanted` names as `NAME` or `NAMESPACE/NAME`. If none is named, there must be exactly one. */
export function pickCluster(
  instances: readonly Omit<LocalInstance, 'address'>[],
  wanted: string | undefined,
): { readonly cluster: string; readonly namespace: string } {
  const byName = new Map(instances.map((one) => [`${one.namespace}/${one.cluster}`, one]));
  const names = [...byName.keys()];
  const fits = names.filter(
    (name) => wanted === undefined || name === wanted || name.endsWith(`/${wanted}`),
  );
  const found = fits.length === 1 ? byName.get(fits[0] ?? '') : undefined;
  if (found !== undefined) return found;
  const known = names.length === 0 ? 'no cluster has instances here yet' : names.join(', ');
  if (wanted === undefined || fits.length > 1) {
    throw new CommandError(`choose a cluster with --cluster NAMESPACE/NAME: ${known}`, USAGE);
  }
  throw new CommandError(`there is no cluster "${wanted}" here: ${known}`, USAGE);
}

async function firstThatAnswers(
  instances: readonly LocalInstance[],
  cluster: string,
): Promise<string> {
  let notReady: string | undefined;
  for (const { address } of instances) {
    const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS);
    const answer = await sendTo(`http://${address}`)('/health/ready', { signal }).catch(
      () => undefined,
    );
    answer?.body.resume();
    if (answer?.ok === true) return address;
    // An instance that is not ready (status 503) may have lost its volume, and with it the cluster's config. So it is
    // used only if no instance is ready.
    if (answer?.status === 503) notReady ??= address;
  }
  if (notReady !== undefined) return notReady;
  throw new CommandError(`no instance of ${cluster} responds: see "tonearm status"`);
}
