import assert from 'node:assert/strict';
import { it } from 'node:test';
import * as fc from 'fast-check';
import { lenientTimeMs, parseTimestamp } from './timestamps.ts';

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

it('reads every time that a `Date` can hold as that does', async () => {
  const near = fc.date({
    min: new Date('0000-01-01'),
    max: new Date('2500-01-01'),
    noInvalidDate: true,
  });
  await fc.assert(
    fc.property(fc.oneof(near, fc.date({ noInvalidDate: true })), (date) => {
      const read = parseTimestamp(date.toISOString());
      assert.equal(read && read.localMs + Number(read.fraction), date.getTime());
    }),
    { numRuns: 2000 },
  );
});
