/** Reports a drain or a rebalancing that is blocked, which would otherwise count as progress forever. */
import { type InstanceStatus, isFrozen } from '@tonearm/runtime/contract';
import { planRollout } from '../rollout/plan-rollout.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import type { Verdict } from '../verdict.ts';

/** The rebalancer raises this issue after a minute. The figures are left out, because each change is a status write. */
const STANDSTILL =
  /buckets of group "(.+?)" need to move, but none has moved for \d+ seconds: (.*)$/s;

export function reportStuckBuckets(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { instances, config } = snapshot;
  const statuses = instances.flatMap((one) => statusOf(one) ?? []);
  const stuck = statuses.flatMap((status) => standstillsOf(status, config?.meta.version));
  if (stuck.length === 0 || isFrozen(config?.sections)) return [];
  // Buckets wait for a rolling update or an index build, and those have deadlines of their own.
  if (planRollout(snapshot).outdated.size > 0 || statuses.some(({ work }) => work !== undefined))
    return [];
  const advice = statuses
    .flatMap(({ issues }) => issues)
    .find(
      ({ topic, message }) => topic === 'schema' && message.includes('buckets cannot move'),
    )?.message;
  return stuck.map((cause) => ({
    kind: 'complain',
    reason: 'RebalancingBlocked',
    message: `${cause} ${advice ?? 'For details, run: tonearm rebalance status'}`,
    // The moves resume only a moment after their obstacle is gone.
    isProven: false,
  }));
}

/** A transfer that is merely slow has no error, and a pause is intended. */
function standstillsOf(
  { issues, rebalancers }: InstanceStatus,
  version: number | undefined,
): readonly string[] {
  const blocked = rebalancers
    .filter(({ configVersion }) => configVersion === version)
    .filter(
      ({ state, lastError }) => state === 'waiting' || (state === 'moving' && lastError !== null),
    );
  return issues.flatMap(({ message }) => {
    const [, group, why] = STANDSTILL.exec(message) ?? [];
    return blocked.some((view) => view.group === group)
      ? [`The buckets of group ${group} have stopped moving: ${why}`]
      : [];
  });
}
