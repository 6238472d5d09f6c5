import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Backup, scheduledBackupSchema } from '../../api/v1alpha1/backup.ts';
import { planSchedule } from './plan-schedule.ts';

const CREATED = '2026-07-01T12:00:00Z';

function plan(now: string, { spec = {}, last = '', backups = [] as Backup[] } = {}) {
  const schedule = scheduledBackupSchema.parse({
    apiVersion: 'tonearm.dev/v1alpha1',
    kind: 'ScheduledBackup',
    metadata: { name: 'nightly', creationTimestamp: CREATED },
    spec: { clusterName: 'shop', schedule: '0 2 * * *', ...spec },
    status: last === '' ? {} : { lastScheduleTime: last },
  });
  return planSchedule(schedule, backups, Date.parse(now));
}

function backup(name: string, phase: string): Backup {
  return { metadata: { name }, status: { phase } } as Backup;
}

describe('a ScheduledBackup', () => {
  it('runs immediately, unless it is set to wait for its time in its zone', () => {
    assert.equal(plan(CREATED).create, 'nightly-20260701120000');
    const { create, status } = plan(CREATED, {
      spec: { immediate: false, timeZone: 'Europe/Berlin' },
    });
    assert.deepEqual([create, status.nextScheduleTime], [undefined, '2026-07-02T00:00:00Z']);
  });

  it('merges all missed runs into one Backup', () => {
    const now = '2026-07-09T09:00:00Z';
    const { create, status } = plan(now, { last: CREATED });
    assert.deepEqual([create, status.lastScheduleTime], ['nightly-20260702020000', now]);
    assert.equal(plan(now, { last: now }).create, undefined);
  });

  it('goes on after a clock that was ahead has dated its last run', () => {
    const { status } = plan(CREATED, { last: '2027-07-01T12:00:00Z' });
    assert.deepEqual(
      [status.lastScheduleTime, status.nextScheduleTime],
      [CREATED, '2026-07-02T02:00:00Z'],
    );
  });

  it('says why it creates none', () => {
    const now = '2026-07-09T09:00:00Z';
    const cases = [
      [{ spec: { suspend: true } }, /Suspended/],
      [{ spec: { schedule: '61 2 * * *' } }, /spec.schedule .* is invalid/],
      [{ spec: { timeZone: 'Mars/Olympus' } }, /spec.timeZone is invalid/],
      [{ backups: [backup('slow', 'Running')] }, /slow has not finished/],
    ] as const;
    for (const [given, message] of cases) {
      const { create, status } = plan(now, given as Parameters<typeof plan>[1]);
      assert.equal(create, undefined);
      assert.match(status.message ?? '', message);
    }
  });

  it('deletes the oldest finished objects', () => {
    const backups = [backup('c', 'Failed'), backup('a', 'Running'), backup('b', 'Completed')];
    const { remove } = plan(CREATED, { spec: { historyLimit: 1 }, backups });
    assert.deepEqual(remove, [backups[2]]);
  });
});
