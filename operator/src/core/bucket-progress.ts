/**
 * How far moving buckets have come, as people are told.
 *
 * Buckets move by the hundred in a second, and each write to the Kubernetes API wakes up everyone who watches. So what
 * was told before holds until a good part more has moved.
 */
import type { RebalancerView } from '@tonearm/runtime/contract';
import type { BucketProgress } from '../api/v1alpha1/bucket-progress.ts';
import type { ClusterSnapshot } from './snapshot.ts';
import { POLL_MS } from './verdict.ts';

/** So many times at most is somebody told of a move, however many buckets it has and however long it takes. */
const STEPS = 20;

export function measureProgress(
  left: number,
  rebalancer: RebalancerView | undefined,
  before: BucketProgress | undefined,
): BucketProgress {
  const buckets = Math.max(before?.buckets ?? 0, left);
  const seconds = secondsLeftOf(rebalancer);
  if (seconds === undefined) return { buckets, left };
  if (before !== undefined && isNear({ before: before.left, now: left }, buckets)) return before;
  return { buckets, left, secondsLeft: Math.max(1, Math.round(seconds)) };
}

/** Undefined while nothing moves, and at the end: what is told then may stand for long, and is exact. */
export function secondsLeftOf(rebalancer: RebalancerView | undefined): number | undefined {
  const isMoving = rebalancer?.state === 'moving' && rebalancer.left > 0;
  return isMoving ? (rebalancer.secondsLeft ?? undefined) : undefined;
}

/** The end is told exactly. */
export function isNear(
  { before, now }: { readonly before: number; readonly now: number },
  all: number,
): boolean {
  return now === before || (now > 0 && before > 0 && Math.abs(now - before) * STEPS < all);
}

/** Instances are asked this often meanwhile, but not more than fifty a second. */
export function pollWhileMoving({ instances }: Pick<ClusterSnapshot, 'instances'>): number {
  return Math.min(Math.max(POLL_MS, instances.length * 20), 10_000);
}

export function tellProgress({ buckets, left, secondsLeft }: BucketProgress): string {
  const duration = secondsLeft === undefined ? '' : `, about ${tellDuration(secondsLeft)}`;
  return `${left} of ${buckets} buckets left${duration}`;
}

function tellDuration(seconds: number): string {
  if (seconds < 100) return `${seconds} s`;
  return seconds < 6000 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3600)} h`;
}
