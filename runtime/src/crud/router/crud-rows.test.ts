import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeWith } from '../../net/core/msgpack/encode.ts';
import { objectsOf } from './crud-rows.ts';

describe('rows as objects', () => {
  it('have the fields of the format, however many the tuples have', () => {
    const format = ['a', 'b'].map((name) => ({ name, type: 'any', isNullable: true }) as const);
    const rows = encodeWith((writer) => {
      for (const tuple of [[1], [2, 'x', [3, 4], 5], [], [6, 7]]) writer.value(tuple);
    });
    assert.deepEqual(objectsOf({ space: 'goods', format, rows }), [
      { a: 1, b: null },
      { a: 2, b: 'x' },
      { a: null, b: null },
      { a: 6, b: 7 },
    ]);
  });
});
