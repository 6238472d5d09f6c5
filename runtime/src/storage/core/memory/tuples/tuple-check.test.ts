import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { DateTime } from '../../../../net/core/values/datetime.ts';
import { decimal } from '../../../../net/core/values/decimal.ts';
import type { Value } from '../../../../net/core/values/values.ts';
import { EngineStorage } from '../../../../test-doubles/storages/engine-storage.ts';
import { fieldTypes, fieldValue } from '../../spaces/field-types.ts';
import type { SpaceDefinition } from '../../spaces/space-definition.ts';
import { encodeTuple } from '../../spaces/tuple-bytes.ts';
import { TUPLE_BYTES_MAX } from '../allocation/arena.ts';
import { TupleCheck } from './tuple-check.ts';

const values: Readonly<Record<string, Value>> = {
  nil: null,
  integer: 7,
  'a negative integer': -7,
  'a large integer': 2n ** 63n,
  double: 1.5,
  NaN: Number.NaN,
  boolean: true,
  text: 'text',
  UUID: '00000000-0000-4000-8000-000000000001',
  binary: new Uint8Array([1, 2]),
  decimal: decimal('1.5'),
  datetime: DateTime.of(1, 0) as DateTime,
  array: [1],
  map: { a: 1 },
};

function isAdmitted(check: () => unknown): boolean {
  try {
    check();
    return true;
  } catch {
    return false;
  }
}

describe('TupleCheck', () => {
  for (const type of fieldTypes) {
    it(`accepts the same values in a field of type ${type} as the check for roles does`, () => {
      const field = { name: 'field', type, isNullable: false };
      const space: SpaceDefinition = { id: 512, name: 'space', format: [field], indexes: [] };
      for (const [name, value] of Object.entries(values)) {
        const isValue = isAdmitted(() => fieldValue(value, field));
        const writer = new MsgpackWriter();
        encodeTuple(isValue ? space : { ...space, format: [] }, [value], writer);
        const check = new TupleCheck(space);
        assert.equal(
          isAdmitted(() => check.check(writer.bytes, 0, writer.length)),
          isValue,
          name,
        );
      }
    });
  }

  it('says that an update would make an unsigned field negative', async () => {
    const storage = new EngineStorage();
    await storage.write((transaction) => {
      const format = ['id', 'coins'].map((name) => ({ name, type: 'unsigned' }) as const);
      transaction.createSpace('wallet', { format });
      transaction.createIndex('wallet', { name: 'pk', parts: ['id'] });
      transaction.insert('wallet', [1, 5]);
    });
    const message = 'Field 2 ("coins") of "wallet" must be unsigned, but would be negative.';
    for (const amount of [7, 500, 2 ** 40]) {
      const spend = [['-', 'coins', amount]] as const;
      await assert.rejects(
        storage.write((tx) => tx.update('wallet', [1], spend)),
        { message },
      );
      await assert.rejects(
        storage.write((tx) => tx.upsert('wallet', [1, 0], spend)),
        { message },
      );
    }
  });

  it('also rejects an oversized tuple from a role', async () => {
    const storage = new EngineStorage();
    await storage.write((transaction) => {
      transaction.createSpace('space', { format: [{ name: 'id', type: 'unsigned' }] });
      transaction.createIndex('space', { name: 'pk', parts: ['id'] });
    });
    const tuple = [1, new Uint8Array(TUPLE_BYTES_MAX)];
    await assert.rejects(
      storage.write((transaction) => transaction.insert('space', tuple)),
      { code: 'TUPLE_INVALID', message: /the limit is/ },
    );
  });
});
