/** Shows in the `Degraded` condition that a resource of an instance is nearly full, without making it true. */
import { CAPACITY_TOPIC } from '@tonearm/runtime/internal';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import type { Fact } from './conditions.ts';

export function withCapacityWarning(degraded: Fact, { instances }: ClusterSnapshot): Fact {
  if (degraded.reason !== 'Healthy') return degraded;
  const [first, ...others] = instances
    .flatMap((instance) => statusOf(instance) ?? [])
    .flatMap(({ name, issues }) =>
      issues
        .filter(({ topic }) => topic === CAPACITY_TOPIC)
        .map(({ message }) => `Instance ${name}: ${message}`),
    );
  if (first === undefined) return degraded;
  const message = others.length > 0 ? `${first} And ${others.length} more.` : first;
  return { ...degraded, reason: 'CapacityLow', message };
}
