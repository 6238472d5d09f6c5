/** Polls for events with `setImmediate`, since Node does not sleep while such a callback is pending. */
import { availableParallelism } from 'node:os';
import { systemClock } from '../clock.ts';
import type { EventPoller } from '../event-poller.ts';

/** A turn of the event loop takes one or two microseconds if it finds no event, and longer than this if it handles one. */
const EMPTY_TURN_MS = 0.005;

let emptyTurnsMs = 0;

/** The time for which this thread has polled without finding an event. Node counts it as busy. */
export function polledMs(): number {
  return emptyTurnsMs;
}

/**
 * Returns undefined if this process has fewer than two cores, which Node derives from its affinity and its cgroup's CPU
 * limit. Polling would then use up the time of the work that it waits for, or get the process throttled.
 */
export function createEventPoller(
  cores = availableParallelism(),
  nowMs = (): number => systemClock.monotonicMs(),
): EventPoller | undefined {
  if (cores < 2) return undefined;
  let untilMs = Number.NEGATIVE_INFINITY;
  let turnMs = 0;
  let isScheduled = false;
  const turn = (): void => {
    const beforeMs = turnMs;
    turnMs = nowMs();
    if (turnMs - beforeMs < EMPTY_TURN_MS) emptyTurnsMs += turnMs - beforeMs;
    isScheduled = turnMs < untilMs;
    if (isScheduled) setImmediate(turn);
  };
  return {
    start(mostMs) {
      untilMs = nowMs() + mostMs;
      if (!isScheduled) setImmediate(turn);
      isScheduled = true;
    },
    stop() {
      untilMs = Number.NEGATIVE_INFINITY;
    },
  };
}
