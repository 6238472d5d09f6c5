import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decimal } from '../../net/core/values/decimal.ts';
import { valueFromJson, valueToJson } from './crud-json-values.ts';

describe('values in JSON', () => {
  for (const type of ['number', 'double'] as const) {
    it(`are taken for a field of type ${type} as they were given`, () => {
      for (const value of [1.5, 2n ** 63n, decimal('2.50'), decimal('99999999999999999999')]) {
        assert.deepEqual(valueFromJson({ name: 'sum', type }, valueToJson(value)), value);
      }
      assert.equal(valueFromJson({ name: 'sum', type }, 'many'), 'many');
    });
  }

  it('are no decimals as numbers that may have lost digits', () => {
    const price = { name: 'price', type: 'decimal' } as const;
    assert.deepEqual(valueFromJson(price, 19.99), decimal('19.99'));
    assert.deepEqual(valueFromJson(price, 2 ** 53 - 1), decimal('9007199254740991'));
    for (const text of ['12345678901234567891', '0.1234567890123456', '1e999']) {
      assert.throws(() => valueFromJson(price, JSON.parse(text)), { field: 'price' });
    }
  });
});
