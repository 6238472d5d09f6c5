import assert from 'node:assert/strict';
import { it } from 'node:test';
import { toRow } from './atomic-rows.ts';

it('a row has every field of its space as its own key, whatever the name', () => {
  const format = ['__proto__', 'constructor', 'absent'].map((name) => ({ name, type: 'any' }));
  const row = toRow({ format } as never, [{ a: 1 }, 2]);
  assert.equal(Object.getPrototypeOf(row), Object.prototype);
  assert.deepEqual(Object.entries(row), [
    ['__proto__', { a: 1 }],
    ['constructor', 2],
    ['absent', null],
  ]);
});
