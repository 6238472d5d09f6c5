/** How far a rebalancing is, how fast it goes, and since when it does not. Pure. */
import type { ObservedReplicaSet } from './decide-rebalance.ts';

export interface RebalanceProgress {
  /** Since it was balanced last. */
  readonly moved: number;
  readonly bytes: number;
  readonly left: number;
  /** When `left` was what, oldest first, of the last seconds. */
  readonly samples: readonly { readonly atMs: number; readonly left: number }[];
  /** When a bucket was last seen to have moved, or nothing to be left. */
  readonly changedMs: number;
  /** What each source has told of each destination. */
  readonly sent: ReadonlyMap<string, number>;
}

/** Long enough to even out single transfers, short enough to follow the load. */
const SPEED_WINDOW_MS = 5000;

export function startProgress(nowMs: number): RebalanceProgress {
  return { moved: 0, bytes: 0, left: 0, samples: [], changedMs: nowMs, sent: new Map() };
}

export function noteProgress(
  before: RebalanceProgress,
  nowMs: number,
  left: number,
  replicaSets: readonly ObservedReplicaSet[],
): RebalanceProgress {
  const begins = before.left === 0 && left > 0;
  const { moved, bytes } = begins ? { moved: 0, bytes: 0 } : before;
  const sent = new Map(
    replicaSets.flatMap(({ uuid, buckets }) =>
      (buckets?.moves ?? []).map((move) => [`${uuid} ${move.to}`, move.bytes] as const),
    ),
  );
  let added = 0;
  for (const [move, total] of sent) {
    const known = before.sent.get(move) ?? 0;
    // A source that counts anew has sent at least what it tells.
    added += total >= known ? total - known : total;
  }
  const recent = before.samples.filter(({ atMs }) => atMs >= nowMs - SPEED_WINDOW_MS);
  // More to do, by another config, is no step back.
  const samples = left > before.left ? [] : recent;
  return {
    moved: moved + Math.max(0, before.left - left),
    bytes: bytes + added,
    left,
    samples: [...samples, { atMs: nowMs, left }],
    changedMs: left === before.left && left > 0 ? before.changedMs : nowMs,
    sent,
  };
}

/** At the speed of the last seconds; null while nothing moves. */
export function secondsLeft({ samples, left }: RebalanceProgress): number | null {
  const [first] = samples;
  const last = samples.at(-1);
  if (left === 0 || first === undefined || last === undefined) return null;
  const moved = first.left - last.left;
  return moved <= 0 ? null : (left * (last.atMs - first.atMs)) / moved / 1000;
}
