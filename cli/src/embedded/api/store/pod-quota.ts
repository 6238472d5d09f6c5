/** Enforces a ResourceQuota's limit on the number of pods. Its other limits and its scopes are not supported. */
import { textAt, valueAt } from '../json.ts';
import type { KubernetesObject } from '../kubernetes-object.ts';

/** Returns why the quotas of a namespace admit no further pod, in the words of a real API server. */
export function findExceededQuota(
  quotas: readonly KubernetesObject[],
  pods: readonly KubernetesObject[],
): string | undefined {
  const running = pods.filter(
    (pod) => !['Succeeded', 'Failed'].includes(textAt(pod, 'status', 'phase')),
  );
  const usage = { pods: running.length, 'count/pods': pods.length };
  for (const quota of quotas) {
    for (const [name, used] of Object.entries(usage)) {
      const hard = Number(valueAt(quota, 'spec', 'hard', name) ?? Number.POSITIVE_INFINITY);
      if (used >= hard) {
        return `exceeded quota: ${quota.metadata.name}, requested: ${name}=1, used: ${name}=${used}, limited: ${name}=${hard}`;
      }
    }
  }
  return undefined;
}
