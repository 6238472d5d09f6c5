/** Asks the pods of a managed etcd for their status, and reads its NetworkPolicy. */
import type { KubeObject, Pod } from '../api/kube-object.ts';
import { RESOURCES } from '../api/resources.ts';
import type { Cluster } from '../api/v1alpha1/cluster.ts';
import type { EtcdStatus } from '../core/etcd/facts.ts';
import { etcdPodEndpoint, isEtcdPod } from '../core/etcd/view.ts';
import { etcdName, namespaceOf } from '../core/resources/names.ts';
import type { EtcdAdmin } from '../ports/etcd-admin.ts';
import { type Kube, KubeError } from '../ports/kube.ts';

export async function observeEtcd(
  etcd: EtcdAdmin,
  cluster: Cluster,
  pods: readonly Pod[],
): Promise<ReadonlyMap<string, EtcdStatus>> {
  const ask = async (pod: Pod): Promise<readonly [string, EtcdStatus][]> => {
    const endpoint = etcdPodEndpoint(pod);
    const status = endpoint === undefined ? undefined : await etcd.status(endpoint);
    return status === undefined ? [] : [[pod.metadata.name, status]];
  };
  const replies = await Promise.all(pods.filter((pod) => isEtcdPod(cluster, pod)).map(ask));
  return new Map(replies.flat());
}

/** Read by name and not watched, so that an operator without the right to NetworkPolicies still starts. */
export async function readNetworkPolicies(
  kube: Kube,
  cluster: Cluster,
): Promise<readonly KubeObject[]> {
  const name = { name: etcdName(cluster.metadata.name), namespace: namespaceOf(cluster) };
  try {
    const found = await kube.get(RESOURCES.networkPolicies, name);
    return found === undefined ? [] : [found];
  } catch (error) {
    // The attempt to create it reports the missing right in a condition.
    if (error instanceof KubeError && error.status === 403) return [];
    throw error;
  }
}
