import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { dateTime, NONE, timeOfDay } from './format.ts';

describe('times in the Web UI', () => {
  it('are in UTC, in the syntax that commands take', () => {
    assert.equal(dateTime('2026-01-31T15:05:09.987+01:00'), '2026-01-31T14:05:09Z');
    assert.equal(dateTime(0), '1970-01-01T00:00:00Z');
    assert.equal(dateTime(null), NONE);
    assert.equal(dateTime('never'), NONE);
  });

  it('name their zone on an axis, and leave out zero seconds', () => {
    assert.equal(timeOfDay(Date.parse('2026-01-31T14:00:00Z')), '14:00Z');
    assert.equal(timeOfDay(Date.parse('2026-01-31T14:00:30Z')), '14:00:30Z');
  });
});
