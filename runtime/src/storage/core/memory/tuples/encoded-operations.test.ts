import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { UpdateOperation } from '../../engine.ts';
import { MemoryEngine } from '../memory-engine.ts';
import type { MemoryTransaction } from '../memory-transaction.ts';

const [CARD, OTHER] = [
  '00000000-0000-4000-8000-00000000000a',
  '00000000-0000-4000-8000-00000000000b',
];

function transactionWithRows(): MemoryTransaction {
  const transaction = new MemoryEngine().begin();
  transaction.createSpace('people', {
    format: [
      { name: 'id', type: 'unsigned' },
      { name: 'name', type: 'string' },
      { name: 'card', type: 'uuid', isNullable: true },
      { name: 'age', type: 'unsigned', isNullable: true },
    ],
  });
  transaction.createIndex('people', { name: 'primary', parts: ['id'] });
  transaction.insert('people', [1, 'Ada', CARD]);
  transaction.insert('people', [2, 'Bob']);
  return transaction;
}

describe('update operations in a transaction', () => {
  it('set a UUID field through a negative field number', () => {
    const transaction = transactionWithRows();
    const operations: readonly UpdateOperation[] = [['=', -1, OTHER]];
    assert.deepEqual(transaction.update('people', [1], operations), [1, 'Ada', OTHER]);
    assert.deepEqual(transaction.update('people', [2], operations), [2, OTHER]);
    transaction.upsert('people', [1, 'Ada', null, 30], [['=', -1, CARD]]);
    assert.deepEqual(transaction.get('people', [1]), [1, 'Ada', CARD]);
  });

  const malformed: readonly (readonly unknown[])[] = [[], [1, 'name', 'x'], ['='], [['='], 1, 2]];
  for (const operation of malformed) {
    it(`fail with TUPLE_INVALID if they are malformed: ${JSON.stringify(operation)}`, () => {
      const transaction = transactionWithRows();
      const operations = [operation] as unknown as readonly UpdateOperation[];
      const refused = { code: 'TUPLE_INVALID' };
      assert.throws(() => transaction.update('people', [1], operations), refused);
      assert.throws(() => transaction.upsert('people', [1, 'Ada'], operations), refused);
      assert.throws(() => transaction.upsert('people', [3, 'Eve'], operations), refused);
    });
  }
});
