/** The scheduler's decision. It knows cordons, readiness, node selectors, pinned volumes and pod anti-affinity. */
import { listAt, numberAt, objectAt, textAt } from '../../../../cli/src/embedded/api/json.ts';
import { hasLabels, type Labels, type Pod } from '../../../../cli/src/embedded/node/objects.ts';
import { type ClusterNode, isNodeReady } from './objects.ts';

interface Placement {
  readonly pod: Pod;
  readonly pods: readonly Pod[];
  readonly nodes: readonly ClusterNode[];
  /** The nodes that hold the pod's bound volumes. */
  readonly pinnedTo: readonly string[];
}

export function chooseNode(
  placement: Placement,
): { readonly node: string } | { readonly message: string } {
  const { nodes } = placement;
  const obstacles = nodes.map((node) => obstacleOn(node, placement));
  const [best] = nodes
    .filter((_node, index) => obstacles[index] === undefined)
    .toSorted((left, right) => costOn(left, placement) - costOn(right, placement));
  if (best !== undefined) return { node: best.metadata.name };
  const counts = [...Map.groupBy(obstacles, String)].map(
    ([why, all]) => `${all.length} node(s) ${why}`,
  );
  return { message: `0/${nodes.length} nodes are available: ${counts.join(', ')}.` };
}

function obstacleOn(node: ClusterNode, placement: Placement): string | undefined {
  const { pod, pinnedTo } = placement;
  if (node.spec?.unschedulable === true) return 'were unschedulable';
  if (!isNodeReady(node)) return 'had untolerated taint {node.kubernetes.io/unreachable: }';
  if (!hasLabels(node, objectAt(pod.spec, 'nodeSelector') as Labels))
    return "didn't match Pod's node affinity/selector";
  if (pinnedTo.some((name) => name !== node.metadata.name))
    return "didn't match PersistentVolume's node affinity";
  const isRepelled = termsOf(pod, 'required').some((term) => countPeers(term, node, placement) > 0);
  return isRepelled ? "didn't match pod anti-affinity rules" : undefined;
}

function costOn(node: ClusterNode, placement: Placement): number {
  const load = placement.pods.filter(({ spec }) => spec.nodeName === node.metadata.name).length;
  return termsOf(placement.pod, 'preferred')
    .map(
      (one) =>
        (numberAt(one, 'weight') ?? 0) *
        countPeers(objectAt(one, 'podAffinityTerm'), node, placement),
    )
    .reduce((sum, cost) => sum + cost, load);
}

function termsOf({ spec }: Pod, kind: 'required' | 'preferred'): readonly unknown[] {
  return listAt(
    spec,
    'affinity',
    'podAntiAffinity',
    `${kind}DuringSchedulingIgnoredDuringExecution`,
  );
}

/** Counts the pods that an anti-affinity term selects in the node's topology domain. */
function countPeers(term: unknown, node: ClusterNode, { nodes, pods }: Placement): number {
  const key = textAt(term, 'topologyKey');
  const value = node.metadata.labels?.[key];
  if (value === undefined) return 0;
  const domain = nodes
    .filter((one) => hasLabels(one, { [key]: value }))
    .map((one) => one.metadata.name);
  const labels = objectAt(term, 'labelSelector', 'matchLabels') as Labels;
  return pods.filter((pod) => domain.includes(pod.spec.nodeName ?? '') && hasLabels(pod, labels))
    .length;
}
