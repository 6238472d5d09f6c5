/** The DNS names in a cluster's certificates. */
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import {
  adminServiceName,
  ETCD_MEMBERS_MAX,
  etcdName,
  namespaceOf,
  podName,
  templateServiceName,
} from '../resources/names.ts';

/**
 * Returns the DNS name that instances expect in each other's certificates. The name is specific to the cluster, so a
 * certificate that the same CA issued to another cluster is rejected.
 */
export function peerName(cluster: Cluster): string {
  return `${cluster.metadata.name}.${namespaceOf(cluster)}.svc`;
}

export function instanceNames(cluster: Cluster): readonly string[] {
  const { name } = cluster.metadata;
  const namespace = namespaceOf(cluster);
  const services = [
    name,
    `*.${name}`,
    adminServiceName(name),
    ...cluster.spec.replicaSets.map((template) => templateServiceName(name, template.name)),
  ];
  const short = cluster.spec.tls?.serviceNames === 'Qualified' ? [] : ['', `.${namespace}`];
  const domains = [...short, `.${namespace}.svc`, `.${namespace}.svc.cluster.local`];
  const own = services.flatMap((service) => domains.map((domain) => `${service}${domain}`));
  return [...new Set([peerName(cluster), ...own, ...(cluster.spec.tls?.dnsNames ?? [])])];
}

/**
 * Returns the common name to request from cert-manager. An issuer that limits domains checks it like a DNS name. X.509
 * allows only 64 characters, so a longer name is left out.
 */
export function requestedCommonName(cluster: Cluster): string | undefined {
  if (cluster.spec.tls?.serviceNames !== 'Qualified') return cluster.metadata.name;
  const name = peerName(cluster);
  return name.length <= 64 ? name : undefined;
}

export function etcdServerName(cluster: Cluster): string {
  return `${etcdName(cluster.metadata.name)}.${namespaceOf(cluster)}.svc`;
}

export function etcdNames(cluster: Cluster): readonly string[] {
  const domain = etcdServerName(cluster);
  const members = Array.from(
    { length: ETCD_MEMBERS_MAX },
    (_, ordinal) => `${podName(etcdName(cluster.metadata.name), ordinal)}.${domain}`,
  );
  return [...members, domain];
}
