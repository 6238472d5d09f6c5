/**
 * Completes the commands in a message, so that they work as printed whatever the reader's current namespace is. This is
 * done once for all conditions, because many of them quote an instance, which does not know that it runs on Kubernetes.
 */
import { withPluginCommands } from '@tonearm/runtime/internal';
import { etcdName, podName } from '../resources/names.ts';

const KUBECTL =
  /\bkubectl (annotate|delete|describe|exec|get|logs|patch|scale|tonearm (?:logs|promote|replace|restart|status)) (?!(?:--overwrite )?-n )/g;
const REMEDY = /\bkubectl (?!describe |get |logs |tonearm (?:\w+ )?(?:list|logs|status)\b)/;
const ETCDCTL = /\betcdctl --endpoints (\S+) /g;

export function completeCommands(message: string, namespace: string, cluster: string): string {
  const member = podName(etcdName(cluster), 0);
  return (
    withPluginCommands(message, namespace, cluster)
      // The managed etcd is reachable only in its pods, where etcdctl has its endpoint and rejects a second one.
      .replace(ETCDCTL, (command, endpoints: string) =>
        endpoints.includes(`//${member}.`) ? `kubectl exec ${member} -- etcdctl ` : command,
      )
      .replace(KUBECTL, `kubectl $1 -n ${namespace} `)
  );
}

/** Returns whether a completed message has a command that changes something. */
export function hasRemedy(message: string): boolean {
  return REMEDY.test(message);
}
