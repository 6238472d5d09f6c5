/**
 * The states of a job.
 *
 *     blocked ──▶ delayed ──▶ ready ──▶ running ──▶ (deleted), or done ──▶ (deleted) for a mutation job
 *                    ▲          ▲          │
 *                    └──────────┴──────────┤ a failure, a release, or the end of the lease
 *                               └── dead ◀─┘ the last allowed failure
 *
 * A mutation job is in doubt from its claim until its target reports an outcome. It neither dies nor can be cancelled in
 * that time, so a dead or cancelled mutation job has had no effect. One with `forEach` takes effect row by row instead. It can
 * always be cancelled, and is never `done`, because it has no receipt.
 *
 * An attempt that is lost with its process is no failure, because anything may have ended that process. But a job that loses
 * attempts becomes a suspect and runs alone, and is dead when it has lost three in a row.
 */

import { backoffMs } from '../../foundation/backoff.ts';
import { advanced, isWalk } from '../for-each/core/walk.ts';
import { notRepeatedError } from './at-most-once.ts';
import { withErrorCode } from './error-code.ts';
import { ERROR_LENGTH_MAX, STACK_LENGTH_MAX } from './failure.ts';
import type { Job, MovedTerms } from './job-row.ts';
import { DURATION_MS_MAX, type JobAction } from './messages.ts';

/** Null deletes the job. */
export type Next = Job | null;

/** What the end of a lease counts as. `death` is for a job with `atMostOnce`. */
export type Expiry = 'failure' | 'loss' | 'death' | 'nothing';

const LOST_MAX = 3;
const BACKOFF_FIRST_MS = 1000;
const BACKOFF_MAX_MS = 3_600_000;
const JITTER = 0.2;
/** How long the settlement of a job that is done may take before it is started again. */
export const SETTLE_MS = 10_000;

export function scheduled(job: Job, dueAt: number, now: number): Job {
  return { ...job, dueAt, state: dueAt > now ? 'delayed' : 'ready' };
}

export function claimed(job: Job, now: number, claimId: string | null): Job {
  return {
    ...job,
    state: 'running',
    attempt: job.attempt + 1,
    leaseUntil: leaseEndOf(job, now),
    isInDoubt: job.target !== null,
    claimId,
  };
}

/** The last lease of a mutation job must end last, because it decides how long the receipt is kept. */
function leaseEndOf({ leaseMs, leaseUntil, target }: Job, now: number): number {
  return Math.max(now + leaseMs, target === null ? 0 : leaseUntil);
}

/**
 * Whether the job's next attempt runs alone. Handlers do so only after two losses, so that one ordinary crash delays
 * nothing. A mutation job does so after one, because only then can its target tell whether it was to blame.
 */
export function isSuspect({ lost, target }: Job): boolean {
  return lost >= (target === null ? LOST_MAX - 1 : 1);
}

/** Whether the job is dead because it kept hanging or ending its process. */
export function isHarmful({ state, lost }: Job): boolean {
  return state === 'dead' && lost >= LOST_MAX;
}

/** What becomes of a job at its `wakeAtOf`. */
export function woken(job: Job, now: number, expiry: Expiry): Next {
  if (job.state === 'done') return { ...job, dueAt: now + SETTLE_MS };
  if (job.expiresAt !== null && job.expiresAt <= now) return null;
  if (job.state === 'running' && job.isInDoubt) return { ...unanswered(job), state: 'ready' };
  if (job.state !== 'running' || expiry === 'nothing') return { ...job, state: 'ready' };
  if (expiry === 'loss') {
    const error = `Attempt ${job.attempt} of job "${job.name}" was lost, because its process died, hung or was cut off.`;
    return harmed({ ...job, error }, 'lost', now, now);
  }
  const error = `The lease of attempt ${job.attempt} expired. Its process may have died.`;
  if (expiry === 'death') return notRepeated({ ...job, error }, now);
  return failed({ ...job, error }, false, now, now);
}

/** Ends a job with `atMostOnce` that may have started. */
export function notRepeated(job: Job, now: number): Next {
  return failed({ ...job, error: notRepeatedError(job.error) }, true, now, now);
}

/** Returns undefined if the job's state or attempt number does not allow the action. */
export function acted(
  job: Job,
  action: JobAction,
  now: number,
  delayAfter: (failures: number) => number,
): Next | undefined {
  if (job.state === 'done') return action.kind === 'settle' ? null : undefined;
  switch (action.kind) {
    case 'peek':
      return job;
    case 'settle':
      return undefined;
    case 'retry':
      return retried(job, now);
    case 'cancel':
      return action.force === true || isWalk(job) || (job.state !== 'running' && !job.isInDoubt)
        ? null
        : undefined;
    default: {
      if (!mayReport(job, action.attempt)) return undefined;
      const walk = 'walk' in action ? action.walk : undefined;
      const next = reported(walk == null ? job : advanced(job, walk, now), action, now, delayAfter);
      return withDelayDated(next, now);
    }
  }
}

/** The lease of a delayed job tells by which time its delay was computed (see `misdated.ts`). */
function withDelayDated(next: Next, now: number): Next {
  return next?.state === 'delayed' ? { ...next, leaseUntil: leaseEndOf(next, now) } : next;
}

