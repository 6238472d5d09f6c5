/**
 * Decides which time each task goes by while clocks are in doubt, and describes the consequences.
 *
 *   task        unconfirmed   jumped or outvoted   tie
 *   expiry      waits         waits                the earliest candidate
 *   retention   waits         waits                the earliest candidate
 *   timers      waits         waits                the agreed time if that is the earliest, and otherwise waits
 *   receipts    waits         the agreed time      the agreed time, with twice the room
 *   archive     waits         the agreed time      the agreed time, and records the tie (`backup/core/tied-times.ts`)
 *
 * Timers are the delays, leases and schedules of jobs. They must use the time with which they are stored, and so must
 * receipts, whose expiry follows from deadlines. `archive` covers backups too.
 *
 * Everything else always uses the agreed time. Events, configs, change streams, a standby's notes and `context.now` need
 * one time for the whole cluster. Sessions and tokens would end on time by the latest candidate, but one clock that is far
 * ahead would then lock everybody out. The operator starts scheduled backups by its own clock, and leases use no agreed time.
 */
import { describeDuration, describeSkew } from '../../contract/clock-skew.ts';
import type { Tie, TimedTask } from '../../foundation/clock-trust.ts';

export interface TimeStanding {
  /** False after a start until peers have confirmed a time. Until then, the time may be wrong by any amount. */
  readonly isKnown: boolean;
  /** False while the machine's clock is in doubt. */
  readonly isTrusted: boolean;
  readonly tie: Tie | undefined;
  /** How far the agreed time has moved ahead a short while ago (see `STEP_HOLD_MS`), or 0. */
  readonly stepMs: number;
}

export interface Doubt {
  readonly kind: 'started' | 'jumped' | 'disputed';
  readonly sinceMs: number;
}

/** How long an instance waits for a peer before it believes its own clock. */
export const ALONE_MS = { started: 30_000, jumped: 60_000, disputed: Number.POSITIVE_INFINITY };
/** A step ahead expires all receipts at once, so they go by the former time for as long as a browser may retry. */
export const STEP_HOLD_MS = 60_000;

const NAMES: Readonly<Record<TimedTask, readonly string[]>> = {
  expiry: ['expiry'],
  timers: ['timers'],
  retention: ['backup retention'],
  archive: ['backups', 'WAL archiving'],
  receipts: ['the deletion of receipts'],
};
const TASKS = Object.keys(NAMES) as readonly TimedTask[];
const DELETING: readonly TimedTask[] = ['expiry', 'timers', 'retention'];

/** Returns how far a task stays behind the agreed time, or undefined if it waits. */
export function lagOf(task: TimedTask, standing: TimeStanding): number | undefined {
  const { isKnown, isTrusted, tie, stepMs } = standing;
  if (DELETING.includes(task)) {
    if (isTrusted) return 0;
    return task === 'timers' && tie?.lagMs !== 0 ? undefined : tie?.lagMs;
  }
  if (!isKnown && tie === undefined) return undefined;
  return task === 'receipts' ? stepMs : 0;
}

export function waitingTasks(standing: TimeStanding): readonly TimedTask[] {
  return TASKS.filter((task) => lagOf(task, standing) === undefined);
}

/** Receipts that were dated by a later clock stay, and take at most as much room again as new ones. */
export function keepsReceiptsLonger({ tie, stepMs }: TimeStanding): boolean {
  return stepMs > 0 || (tie?.leadMs ?? 0) > 0;
}

/** `aheadMs` is how far the machine's clock is ahead of the agreed time. */
export function describeDoubt({ kind }: Doubt, standing: TimeStanding, aheadMs: number): string {
  const waiting = waitingTasks(standing);
  const paused = `${list(waiting)} are paused on this instance`;
  const skew = `The clock is ${describeSkew(aheadMs)} the other instances' time`;
  if (standing.tie !== undefined) {
    const what = aheadMs === 0 ? 'The clocks of the instances differ' : skew;
    const effects = [...(waiting.length > 0 ? [paused] : []), ...lateIn(standing.tie, waiting)];
    return `${what}, and none has a majority. ${effects.join('. ')}. Synchronize the clocks with NTP.`;
  }
  const seconds = ALONE_MS[kind] / 1000;
  if (kind === 'started')
    return `No peer has confirmed the clock yet. ${paused} until one does, or for ${seconds} s.`;
  if (kind === 'jumped')
    return `The clock has jumped to ${describeSkew(aheadMs)} its previous time, and no peer confirms that. ${paused}, and resume ${seconds} s after the jump.`;
  return `${skew}. ${paused} until the clocks agree: synchronize them with NTP.`;
}

function lateIn({ lagMs, leadMs }: Tie, waiting: readonly TimedTask[]): readonly string[] {
  const running = list(DELETING.filter((task) => !waiting.includes(task)));
  const late = `${running} go by the earliest clock, and may be ${describeDuration(lagMs + leadMs)} late`;
  if (leadMs === 0) return [late];
  const lead = describeDuration(leadMs);
  return [
    late,
    `Receipts, stream events, sessions and tokens may last ${lead} longer`,
    `Backups and WAL archiving continue, but their times and all others that are stored may be ${lead} early`,
  ];
}

function list(tasks: readonly TimedTask[]): string {
  const text = tasks
    .flatMap((task) => NAMES[task])
    .join(', ')
    .replace(/, ([^,]+)$/, ' and $1');
  return text.charAt(0).toUpperCase() + text.slice(1);
}
