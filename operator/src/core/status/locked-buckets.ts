/** Finds the buckets that take no writes, because a mutation with steps is stuck and has left them locked. */

import { hasCode } from '@tonearm/runtime/internal';
import type { Issue } from '@tonearm/runtime/internal/contract';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import { memberSets } from '../spec/wanted-sets.ts';
import type { Reason, Verdict } from '../verdict.ts';
import { explainReplicaSets } from './replica-set-facts.ts';

export const BUCKETS_LOCKED = 'BucketsLocked';

export function locksBuckets(issue: Issue): boolean {
  return hasCode(issue, 'intent-orphaned', 'intent-failed', 'intent-waiting');
}

/** The locks that need a person come first. The others end when the home of their mutation responds. */
export function findLockedBuckets({ instances }: ClusterSnapshot): readonly Reason[] {
  return instances
    .flatMap((instance) => statusOf(instance) ?? [])
    .flatMap(({ name, issues }) =>
      issues.filter(locksBuckets).map(
        (issue): Reason => ({
          reason: BUCKETS_LOCKED,
          message: `Instance ${name}: ${issue.message}`,
          isProven: !hasCode(issue, 'intent-waiting'),
        }),
      ),
    )
    .toSorted((a, b) => Number(b.isProven) - Number(a.isProven));
}

/** A lock that waits while a replica set is down only follows from that outage, which may be an expected one. */
export function reportLockedBuckets(snapshot: ClusterSnapshot): readonly Verdict[] {
  return findLockedBuckets(snapshot)
    .filter(
      ({ isProven }) =>
        isProven === true || explainReplicaSets(snapshot, memberSets(snapshot)) === undefined,
    )
    .map((locked) => ({ kind: 'complain', ...locked }));
}
