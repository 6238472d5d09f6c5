/** Asks the pods of a managed etcd for their status. */
import type { Pod } from '../api/kube-object.ts';
import type { Cluster } from '../api/v1alpha1/cluster.ts';
import type { EtcdStatus } from '../core/etcd/facts.ts';
import { etcdPodEndpoint, isEtcdPod } from '../core/etcd/view.ts';
import type { TlsAccess } from '../ports/certificates.ts';
import type { EtcdAdmin } from '../ports/etcd-admin.ts';

export async function observeEtcd(
  etcd: EtcdAdmin,
  cluster: Cluster,
  pods: readonly Pod[],
  tls?: TlsAccess,
): Promise<ReadonlyMap<string, EtcdStatus>> {
  const ask = async (pod: Pod): Promise<readonly [string, EtcdStatus][]> => {
    const endpoint = etcdPodEndpoint(pod);
    const status = endpoint === undefined ? undefined : await etcd.status(endpoint, tls);
    return status === undefined ? [] : [[pod.metadata.name, status]];
  };
  const replies = await Promise.all(pods.filter((pod) => isEtcdPod(cluster, pod)).map(ask));
  return new Map(replies.flat());
}
