import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Turns } from '../../foundation/async/turns.ts';
import { systemClock } from '../../foundation/clock.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import { returnedBy } from './crud-answers.ts';

describe('crud results', () => {
  it('report the written rows even if a failed row cannot be encoded', async () => {
    const row = [2, null, 2n ** 64n];
    const error = { at: 1, row, tuple: undefined, field: undefined, message: 'No.' };
    const written = { space: 'goods', format: [], rows: encode([1, 5]) };
    const errors = [{ ...error, kind: 'failed', code: 'TUPLE_INVALID' }] as const;
    const answer = { kind: 'many', outcome: { written, count: 1, errors }, gives: 'rows' } as const;
    const router = { notNullFields: () => new Map(), turns: new Turns(systemClock) };
    const [result, told] = await returnedBy(answer, 'InsertManyError', router);
    assert.notEqual(result, null);
    assert.partialDeepStrictEqual(told, [{ code: 'TUPLE_INVALID', at: 1, operation_data: null }]);
  });
});
