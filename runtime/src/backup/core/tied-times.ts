/**
 * Keeps restores to a point in time right when rows were archived during a tie between clocks.
 *
 * Rows are then dated by the agreed time, which is the earliest candidate that is at most `SKEW_MS` before the archive's
 * end. The archive's time stands still until that clock has passed it, so it never goes back, and is right if that clock
 * is. If a later clock was right, the times are too early, and a restore would include writes from after its time. So the
 * head records an open tie, and the leader that sees it end records the period as misdated unless the agreed time has
 * proven right. A restore makes up for a small error by stopping that much earlier. A large error makes the period a gap,
 * because the end of a tie does not tell its exact size.
 */
import { describeDuration } from '../../contract/clock-skew.ts';
import type { Evidence, SetEvidence } from './evidence.ts';
import type { Gap } from './gap.ts';
import type { Head } from './layout.ts';

type Ties = Pick<Head, 'tie' | 'misdated'>;
type Misdated = NonNullable<Head['misdated']>;

export interface Dating {
  readonly nowMs: number;
  /** How far the latest candidate is ahead of `nowMs`, or 0 if none is. */
  readonly leadMs: number;
  /** How far the time has jumped since the head was written, or undefined if another process or term wrote it. */
  readonly stepMs: number | undefined;
}

/** The clocks of two leaders may differ by this much. */
export const SKEW_MS = 10_000;
/** Readings of other clocks scatter by less than this. */
const SCATTER_MS = 2000;
const PERIODS_MAX = 16;

/** Whether the archive ends so far in the future that it was dated by wrong clocks, and so is no bound for new rows. */
export function isInFuture({ untilMs }: Head, nowMs: number): boolean {
  return untilMs > nowMs + SKEW_MS;
}

/** Returns what the next head says about ties. */
export function followTie(head: Head, dating: Dating): Ties {
  const { tie, misdated, untilMs } = head;
  const { nowMs, leadMs } = dating;
  if (leadMs > 0) {
    const sinceMs = tie?.sinceMs ?? (untilMs > 0 ? untilMs + 1 : nowMs);
    return { tie: { sinceMs, leadMs, leadMsMax: Math.max(leadMs, tie?.leadMsMax ?? 0) }, misdated };
  }
  if (tie === undefined || wasRight(tie, untilMs, dating)) return { tie: undefined, misdated };
  const period = { fromMs: tie.sinceMs, toMs: nowMs - 1, earlyMs: tie.leadMsMax };
  return { tie: undefined, misdated: bounded([...(misdated ?? []), period]) };
}

function wasRight(tie: NonNullable<Head['tie']>, untilMs: number, dating: Dating): boolean {
  // Clocks that were brought together gradually do not show which of them has moved.
  if (tie.leadMsMax - tie.leadMs > SCATTER_MS) return false;
  if (dating.stepMs !== undefined) return dating.stepMs <= SCATTER_MS;
  // While the archive's time stands still, the agreed time is behind it.
  const lastMs = untilMs < tie.sinceMs ? untilMs - SKEW_MS : untilMs;
  return dating.nowMs + SCATTER_MS < lastMs + tie.leadMs;
}

function bounded(periods: Misdated): Misdated {
  const [first, second, ...rest] = periods;
  if (first === undefined || second === undefined || periods.length <= PERIODS_MAX) return periods;
  const earlyMs = Math.max(first.earlyMs, second.earlyMs);
  return [{ fromMs: first.fromMs, toMs: second.toMs, earlyMs }, ...rest];
}

export function gapsOfTies({ set, head }: SetEvidence): readonly Gap[] {
  const message = `Replica set ${set.name} archived rows while the clocks were tied, and may have dated them too early.`;
  return (head?.misdated ?? [])
    .filter(({ earlyMs }) => earlyMs > SKEW_MS)
    .map(({ fromMs, toMs }) => ({ kind: 'misdated', fromMs, toMs, message }));
}

/** Returns the time in the archive up to which no row was written after `wantedMs`. */
export function archivedTimeOf({ sets, manifest }: Evidence, wantedMs: number): number {
  const times = sets
    .flatMap(({ head }) => head?.misdated ?? [])
    .filter(
      ({ fromMs, toMs, earlyMs }) => earlyMs <= SKEW_MS && fromMs <= wantedMs && wantedMs <= toMs,
    )
    .map(({ fromMs, earlyMs }) => Math.max(wantedMs - earlyMs, fromMs - 1, manifest.finishedMs));
  return Math.min(wantedMs, ...times);
}

/** Returns a warning if the time lies in a tie whose outcome the archive does not have. */
export function doubtsOfTies({ sets }: Evidence, wantedMs: number): readonly string[] {
  const leads = sets.flatMap(({ head }) =>
    head?.tie !== undefined && head.tie.sinceMs <= wantedMs && wantedMs <= head.untilMs
      ? head.tie.leadMsMax
      : [],
  );
  if (leads.length === 0) return [];
  return [
    `The clocks were tied at that time, and rows are dated by the earlier one. If the other was right, the restore has writes from up to ${describeDuration(Math.max(...leads))} later.`,
  ];
}
