import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Value } from '../../../net/core/values/values.ts';
import { bindFilters, type Compared, isSameValue, PlanCache } from './plan-cache.ts';

/** Returns, for each call, the number of the plan that served it. Checks that binding restores the call's values. */
function plansOf(
  operator: Compared['operator'],
  calls: readonly (readonly Value[])[],
  inspect?: (parameters: readonly Value[]) => unknown,
): number[] {
  const cache = new PlanCache<Compared & { readonly number: number }>();
  let made = 0;
  return calls.map((values) => {
    const given = [{ operator, values }];
    const plan = cache.get([], given, ([parameters = []]) => {
      inspect?.(parameters);
      return { operator, values: parameters, number: made++ };
    });
    assert.deepEqual(bindFilters([plan], given)[0]?.values, values);
    return plan.number;
  });
}

describe('a cache of plans', () => {
  it('plans once for each length of a key and each place of its nils', () => {
    const calls = [[1, 2], ['a', 4], [1], [1, null], [null, 2], [5, null], []];
    assert.deepEqual(plansOf('=', calls), [0, 0, 1, 2, 3, 2, 4]);
  });

  it('plans once for lists of any size, unless they differ in their shortest key or their nils', () => {
    const calls = [
      [[1, 2]],
      [
        [3, 4],
        [5, 6],
      ],
      [[3, 4], [5]],
      [
        [1, 2],
        [3, null],
      ],
      [],
      [[7]],
    ];
    assert.deepEqual(plansOf('in', calls), [0, 0, 1, 2, 3, 1]);
  });

  it('reuses a plan only if the questions that the planner asked have the same answers', () => {
    const calls = [
      [1, 1],
      [1, 2],
      [3, 3],
      [4, 5],
    ];
    assert.deepEqual(
      plansOf('=', calls, ([a = null, b = null]) => isSameValue(a, b)),
      [0, 1, 0, 1],
    );
  });
});
