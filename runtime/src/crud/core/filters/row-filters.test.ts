import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encode } from '../../../net/core/msgpack/encode.ts';
import type { Value } from '../../../net/core/values/values.ts';
import type { Operator } from '../../../storage/core/conditions.ts';
import type { PathStep } from '../../../storage/core/field-path.ts';
import { formatPartPath } from '../../../storage/core/spaces/index-paths.ts';
import { judgement, rowJudge } from './row-filters.ts';

describe('row filters', () => {
  const row = encode([1, { a: [5, { b: 'x' }], '': null }]);

  function fits(path: readonly PathStep[], operator: Operator, value: Value): boolean {
    const text = formatPartPath({ steps: path, inItem: undefined });
    const part = { field: 1, type: 'any', isNullable: true, path: text } as const;
    const judge = rowJudge([{ operator, parts: [part], values: [value], along: null }]);
    return judge(row, 0) === judgement.taken;
  }

  it('compare nested values', () => {
    assert(fits(['a', 0], '=', 5));
    assert(fits(['a', 0], '<', 5.5));
    assert(fits(['a', 1, 'b'], '>=', 'x'));
    assert(!fits(['a', 1, 'b'], '>', 'x'));
  });

  it('treat a missing value as nil', () => {
    const nowhere = [['b'], ['a', 2], ['a', 'b'], ['a', 0, 'b'], ['a', 1, 'b', 0], [0], ['']];
    for (const path of nowhere) {
      assert(fits(path, '=', null), path.join());
      assert(!fits(path, '>=', 0), path.join());
    }
  });
});
