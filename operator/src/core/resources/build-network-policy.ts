/**
 * Builds the NetworkPolicy of the instances. It is opt-in because policies are additive: in a namespace that denies all
 * traffic by default, creating this policy would allow traffic that was blocked before.
 */
import { LABELS } from '../../api/names.ts';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import type { NetworkClient } from '../../api/v1alpha1/network-policy.ts';
import type { Intent } from '../verdict.ts';
import { clusterLabels, instanceSelector } from './labels.ts';
import { AMBIENT_TUNNEL_PORT } from './mesh.ts';
import { namespaceOf, PORTS } from './names.ts';
import { ownerReference } from './owner.ts';

export function networkPolicyName(cluster: string): string {
  return `${cluster}-instances`;
}

export function operatorPeer(namespace: string): object {
  return {
    namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': namespace } },
    podSelector: { matchLabels: { [LABELS.partOf]: 'tonearm', [LABELS.component]: 'operator' } },
  };
}

export function buildNetworkPolicy(cluster: Cluster, operatorNamespace: string): Intent {
  const { name } = cluster.metadata;
  const { clients = [{ podLabels: {} }] } = cluster.spec.networkPolicy ?? {};
  // This rule opens all TCP ports to the clients, because applications may listen on ports of their own. It is left out
  // below if there are no clients, because an empty `from` would admit everyone.
  const forClients = { from: clients.map(peerOf), ports: [{ protocol: 'TCP' }] };
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: {
      name: networkPolicyName(name),
      namespace: namespaceOf(cluster),
      labels: clusterLabels(name, 'cluster'),
      ownerReferences: [ownerReference(cluster)],
    },
    spec: {
      podSelector: { matchLabels: instanceSelector(name) },
      policyTypes: ['Ingress'],
      ingress: [
        { from: [{ podSelector: { matchLabels: { [LABELS.cluster]: name } } }] },
        {
          from: [operatorPeer(operatorNamespace)],
          ports: [PORTS.http, AMBIENT_TUNNEL_PORT].map((port) => ({ protocol: 'TCP', port })),
        },
        ...(clients.length === 0 ? [] : [forClients]),
      ],
    },
  };
}

function peerOf({ cidr, podLabels, namespaceLabels }: NetworkClient): object {
  if (cidr !== undefined) return { ipBlock: { cidr } };
  return {
    ...(podLabels && { podSelector: selectorOf(podLabels) }),
    ...(namespaceLabels && { namespaceSelector: selectorOf(namespaceLabels) }),
  };
}

/**
 * Builds a label selector. An empty `matchLabels` is omitted, so that the selector equals what the API server stores.
 */
function selectorOf(matchLabels: Readonly<Record<string, string>>): object {
  return Object.keys(matchLabels).length === 0 ? {} : { matchLabels };
}
