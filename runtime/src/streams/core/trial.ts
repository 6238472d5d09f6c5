/**
 * Counts the deliveries of a stream on one replica set that were lost with their process.
 *
 * A batch is marked as running before its handler gets it, if it has an event from before this leader's term. Other
 * batches have been given to no earlier process, so a stream that keeps up writes no marks. When a marked batch is lost,
 * its events are delivered one at a time and alone. When one of those is lost too, the stream is held back.
 */
import type { Position, StoredBatch } from './batch.ts';

export interface Trial {
  readonly lost: number;
  /** The lease of the batch that a handler is running, or null if none is. */
  readonly running: string | null;
  /** The ends of the batch that was marked first. */
  readonly positions: readonly Position[];
  /** Describes the first event of the batch that was marked last. */
  readonly event: string;
}

const LOST_MAX = 2;

export function isHeldBack(trial: Trial | null): trial is Trial {
  return trial !== null && trial.lost >= LOST_MAX;
}

/** Returns the ends of the events that must be delivered one at a time, if there are any. */
export function suspectsOf(trial: Trial | null): readonly Position[] | undefined {
  return trial !== null && trial.lost > 0 ? trial.positions : undefined;
}

export function started(trial: Trial | null, { receipt, events }: StoredBatch): Trial {
  const [bucketId, number, , , , space] = events[0]?.[2] ?? [];
  return {
    lost: trial?.lost ?? 0,
    running: receipt.lease,
    positions: suspectsOf(trial) ?? receipt.positions,
    event: `event ${number} of bucket ${bucketId}, in space "${space}"`,
  };
}

/** The process has survived the batch, whether or not its handler succeeded. */
export function survived(trial: Trial | null, lease: string): Trial | null {
  if (trial?.running !== lease) return trial;
  return trial.lost === 0 ? null : { ...trial, running: null };
}

export function lost(trial: Trial): Trial {
  return { ...trial, lost: trial.lost + 1, running: null };
}

/** The events stay suspects, so a handler that is still broken costs only one more process. */
export function resumed(trial: Trial | null): Trial | null {
  return isHeldBack(trial) ? { ...trial, lost: LOST_MAX - 1 } : trial;
}
