import assert from 'node:assert/strict';
import { it } from 'node:test';
import { lenientTimeMs } from './timestamps.ts';

it('a lenient time may have any form of `Date.parse`, but must exist', () => {
  for (const text of [
    '2027-01-03 01:00+01',
    'Sun, 03 Jan 2027 00:00:00 GMT',
    '2027-01-03',
    '2027-01-02T24:00:00Z',
  ])
    assert.equal(lenientTimeMs(text), Date.UTC(2027, 0, 3), text);
  for (const text of ['2027-01-03 04:00:00 +25', '2027-02-30T00:00:00Z', '3'])
    assert.equal(lenientTimeMs(text), Number.NaN, text);
});
