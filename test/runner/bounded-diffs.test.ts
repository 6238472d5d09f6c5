import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { bounded } from './bounded-diffs.ts';

describe('a bounded comparison', () => {
  const deepEqual = bounded(assert.deepEqual);
  const rows = Array.from({ length: 1000 }, (_, id) => ({ id }));

  it('shows only the first difference of huge values', () => {
    deepEqual(rows, structuredClone(rows));
    assert.throws(() => deepEqual(rows, rows.with(700, { id: -1 }), 'A row is wrong.'), {
      name: 'AssertionError',
      message: /^A row is wrong\.\nFrom line 2103.*\n +id: 700\n[^]{1,300}id: -1\n[^]{1,300}$/,
    });
  });

  it('leaves the diff of small values to Node', () => {
    assert.throws(() => deepEqual([1], [2]), {
      actual: [1],
      expected: [2],
      generatedMessage: true,
    });
  });
});
