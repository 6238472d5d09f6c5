import assert from 'node:assert/strict';
import { it } from 'node:test';
import { jobId } from './core/job-row.ts';
import { advanceSchedule } from './job-schedules.ts';

it('does not enqueue a second job for a match that passed while it enqueued the first', () => {
  const cron = '* * * * * *';
  const rows = { get: () => [1, 'tick', `${cron} UTC`, 1000, null], replace: () => undefined };
  const table = { now: 1999, get: () => ({ enqueuedAt: 2001 }) };
  const nextAt = advanceSchedule(rows as never, table as never, {
    job: { name: 'tick', cron } as never,
    bucketId: 1,
    nextTime: (_cron, _zone, afterMs) => 1000 * Math.floor(afterMs / 1000 + 1),
    enqueue: () => jobId({ bucketId: 1, sequence: 1, number: 1, tag: 'a' } as never),
    onHeld: () => undefined,
  });
  assert.equal(nextAt, 3000);
});
