/**
 * Plans the next step of a ScheduledBackup. If several runs were missed, or fell due while a backup was running, one
 * backup is made for all of them.
 */
import { Cron } from 'croner';
import type { Backup, ScheduledBackup, ScheduledBackupStatus } from '../../api/v1alpha1/backup.ts';
import { timeOf } from '../status/conditions.ts';
import { isFinished } from './backup-status.ts';

export interface SchedulePlan {
  /**
   * The name of the Backup to create, or undefined if none should start now. Planning again from the same stored state
   * gives the same name, so a repeated reconcile cannot create a second Backup.
   */
  readonly create: string | undefined;
  readonly remove: readonly Backup[];
  readonly status: ScheduledBackupStatus;
  readonly nextMs: number | undefined;
}

const SKEW_MS = 60_000;

export function planSchedule(
  schedule: ScheduledBackup,
  backups: readonly Backup[],
  nowMs: number,
): SchedulePlan {
  // A time that a wrong clock has stored would stop the schedule until it comes.
  const isFuture = (time = ''): boolean => Date.parse(time) > nowMs + SKEW_MS;
  const stored = schedule.status?.lastScheduleTime;
  const lastScheduleTime = isFuture(stored ?? schedule.metadata.creationTimestamp)
    ? timeOf(nowMs)
    : stored;
  const successes = backups.flatMap(({ status }) => status?.finishedAt ?? []);
  const lastSuccessTime = [...successes, schedule.status?.lastSuccessTime]
    .filter((time) => Boolean(time) && !isFuture(time))
    .toSorted()
    .at(-1);
  const finished = backups
    .filter(isFinished)
    .toSorted((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1));
  const remove = finished.slice(0, -schedule.spec.historyLimit);
  const idle = (status: ScheduledBackupStatus, nextMs?: number): SchedulePlan => ({
    ...{ create: undefined, remove, nextMs },
    status: { lastScheduleTime, lastSuccessTime, ...status },
  });
  const dueMs = dueOf(schedule, lastScheduleTime);
  if (typeof dueMs === 'string') return idle({ message: dueMs });
  if (dueMs > nowMs) return idle({ nextScheduleTime: timeOf(dueMs) }, dueMs);
  const name = `${schedule.metadata.name}-${timeOf(dueMs).replaceAll(/\D/g, '')}`;
  const running = backups.find((one) => !isFinished(one) && one.metadata.name !== name);
  if (running !== undefined) {
    return idle({ message: `Backup ${running.metadata.name} has not finished.` });
  }
  return { ...idle({ lastScheduleTime: timeOf(nowMs) }, nowMs), create: name };
}

/** Returns when the next run is due, or a message that says why none is. */
function dueOf({ metadata, spec }: ScheduledBackup, last: string | undefined): number | string {
  if (spec.suspend) return 'Suspended.';
  const since = new Date(last ?? metadata.creationTimestamp ?? 0);
  try {
    const next = new Cron(spec.schedule, { timezone: spec.timeZone }).nextRun(since);
    if (next === null) return 'spec.schedule never matches.';
    return (spec.immediate && last === undefined ? since : next).getTime();
  } catch (error) {
    return `spec.schedule or spec.timeZone is invalid: ${(error as Error).message}`;
  }
}
