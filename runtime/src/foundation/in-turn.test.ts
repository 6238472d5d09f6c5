import assert from 'node:assert/strict';
import { it } from 'node:test';
import { inTurn } from './in-turn.ts';

it('takes items in turn, wraps around, and leaves a short list as it is', () => {
  assert.deepEqual(inTurn([1, 2, 3, 4, 5], 9, 2), [5, 1]);
  assert.deepEqual(inTurn([1, 2], 1, 2), [1, 2]);
  assert.deepEqual(inTurn([], 1, 2), []);
});
