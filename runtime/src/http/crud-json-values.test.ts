import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decimal } from '../core/schema/decimal.ts';
import { valueFromJson, valueToJson } from './crud-json-values.ts';

describe('values in JSON', () => {
  for (const type of ['number', 'double'] as const) {
    it(`are taken for a field of type ${type} as they were given`, () => {
      for (const value of [1.5, 2n ** 63n, decimal('2.50'), decimal('99999999999999999999')]) {
        assert.deepEqual(valueFromJson(type, valueToJson(value)), value);
      }
      assert.equal(valueFromJson(type, 'many'), 'many');
    });
  }
});
