import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  type Condition,
  operatorOf,
  parseConditions,
  withOperator,
  withPart,
} from './conditions.ts';

describe('the conditions of the Data page', () => {
  it('keep null and composite keys in the address, and drop what is malformed', () => {
    const valid = [
      ['==', 'a', 'null'],
      ['!=', 'a', null],
      ['>', 'primary', ['ada', '2']],
    ];
    const text = JSON.stringify([...valid, ['==', 'a', 1], ['==', 'a', [1]], ['==', null, 'a']]);
    assert.deepEqual([parseConditions(text), parseConditions('{')], [valid, []]);
  });

  it('compare with null only through its own operators', () => {
    const isNull = withOperator(['>', 'a', 'x'], 'is null');
    assert.deepEqual([isNull, operatorOf(isNull)], [['==', 'a', null], 'is null']);
    assert.equal(operatorOf(withOperator(isNull, 'is not null')), 'is not null');
    assert.deepEqual(withOperator(isNull, '<'), ['<', 'a', '']);
  });

  it('leave the empty parts at the end of a key open', () => {
    const first: Condition = ['==', 'primary', 'ada'];
    const third = withPart(first, 2, '7');
    assert.deepEqual(third, ['==', 'primary', ['ada', '', '7']]);
    assert.deepEqual(withPart(third, 2, ''), first);
    assert.deepEqual(withPart(first, 0, ''), ['==', 'primary', '']);
  });
});
