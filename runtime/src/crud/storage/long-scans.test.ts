import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { ClusterError } from '../../foundation/errors.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { LONG_SCANS_MAX, LongScans } from './long-scans.ts';

it('long scans take turns, and those that would wait too long are rejected', async () => {
  const clock = new SimulatedClock();
  const scans = new LongScans(clock);
  const scan = (): Promise<unknown> =>
    scans
      .run(300, () => clock.sleep(100).then(() => clock.monotonicMs()))
      .catch((error: unknown) => (error as ClusterError).code);
  const many = (count: number): Promise<unknown[]> =>
    Promise.all(Array.from({ length: count * LONG_SCANS_MAX }, scan));
  const each = (...outcomes: unknown[]): unknown[] =>
    outcomes.flatMap((outcome) => Array<unknown>(LONG_SCANS_MAX).fill(outcome));

  const first = many(3);
  await clock.advance(1000);
  const second = many(1);
  await clock.advance(1000);

  assert.deepEqual(await first, each(100, 200, 'OVERLOADED'));
  assert.deepEqual(await second, each(1100));
});
