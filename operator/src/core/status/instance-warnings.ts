/** Shows the warnings of instances in the `Degraded` condition, without making it true. */

import { hasCode, hasTopic } from '@tonearm/runtime/internal';
import type { Issue } from '@tonearm/runtime/internal/contract';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import type { Fact } from './conditions.ts';

/**
 * These topics report what waits for a person, such as stranded jobs, with the most urgent first. An ordinary rollout
 * or failover can raise some of them, so they keep the reason.
 */
const APPLICATION_TOPICS = [
  'capacity',
  'disabled',
  'disk-latency',
  'merge',
  'standby',
  'jobs',
  'streams',
  'schema',
  'migrations',
  'lost-rows',
  'unsaved-rows',
  'clock',
];

export function withWarnings(degraded: Fact, snapshot: ClusterSnapshot): Fact {
  if (degraded.reason !== 'Healthy') return degraded;
  const all = snapshot.instances
    .flatMap((instance) => statusOf(instance) ?? [])
    .flatMap(({ name, issues }) =>
      issues.map((issue) => ({ ...issue, message: `Instance ${name}: ${issue.message}` })),
    );
  const capacity = summarize(all.filter((issue) => hasTopic(issue, 'capacity')));
  if (capacity !== undefined) return { ...degraded, reason: 'CapacityLow', message: capacity };
  const application = summarize(
    APPLICATION_TOPICS.flatMap((wanted) => all.filter(({ topic }) => topic === wanted)),
  );
  return application === undefined ? degraded : { ...degraded, message: application };
}

/** A warning that is normal during a rollout must not hide one that needs action. */
function summarize(issues: readonly Issue[]): string | undefined {
  const rank = (issue: Issue): number => Number(hasCode(issue, 'space-newer'));
  const [first, ...others] = issues
    .toSorted((a, b) => rank(a) - rank(b))
    .map(({ message }) => message);
  return first !== undefined && others.length > 0 ? `${first} And ${others.length} more.` : first;
}
