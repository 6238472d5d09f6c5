/**
 * Completes the commands in a message, so that they work as printed whatever the reader's current namespace is. This is
 * done once for all conditions, because many of them quote an instance, which does not know that it runs on Kubernetes.
 */
import { etcdName, podName } from '../resources/names.ts';

const KUBECTL =
  /\bkubectl (annotate|delete|describe|exec|get|logs|patch|scale) (?!(?:--overwrite )?-n )/g;
const TONEARM =
  /\btonearm (?:backup (?:create|list|restore-replica-set)|failover (?:pause|promote|resume|status)|rebalance (?:pause|remake|resume|status|unpin)|repair (?:buckets|disable|enable))(?![\w-]| --kubernetes )/g;
const ETCDCTL = /\betcdctl --endpoints (\S+) /g;

export function completeCommands(message: string, namespace: string, cluster: string): string {
  const member = podName(etcdName(cluster), 0);
  return (
    message
      // The managed etcd is reachable only in its pods, where etcdctl has its endpoint and rejects a second one.
      .replace(ETCDCTL, (command, endpoints: string) =>
        endpoints.includes(`//${member}.`) ? `kubectl exec ${member} -- etcdctl ` : command,
      )
      .replace(KUBECTL, `kubectl $1 -n ${namespace} `)
      .replace(TONEARM, `$& --kubernetes ${namespace}/${cluster}`)
  );
}
