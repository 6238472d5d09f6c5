/** Tracks the progress and speed of a rebalancing, and how long it has been stalled. */
import type { BucketMove } from '../../../contract/sharding.ts';
import type { ObservedReplicaSet } from './decide-rebalance.ts';

export interface RebalanceProgress {
  /** The number of buckets moved since the group was last balanced. */
  readonly moved: number;
  readonly bytes: number;
  readonly left: number;
  /** The values of `left` over the last few seconds, oldest first. */
  readonly samples: readonly { readonly atMs: number; readonly left: number }[];
  /**
   * When `left` last changed, or a source without an error last sent rows. The rebalancing has been stalled since then.
   * While `left` is 0, every update resets this time, so that a balanced group does not look stalled.
   */
  readonly changedMs: number;
  /** The totals that each source last reported, by pair of source and destination. */
  readonly sent: ReadonlyMap<string, Pick<BucketMove, 'bytes' | 'moved'>>;
}

/** The period over which speed is measured. It smooths out single transfers, but still follows changes in load. */
const SPEED_WINDOW_MS = 5000;

export function startProgress(nowMs: number): RebalanceProgress {
  return { moved: 0, bytes: 0, left: 0, samples: [], changedMs: nowMs, sent: new Map() };
}

/**
 * `planned` is the number of buckets left by this round's decision. Most rounds of a fast rebalancing make none, because
 * the counts do not add up. The sources' own counters then tell how far it has come.
 */
export function noteProgress(
  before: RebalanceProgress,
  nowMs: number,
  planned: number | undefined,
  replicaSets: readonly ObservedReplicaSet[],
): RebalanceProgress {
  const reported = replicaSets.flatMap(({ uuid, buckets }) =>
    (buckets?.moves ?? []).map((move) => [`${uuid} ${move.to}`, move] as const),
  );
  const sent = new Map([...before.sent, ...reported]);
  const growthOf = (field: 'bytes' | 'moved'): number =>
    reported.reduce((sum, [pair, { [field]: total }]) => {
      const known = before.sent.get(pair)?.[field] ?? 0;
      // A total below the previous report means that the source's counter has restarted, so the whole total is added.
      return sum + (total >= known ? total - known : total);
    }, 0);
  // Only a decision can say that nothing is left.
  const left = planned ?? Math.max(Math.min(1, before.left), before.left - growthOf('moved'));
  const begins = before.left === 0 && left > 0;
  const { moved, bytes } = begins ? { moved: 0, bytes: 0 } : before;
  // The copy of one large bucket can take minutes, during which `left` does not change.
  const isCopying = replicaSets.some(({ uuid, buckets }) =>
    buckets?.moves.some(
      ({ to, bytes: total, error }) =>
        error === null && total > (before.sent.get(`${uuid} ${to}`)?.bytes ?? total),
    ),
  );
  const recent = before.samples.filter(({ atMs }) => atMs >= nowMs - SPEED_WINDOW_MS);
  // If more buckets are left than before, as after a config change, the old samples are dropped so that the speed is
  // not negative.
  const samples = left > before.left ? [] : recent;
  return {
    // `left` also falls when orders are withdrawn. Counters that are seen for the first time may be from earlier moves.
    moved: moved + (before.samples.length === 0 ? 0 : growthOf('moved')),
    bytes: bytes + growthOf('bytes'),
    left,
    samples: [...samples, { atMs: nowMs, left }],
    changedMs: left === before.left && left > 0 && !isCopying ? before.changedMs : nowMs,
    sent,
  };
}

/** Estimates the remaining time from the recent speed. Returns null while nothing moves. */
export function secondsLeft({ samples, left }: RebalanceProgress): number | null {
  const [first] = samples;
  const last = samples.at(-1);
  if (left === 0 || first === undefined || last === undefined) return null;
  const moved = first.left - last.left;
  return moved <= 0 ? null : (left * (last.atMs - first.atMs)) / moved / 1000;
}
