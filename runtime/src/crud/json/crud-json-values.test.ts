import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decimal } from '../../net/core/values/decimal.ts';
import { valueFromJson, valueToJson } from './crud-json-values.ts';
import { mayHaveInexactNumbers, parseKeepingNumbers } from './json-numbers.ts';

describe('JSON values', () => {
  for (const type of ['number', 'double'] as const) {
    it(`round-trip through a field of type ${type}`, () => {
      for (const value of [1.5, 2n ** 63n, decimal('2.50'), decimal('99999999999999999999')]) {
        assert.deepEqual(valueFromJson({ name: 'sum', type }, valueToJson(value)), value);
      }
      assert.equal(valueFromJson({ name: 'sum', type }, 'many'), 'many');
    });
  }

  it('become decimals with all their digits, or are rejected', () => {
    const price = { name: 'price', type: 'decimal' } as const;
    for (const text of ['19.99', '1.50', '12345678901234567891', '0.12345678901234567891']) {
      assert.deepEqual(valueFromJson(price, parseKeepingNumbers(text)), decimal(text));
    }
    for (const text of ['1e999', `0.${'1'.repeat(39)}`]) {
      assert.throws(() => valueFromJson(price, parseKeepingNumbers(text)), { field: 'price' });
    }
  });

  it('become 64-bit integers without rounding, and are rejected beyond that range', () => {
    const id = { name: 'id', type: 'scalar' } as const;
    const read = (text: string): unknown => valueFromJson(id, parseKeepingNumbers(text));
    assert.equal(read('9007199254740993'), 2n ** 53n + 1n);
    assert.deepEqual(read('{"a":[-9223372036854775808]}'), { a: [-(2n ** 63n)] });
    assert.equal(read('100000000000000000000'), 1e20);
    assert.throws(() => read('18446744073709551617'), { field: 'id' });
  });

  it('use the slow parser whenever JSON.parse would change a number', () => {
    const changed = [
      '9007199254740993',
      '-0',
      '-0.0',
      '2.0',
      '0.10',
      '1e3',
      '1.5E2',
      '12345678.123456789',
    ];
    for (const text of changed) assert.ok(mayHaveInexactNumbers(`{"a": [1,\n ${text}]}`), text);
    assert.ok(!mayHaveInexactNumbers('{"a":[10,-0.5,19.99,"1e3","12:00:00.000Z"]}'));
  });
});
