/**
 * Keeps a new cluster from being `Degraded` on its way to `Ready`. All its instances load their roles at the same moment,
 * so some requests time out. Argo CD would take that for a failed deployment.
 */
import type { ClusterSnapshot } from '../snapshot.ts';
import { type Verdict, wait } from '../verdict.ts';

/** How long after the bootstrap a timeout counts as part of the start. */
const FIRST_START_MS = 60_000;
const TIMEOUTS = new Set(['InstanceSilent', 'StateProviderUnreachable']);

/** Turns the complaints about timeouts into waits while the cluster starts for the first time. */
export function withFirstStartAwaited(
  snapshot: ClusterSnapshot,
  verdicts: readonly Verdict[],
): readonly Verdict[] {
  if (!isFirstStart(snapshot)) return verdicts;
  return verdicts.map((verdict) => {
    const { kind, reason, message } = verdict;
    return kind === 'complain' && TIMEOUTS.has(reason) ? wait(reason, message) : verdict;
  });
}

function isFirstStart({ cluster, nowMs }: ClusterSnapshot): boolean {
  const conditions = cluster.status?.conditions ?? [];
  const ready = conditions.find(({ type }) => type === 'Ready');
  const bootstrapped = conditions.find(({ type }) => type === 'Bootstrapped');
  if (ready?.status !== 'False' || bootstrapped === undefined) return false;
  if (bootstrapped.status !== 'True') return true;
  const bootstrappedMs = Date.parse(bootstrapped.lastTransitionTime);
  const hasServed = Date.parse(ready.lastTransitionTime) >= bootstrappedMs;
  return !hasServed && nowMs - bootstrappedMs < FIRST_START_MS;
}
