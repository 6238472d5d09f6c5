/** The target of `--kubernetes NAMESPACE/CLUSTER`. Its port forward ends with this process. */
import { CommandError } from '../command-error.ts';
import type { AdminTarget } from '../connection/admin-credentials.ts';
import { findScope } from './find-scope.ts';
import { Kubectl, type KubectlOptions } from './kubectl.ts';
import { reachScope } from './reach-pod.ts';

const USAGE = 2;

export async function findKubernetesTarget(
  reference: string,
  options: KubectlOptions,
): Promise<AdminTarget> {
  const [, namespace, cluster] = /^([a-z0-9][a-z0-9-]*)\/([a-z][a-z0-9-]*)$/.exec(reference) ?? [];
  if (cluster === undefined) {
    throw new CommandError('--kubernetes must be NAMESPACE/CLUSTER, such as default/shop', USAGE);
  }
  const kubectl = new Kubectl({ ...options, namespace });
  const { target } = await reachScope(kubectl, await findScope(kubectl, cluster));
  return target;
}
