import assert from 'node:assert/strict';
import { it } from 'node:test';
import { zonedTime } from './zoned-time.ts';

it('an option for a time requires a zone, and advises times that it accepts', () => {
  assert.equal(zonedTime('--time', '2026-03-01 09:30:00+00'), '2026-03-01T09:30:00Z');
  assert.throws(
    () => zonedTime('--time', '2026-03-01 09:30'),
    ({ message }: Error) => {
      assert.match(message, /^--time "2026-03-01 09:30" has no time zone/);
      const advised = [...message.matchAll(/as in ([^ ,]+)/g)].map(([, time]) => time);
      assert.deepEqual(
        advised.map((time) => zonedTime('--time', time)),
        ['2026-03-01T09:30:00Z', '2026-03-01T09:30:00+01:00'],
      );
      return true;
    },
  );
});
