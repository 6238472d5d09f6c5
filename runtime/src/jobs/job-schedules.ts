/**
 * Enqueues recurring jobs.
 *
 * A schedule is a row in the bucket of the job's name, so one leader of the vshard group acts on it. The next time is
 * stored in the transaction that enqueues the job. Times that pass while the cluster is down, or while the previous job is
 * still pending, are merged into one.
 */

import type { JobRun } from '../contract/admin/function-stats.ts';
import type { RoleDefinition } from '../roles/api/define-role.ts';
import type { AnyJob } from '../roles/api/defined-job.ts';
import type { SpaceDefinition } from '../roles/api/spaces/space-definition.ts';
import { storedNameOf } from '../roles/core/job-names.ts';
import { BUCKET_ID } from '../storage/core/buckets/sharding-metadata.ts';
import type { Reader, Transaction } from '../storage/core/engine.ts';
import type { BucketTable } from '../storage/core/memory/buckets/bucket-table.ts';
import type { OwnSpace } from '../storage/core/spaces/own-spaces.ts';
import { readJobId } from './core/job-row.ts';
import { SKEW_MS } from './core/misdated.ts';
import { checkInput } from './core/new-job.ts';
import { isHarmful } from './core/transitions.ts';
import type { JobTable } from './job-table.ts';

export type NextCronTime = (cron: string, timeZone: string, afterMs: number) => number | undefined;

export const scheduleSpace: SpaceDefinition = {
  name: '_job_schedule' satisfies OwnSpace,
  format: [
    { name: BUCKET_ID, type: 'unsigned' },
    { name: 'name', type: 'string' },
    { name: 'expression', type: 'string' },
    { name: 'next_at', type: 'unsigned' },
    { name: 'last_job', type: 'string', isNullable: true },
  ],
  indexes: [{ name: BUCKET_ID, parts: [BUCKET_ID, 'name'] }],
};

type ScheduleRow = readonly [
  bucketId: number,
  name: string,
  expression: string,
  nextAt: number,
  lastJob: string | null,
  /** When `lastJob` was enqueued. It follows the fields of the space's format, and a stored row may lack it. */
  lastAt?: number | null,
];

const TIME_ZONE = 'UTC';
/** Any fixed time will do for checking an expression. */
const CHECKED_FROM = 1_700_000_000_000;

export interface Schedule {
  readonly job: AnyJob;
  readonly bucketId: number;
  readonly nextTime: NextCronTime;
  /** In a tie between clocks, the stored time may be the right one. Moving it back would run a match twice. */
  readonly isTied?: boolean;
  /** Enqueues the job, and returns its ID. */
  readonly enqueue: () => string;
  /** Called instead if the last job kept hanging or ending its process, because each further one would do the same. */
  readonly onHeld: () => void;
}

/** Enqueues the job if its time has come, and returns when to look again. */
export function advanceSchedule(rows: Transaction, table: JobTable, schedule: Schedule): number {
  const { job, bucketId, nextTime, enqueue } = schedule;
  const name = storedNameOf(job);
  const { cron = '', timeZone = TIME_ZONE } = job;
  const expression = `${cron} ${timeZone}`;
  const stored = rows.get(scheduleSpace.name, [bucketId, name]) as ScheduleRow | undefined;
  let [, , , , lastJob = null, lastAt = null] = stored ?? [];
  let from = table.now;
  if (isMisdated(stored, table.now, schedule)) {
    lastAt = null;
  } else if (stored?.[2] === expression) {
    if (stored[3] > table.now) return stored[3];
    // The end of the pending job wakes the runner.
    if (mustWait(table, lastJob, schedule)) return Number.POSITIVE_INFINITY;
    lastJob = enqueue();
    // The job has a later time than the pass. If the next match lies between the two, this job stands for it too.
    from = enqueuedAtOf(table, lastJob);
    lastAt = from;
  }
  const nextAt = nextTime(cron, timeZone, from) ?? Number.MAX_SAFE_INTEGER;
  rows.replace(scheduleSpace.name, [bucketId, name, expression, nextAt, lastJob, lastAt]);
  return nextAt;
}

/** Whether the stored time lies beyond the next match, as it does when a clock that was ahead has computed it. */
function isMisdated(stored: ScheduleRow | undefined, now: number, schedule: Schedule): boolean {
  const { cron = '', timeZone = TIME_ZONE } = schedule.job;
  if (stored?.[2] !== `${cron} ${timeZone}` || stored[3] <= now + SKEW_MS) return false;
  if (schedule.isTied === true) return false;
  const lastAt = stored[5];
  if (lastAt != null && lastAt <= now + SKEW_MS) return false;
  return stored[3] > (schedule.nextTime(cron, timeZone, now + SKEW_MS) ?? stored[3]);
}

function enqueuedAtOf(table: JobTable, id: string): number {
  return Math.max(table.now, table.get(readJobId(id))?.enqueuedAt ?? 0);
}

/** Returns when each stored schedule last enqueued its job, and when it is due next. */
export function cronRuns(rows: Reader): Omit<JobRun, 'completed'>[] {
  if (rows.space(scheduleSpace.name) === undefined) return [];
  return [...rows.select(scheduleSpace.name, [])].map((row) => {
    const [, name, , nextAt, , lastCronAt = null] = row as unknown as ScheduleRow;
    return { name, lastCronAt, nextCronAt: nextAt === Number.MAX_SAFE_INTEGER ? null : nextAt };
  });
}

/**
 * Deletes the schedules, for code without jobs. A new replica set with such code has no space for them, so their buckets
 * could never move there.
 */
export function dropSchedules(rows: Transaction, buckets: BucketTable): void {
  for (const [bucketId, name] of rows.select(scheduleSpace.name, []))
    if (buckets.isWritable(bucketId as number)) rows.delete(scheduleSpace.name, [bucketId, name]);
}

function mustWait(table: JobTable, id: string | null, { onHeld }: Schedule): boolean {
  const last = id === null ? undefined : table.get(readJobId(id));
  if (last === undefined) return false;
  if (isHarmful(last)) onHeld();
  return isHarmful(last) || (last.state !== 'dead' && last.state !== 'done');
}

/** Throws a `TypeError` for the first invalid cron expression, time zone, or key of a recurring job. */
export function checkSchedules(roles: readonly RoleDefinition[], nextTime: NextCronTime): void {
  for (const role of roles) {
    for (const job of role.jobs ?? []) {
      const fault = faultOf(job, nextTime);
      if (fault !== undefined)
        throw new TypeError(`role "${role.name}", job "${job.name}": ${fault}`);
    }
  }
}

function faultOf(job: AnyJob, nextTime: NextCronTime): string | undefined {
  const { cron, timeZone = TIME_ZONE } = job;
  if (cron === undefined) return undefined;
  try {
    checkInput(job, undefined);
    return nextTime(cron, timeZone, CHECKED_FROM) === undefined
      ? '"cron" never matches'
      : undefined;
  } catch (error) {
    return `its schedule is invalid: ${(error as Error).message}`;
  }
}
