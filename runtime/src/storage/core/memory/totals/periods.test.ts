import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { periods } from '../../spaces/space-definition.ts';
import { Periods } from './periods.ts';

const cases = [
  ['hour', undefined, '1969-12-31T23:59:59.999Z', '1969-12-31T23:00Z'],
  ['month', undefined, '0050-02-28T10:00Z', '0050-02-01T00:00Z'],
  ['year', undefined, '2028-12-31T23:59:59.999Z', '2028-01-01T00:00Z'],
  ['hour', 'Asia/Kathmandu', '2027-01-09T10:00Z', '2027-01-09T15:00+05:45'],
  ['day', 'Asia/Tokyo', '1970-01-01T00:00Z', '1970-01-01T00:00+09:00'],
  // The clocks go back, and repeat an hour.
  ['hour', 'Europe/Berlin', '2026-10-25T02:30+02:00', '2026-10-25T02:00+02:00'],
  ['hour', 'Europe/Berlin', '2026-10-25T02:30+01:00', '2026-10-25T02:00+01:00'],
  ['day', 'Europe/Berlin', '2026-10-25T23:59+01:00', '2026-10-25T00:00+02:00'],
  ['month', 'Europe/Berlin', '2026-03-31T23:59+02:00', '2026-03-01T00:00+01:00'],
  // The clocks skip half an hour.
  ['hour', 'Australia/Lord_Howe', '2026-10-04T02:45+11:00', '2026-10-04T02:30+11:00'],
  // The clocks skip midnight.
  ['day', 'America/Sao_Paulo', '2017-10-15T12:00-02:00', '2017-10-15T01:00-02:00'],
  // The clocks go back from 00:01 into the previous day.
  ['day', 'America/St_Johns', '2006-10-28T23:30-03:30', '2006-10-28T00:00-02:30'],
] as const;

test('a period starts where the clocks of its zone say', () => {
  for (const [per, zone, time, start] of cases)
    assert.equal(
      new Periods(per, zone).startOf(Date.parse(time)),
      Date.parse(start),
      `${per} of ${time}`,
    );
});

test('the period of a time does not depend on the times before it, also beyond the range of dates', async () => {
  const near = fc
    .tuple(
      fc.constantFrom(...cases.map(([, , time]) => Date.parse(time))),
      fc.integer({ min: -200, max: 200 }),
      fc.nat(1),
    )
    .map(([time, quarters, less]) => time + quarters * 900_000 - less);
  const time = fc.oneof(
    { weight: 9, arbitrary: near },
    { weight: 1, arbitrary: fc.constantFrom(8.64e15, -8.64e15, 2 ** 64, -Infinity) },
  );
  const zones = fc.constantFrom(...cases.map(([, zone]) => zone));
  const property = fc.property(
    fc.constantFrom(...periods),
    zones,
    fc.array(time, { minLength: 30 }),
    (per, zone, times) => {
      const cached = new Periods(per, zone);
      for (const each of times) {
        const start = cached.startOf(each);
        assert.ok(Math.abs(start) <= 8.64e15);
        assert.equal(start, new Periods(per, zone).startOf(each));
      }
    },
  );
  await fc.assert(property, { seed: 103, numRuns: 60 });
});
