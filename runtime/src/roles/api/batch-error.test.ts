import assert from 'node:assert/strict';
import { it } from 'node:test';
import { BatchError } from './batch-error.ts';

it('does not call a row of a partly written batch unwritten if its outcome is unknown', () => {
  const rejected = { kind: 'failed', code: 'DUPLICATE_KEY', message: '', effect: 'none' };
  const unconfirmed = { ...rejected, code: 'OUTCOME_UNKNOWN', effect: 'unknown' };
  const messageOf = (...errors: object[]): string =>
    new BatchError('note', { rows: [], errors } as never, true).message;
  assert.match(messageOf(rejected), /except for 1 of its rows\./);
  assert.match(messageOf(rejected, unconfirmed), /2 of its rows, of which 1 may have been written/);
});
