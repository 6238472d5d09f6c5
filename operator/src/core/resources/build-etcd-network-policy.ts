/**
 * Builds the NetworkPolicy that lets only the cluster's own pods and the operator connect to the managed etcd. Without
 * TLS, this policy is etcd's only protection.
 */
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import type { Intent } from '../verdict.ts';
import { etcdSelector } from './build-etcd.ts';
import { operatorPeer } from './build-network-policy.ts';
import { clusterLabels, instanceSelector } from './labels.ts';
import { AMBIENT_TUNNEL_PORT } from './mesh.ts';
import { etcdName, namespaceOf, PORTS } from './names.ts';
import { ownerReference } from './owner.ts';

export function buildEtcdNetworkPolicy(cluster: Cluster, operatorNamespace: string): Intent {
  const { name } = cluster.metadata;
  const members = { podSelector: { matchLabels: etcdSelector(cluster) } };
  const instances = { podSelector: { matchLabels: instanceSelector(name) } };
  const operator = operatorPeer(operatorNamespace);
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: {
      name: etcdName(name),
      namespace: namespaceOf(cluster),
      labels: clusterLabels(name, 'etcd'),
      ownerReferences: [ownerReference(cluster)],
    },
    spec: {
      ...members,
      policyTypes: ['Ingress'],
      ingress: [
        { from: [instances, members, operator], ports: tcp(PORTS.etcdClient, AMBIENT_TUNNEL_PORT) },
        { from: [members], ports: tcp(PORTS.etcdPeer, PORTS.etcdPeerTls) },
        // The metrics port is open to everyone, because it serves only health checks and metrics.
        { ports: tcp(PORTS.etcdMetrics) },
      ],
    },
  };
}

function tcp(...ports: readonly number[]): readonly object[] {
  return ports.map((port) => ({ protocol: 'TCP', port }));
}