type Report = Exclude<JobAction, { readonly kind: 'peek' | 'settle' | 'retry' | 'cancel' }>;

function mayReport(job: Job, attempt: number | null | undefined): boolean {
  if (attempt != null) return job.state === 'running' && job.attempt === attempt;
  return job.target === null && job.state !== 'blocked';
}

function reported(
  job: Job,
  report: Report,
  now: number,
  delayAfter: (failures: number) => number,
): Next {
  if (report.kind === 'finish') return finished(job, now);
  if (report.kind === 'touch') return touched(job, report.extendMs, now);
  const error = report.error?.slice(0, ERROR_LENGTH_MAX).toWellFormed() ?? job.error;
  if (report.kind === 'bury') return { ...job, error, state: 'dead' };
  if (report.kind === 'fail') return withFailure({ ...job, error }, report, now, delayAfter);
  const released = report.isUnanswered === true ? unanswered(job) : job;
  const excused = job.excused + (report.isUnstarted === true ? 1 : 0);
  return scheduled({ ...released, error, excused }, now + (report.delayMs ?? 0), now);
}

function withFailure(
  before: Job,
  { delayMs, errorCode, harm, isFinal, stack }: Extract<Report, { readonly kind: 'fail' }>,
  now: number,
  delayAfter: (failures: number) => number,
): Next {
  const job = before.target === null ? before : { ...before, failedAttempt: before.attempt };
  const dueAt = now + (delayMs ?? delayAfter(job.failures + 1));
  const next =
    harm == null
      ? failed({ ...job, lost: 0 }, isFinal === true, dueAt, now)
      : harmed(job, harm, dueAt, now);
  if (next?.state !== 'dead') return next;
  const dead = withErrorCode(next, errorCode);
  if (stack == null) return dead;
  return { ...dead, stack: stack.slice(0, STACK_LENGTH_MAX).toWellFormed() };
}

/** The target may only be unreachable, so this makes the job a suspect but never brings it closer to its death. */
function unanswered(job: Job): Job {
  return { ...job, lost: Math.max(1, job.lost) };
}

function harmed(before: Job, harm: 'lost' | 'stopped', dueAt: number, now: number): Next {
  const job = { ...before, lost: before.lost + 1, isInDoubt: false };
  if (job.lost < LOST_MAX)
    return harm === 'lost' ? scheduled(job, dueAt, now) : failed(job, false, dueAt, now);
  const error = `${job.error} ${LOST_MAX} attempts in a row were lost or stopped, the last while the job ran alone. Look for an endless loop or endless allocation in its code, and then retry it.`;
  return failed({ ...job, error }, true, dueAt, now);
}

function finished(job: Job, now: number): Next {
  if (job.target === null || isWalk(job)) return null;
  return { ...job, state: 'done', order: null, input: new Uint8Array(), dueAt: now };
}

function touched(job: Job, extendMs: number | null | undefined, now: number): Job {
  if (extendMs == null) return { ...job, leaseUntil: now + job.leaseMs };
  const later = (time: number): number => Math.min(time + extendMs, now + DURATION_MS_MAX);
  return {
    ...job,
    leaseMs: Math.min(job.leaseMs + extendMs, DURATION_MS_MAX),
    leaseUntil: later(job.leaseUntil),
    expiresAt: job.expiresAt === null ? null : later(job.expiresAt),
  };
}

function failed(before: Job, isFinal: boolean, dueAt: number, now: number): Next {
  const job = { ...before, failures: before.failures + 1, isInDoubt: false };
  const { failures, failuresMax, whenExhausted } = job;
  if (!isFinal && (failuresMax === null || failures < failuresMax))
    return scheduled(job, dueAt, now);
  if (whenExhausted === 'bury') return { ...job, state: 'dead' };
  if (whenExhausted === 'delete') return null;
  const moved = { ...job, name: whenExhausted.moveTo, failures: 0, failuresMax: null };
  const terms = whenExhausted.terms && restarted(whenExhausted.terms, now);
  return scheduled({ ...moved, ...terms, order: null, whenExhausted: 'bury' }, now, now);
}

function restarted({ priority, ttlMs, leaseMs }: MovedTerms, now: number): Partial<Job> {
  return { priority, leaseMs, turn: now * 1000, expiresAt: ttlMs === null ? null : now + ttlMs };
}

function retried(job: Job, now: number): Job | undefined {
  if (job.compensationId !== null) return undefined;
  // A job whose code is still broken then costs only one more process.
  const lost = Math.min(job.lost, LOST_MAX - 1);
  const fresh = { failures: 0, excused: job.attempt, lost, stack: null, errorCode: null };
  if (job.state === 'dead') return scheduled({ ...job, ...fresh }, now, now);
  return job.state === 'delayed' ? scheduled(job, now, now) : undefined;
}

/** The delay after a number of failures. `fraction` is random, and shortens it so that jobs that failed together spread out. */
export function backoffOf(
  { firstMs = BACKOFF_FIRST_MS, maxMs = BACKOFF_MAX_MS }: { firstMs?: number; maxMs?: number },
  failures: number,
  fraction: number,
): number {
  const delayMs = backoffMs({ firstMs, maxMs }, failures - 1);
  return Math.ceil(delayMs * (1 - JITTER * fraction));
}
