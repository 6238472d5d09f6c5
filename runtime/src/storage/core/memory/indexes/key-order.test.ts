import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Value } from '../../../../net/core/values/values.ts';
import { randomKeys } from '../../../../test-doubles/reference-engine/random-keys.ts';
import { transact } from '../../../../test-doubles/reference-engine/random-steps.ts';
import { SeededRandom } from '../../../../testing/seeded-random.ts';
import type { FieldOptions } from '../../spaces/space-definition.ts';
import { MemoryEngine } from '../memory-engine.ts';

/** Stores the values, a nil and a missing value, and compares all pairs of rows in both ways. */
function checkPairs(type: FieldOptions['type'], values: readonly Value[]): void {
  const engine = new MemoryEngine();
  transact(engine, (tx) => {
    const format = [
      { name: 'id', type: 'unsigned' },
      { name: 'value', type, isNullable: true },
    ] as const;
    tx.createSpace('rows', { format });
    tx.createIndex('rows', { name: 'primary', parts: ['id'] });
    tx.createIndex('rows', { name: 'value', unique: false, parts: ['value'] });
    for (const [id, value] of [null, ...values].entries()) tx.insert('rows', [id + 1, value]);
    tx.insert('rows', [0]);
  });
  const space = engine.catalog.byName('rows');
  const { order } = space.indexByName('value');
  for (const b of space.handles()) {
    order.probeHandle(b);
    for (const a of space.handles())
      assert.ok(Math.sign(order.compareStored(a, b)) === Math.sign(order.compare(a)));
  }
}

describe('comparing two stored tuples', () => {
  for (const type of ['string', 'varbinary', 'integer', 'number', 'uuid', 'scalar'] as const) {
    it(`agrees with comparing a tuple and a search key of type ${type}`, () => {
      const random = new SeededRandom(1);
      const values = Array.from({ length: 80 }, () => randomKeys[type](random));
      checkPairs(type, [...values, ...values.slice(0, 10)]);
    });
  }
});
