import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { DateTime } from '../../net/core/values/datetime.ts';
import { keyOperations } from '../operations/keys.ts';
import { restoreTargetSchema } from '../recovery/backup.ts';
import { parseBody } from './parse-body.ts';

const timeOf = (time: string): unknown => parseBody(restoreTargetSchema, { time }).time;

describe('a time with a zone', () => {
  it('is the same instant in a request and in a row, however the zone is written', () => {
    for (const [text, expected] of [
      ['2026-03-01 09:30:00.123456+00', '2026-03-01T09:30:00.123456Z'],
      ['2026-03-01T09:30:00+0000', '2026-03-01T09:30:00Z'],
      ['2026-03-01 09:30:00 -0330', '2026-03-01T09:30:00-03:30'],
      ['2026-03-01 09:30:00,5 +01:00', '2026-03-01T09:30:00.5+01:00'],
      ['2026-03-01T09:30-08', '2026-03-01T09:30:00-08:00'],
      ['2026-03-01 09:30:00 UTC', '2026-03-01T09:30:00Z'],
      ['2026-03-01t09:30z', '2026-03-01T09:30:00Z'],
    ] as const) {
      assert.equal(timeOf(text), expected);
      const request = parseBody(keyOperations.exportArchivedKey.input, { key: '7', time: text });
      assert.equal(request.time, expected);
      assert.equal(DateTime.parse(text)?.toString(), expected);
    }
  });

  it('stays as it is written if it is RFC 3339', () => {
    for (const text of ['2026-03-01T09:30:00.000+00:00', '2026-03-01T09:30:00.1234567891Z'])
      assert.equal(timeOf(text), text);
  });

  it('is rejected with the true cause', () => {
    assert.throws(
      () => timeOf('2026-03-01 09:30'),
      /time: has no time zone\. Add Z for UTC, as in 2026-03-01T09:30:00Z,/,
    );
    assert.throws(() => timeOf('2026-03-01'), /no time zone.* 2026-03-01T00:00:00Z/);
    for (const text of ['2026-02-30T09:30Z', '2026-03-01T09:30+25'])
      assert.throws(() => timeOf(text), /does not exist/);
    for (const text of ['2026-03-01 09:30 CET', 'yesterday'])
      assert.throws(() => timeOf(text), /ends in Z, UTC or an offset/);
  });
});
