/** The DNS name and the IP address of an instance's pod. */
import type { Pod } from '../../api/kube-object.ts';
import { LABELS } from '../../api/names.ts';

/** Returns the host name that the pod's instance advertises to its peers. */
export function podHost({ metadata }: Pod): string {
  const cluster = metadata.labels?.[LABELS.cluster] ?? '';
  return `${metadata.name}.${cluster}.${metadata.namespace ?? 'default'}.svc`;
}

/**
 * Returns the pod's IP address, or undefined if it has none of its own. A pod that has ended still reports its address,
 * which another pod may have by now. Under `tonearm up`, all pods share the loopback address and differ by port.
 */
export function podIp({ status }: Pod): string | undefined {
  const { podIP = '', phase } = status ?? {};
  const hasEnded = phase === 'Succeeded' || phase === 'Failed';
  return hasEnded || podIP === '' || podIP === '127.0.0.1' ? undefined : podIP;
}
