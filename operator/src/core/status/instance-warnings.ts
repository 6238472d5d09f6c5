/** Shows the warnings of instances in the `Degraded` condition, without making it true. */
import { CAPACITY_TOPIC } from '@tonearm/runtime/internal';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import type { Fact } from './conditions.ts';

/**
 * These topics report work that waits, such as stranded jobs, with the most urgent first. An ordinary rollout or
 * failover can raise them, so they keep the reason.
 */
const APPLICATION_TOPICS = [
  'disk-latency',
  'merge',
  'standby',
  'jobs',
  'streams',
  'schema',
  'migrations',
  'lost-rows',
  'clock',
];

/** A warning that says this must not hide one that needs action. */
const ROUTINE = 'This is normal during a rollout.';

export function withWarnings(degraded: Fact, snapshot: ClusterSnapshot): Fact {
  if (degraded.reason !== 'Healthy') return degraded;
  const capacity = warningsOf(snapshot, [CAPACITY_TOPIC]);
  if (capacity !== undefined) return { ...degraded, reason: 'CapacityLow', message: capacity };
  const application = warningsOf(snapshot, APPLICATION_TOPICS);
  return application === undefined ? degraded : { ...degraded, message: application };
}

function warningsOf({ instances }: ClusterSnapshot, topics: readonly string[]): string | undefined {
  const statuses = instances.flatMap((instance) => statusOf(instance) ?? []);
  const all = topics.flatMap((wanted) =>
    statuses.flatMap(({ name, issues }) =>
      issues
        .filter(({ topic }) => topic === wanted)
        .map(({ message }) => `Instance ${name}: ${message}`),
    ),
  );
  const [first, ...others] = all.toSorted(
    (a, b) => Number(a.includes(ROUTINE)) - Number(b.includes(ROUTINE)),
  );
  return first !== undefined && others.length > 0 ? `${first} And ${others.length} more.` : first;
}
