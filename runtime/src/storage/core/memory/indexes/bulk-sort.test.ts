import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Value } from '../../../../net/core/values/values.ts';
import { randomKeys } from '../../../../test-doubles/reference-engine/random-keys.ts';
import { transact } from '../../../../test-doubles/reference-engine/random-steps.ts';
import { SeededRandom } from '../../../../testing/seeded-random.ts';
import { MemoryEngine } from '../memory-engine.ts';
import { SortBuffer, type SortedEntries, sortedEntries } from './bulk-sort.ts';
import { KEY_BYTES_MAX, SortKey } from './sort-key.ts';

const random = new SeededRandom(1);
const digits = (limit: number): string => String(random.integer(limit)).padStart(5, '0');

interface Column {
  readonly type: 'string' | 'unsigned' | 'number';
  readonly rows: number;
  readonly valueAt: (row: number) => Value;
}

const columns: Readonly<Record<string, Column>> = {
  // The sort reads 4,096 keys in a step, so the second of these two is found only in a later step.
  'a prefix that two keys lack': {
    type: 'string',
    rows: 4200,
    valueAt: (row) => ({ 7: 'customer', 4190: 'cu' })[row] ?? `customer-${digits(3000)}`,
  },
  'one value': { type: 'unsigned', rows: 300, valueAt: () => 300 },
  'values of one to three bytes': {
    type: 'unsigned',
    rows: 900,
    valueAt: () => random.pick([0, 1, 255, 256, 257]),
  },
  'short values and one long value': {
    type: 'string',
    rows: 900,
    valueAt: (row) => (row % 400 === 3 ? `bcdef${9 - (row >> 8)}` : random.pick(['', 'a', 'b'])),
  },
  'groups with long prefixes': {
    type: 'string',
    rows: 900,
    valueAt: () => `${random.pick(['a', 'b'])}${'-'.repeat(20)}${random.integer(3)}`,
  },
  'strings that are hard to order': {
    type: 'string',
    rows: 900,
    valueAt: () => randomKeys.string(random),
  },
  'mixed numbers': { type: 'number', rows: 500, valueAt: () => randomKeys.number(random) },
};

function finish(steps: Generator<void, SortedEntries>): SortedEntries {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

describe('the bulk sort', () => {
  const buffer = new SortBuffer();
  for (const [name, { type, rows, valueAt }] of Object.entries(columns)) {
    it(`gives the order of single inserts for ${name}, in a buffer that other sorts have used`, () => {
      const engine = new MemoryEngine();
      transact(engine, (tx) => {
        const format = [
          { name: 'id', type: 'unsigned' },
          { name: 'value', type },
        ] as const;
        tx.createSpace('rows', { format });
        tx.createIndex('rows', { name: 'primary', parts: ['id'] });
        tx.createIndex('rows', { name: 'value', unique: false, parts: ['value'] });
        for (let row = 0; row < rows; row++) tx.insert('rows', [row * 97, valueAt(row)]);
      });
      const space = engine.catalog.byName('rows');
      const index = space.indexByName('value');
      const entries = finish(sortedEntries(space.handles(), index.order, buffer));
      assert.deepEqual(entries.sorted, index.handles());
      const key = new SortKey();
      for (const [at, handle] of entries.sorted.entries()) {
        index.order.writeTuple(key, handle, KEY_BYTES_MAX);
        assert.equal(key.sharedWith(entries.prefix, entries.offset), entries.offset);
        assert.equal(key.hintAt(entries.offset), entries.hints[at]);
      }
    });
  }
});
