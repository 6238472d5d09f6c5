/** Names the nodes that are not ready, if pods of the cluster have stopped responding on them. */
import { quote } from '../../pods/pod-faults.ts';
import { adviseReplacement } from '../../repair/advice.ts';
import { pvcName } from '../../resources/names.ts';
import { type ClusterSnapshot, statusOf } from '../../snapshot.ts';
import type { Verdict } from '../../verdict.ts';

const COMMANDS_MAX = 3;

export function reportNodes(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { pods, instances, etcdStatuses, unreadyNodes = [] } = snapshot;
  const responds = (pod: string): boolean =>
    etcdStatuses.has(pod) ||
    instances.some((one) => one.podName === pod && statusOf(one) !== undefined);
  return [...unreadyNodes]
    .toSorted(([a], [b]) => a.localeCompare(b))
    .flatMap(([node, condition]): Verdict[] => {
      const silent = pods
        .filter(({ spec, metadata }) => spec.nodeName === node && !responds(metadata.name))
        .map(({ metadata }) => metadata.name);
      if (silent.length === 0) return [];
      const advice = silent
        .filter((pod) => snapshot.volumes?.get(pvcName(pod))?.node?.name === node)
        .toSorted()
        .slice(0, COMMANDS_MAX)
        .map((pod) => adviseReplacement(snapshot, pod, `To give ${pod} a new volume now`));
      const message = `Node ${node} is not ready${quote(condition.message)}, and there is no response from ${silent.toSorted().join(', ')}; see kubectl describe node ${node}. If the node is permanently lost, make sure that it is switched off, and run kubectl delete node ${node}.${advice.join('')}`;
      return [{ kind: 'complain', reason: 'NodeNotReady', message }];
    });
}
