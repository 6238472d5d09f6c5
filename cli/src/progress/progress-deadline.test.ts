import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ProgressDeadline } from './progress-deadline.ts';

it('only the default timeout counts from the last progress that the operator has recorded', (test) => {
  let nowMs = 0;
  test.mock.method(performance, 'now', () => nowMs);
  const [limited, unlimited] = [
    new ProgressDeadline({ withoutProgressMs: 1000 }),
    new ProgressDeadline(0),
  ];
  const total = new ProgressDeadline(1000);
  const passed = ['10:00', '10:01', '10:02', '10:02', '10:02'].map((lastProgressTime) => {
    nowMs += 600;
    limited.follow({ status: { work: [{ lastProgressTime }] } });
    total.reached(lastProgressTime);
    assert.equal(total.hasPassed, nowMs > 1000);
    return limited.hasPassed;
  });
  assert.deepEqual(passed, [false, false, false, false, true]);
  assert.equal(unlimited.hasPassed, false);
});
