import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DateTime } from '../../../../net/core/values/datetime.ts';
import { decimal } from '../../../../net/core/values/decimal.ts';
import { MemoryEngine } from '../memory-engine.ts';
import type { MemoryTransaction } from '../memory-transaction.ts';
import { findTotalDifferences } from './total-differences.ts';

const at = (text: string) => DateTime.parse(text) as DateTime;
const monthly = {
  name: 'monthly',
  by: ['customer', { field: 'at', per: 'month' }],
  sum: ['quantity', 'amount'],
  indexes: [{ name: 'top', parts: ['at', 'amount'] }],
} as const;
const format = [
  { name: 'id', type: 'unsigned' },
  { name: 'bucket_id', type: 'unsigned' },
  { name: 'customer', type: 'string' },
  { name: 'at', type: 'datetime', isNullable: true },
  { name: 'quantity', type: 'unsigned', isNullable: true },
  { name: 'amount', type: 'decimal', isNullable: true },
] as const;
const [JANUARY, FEBRUARY] = [at('2027-01-01'), at('2027-02-01')];

function write<T>(engine: MemoryEngine, work: (tx: MemoryTransaction) => T): T {
  const tx = engine.begin();
  try {
    const result = work(tx);
    tx.commit();
    return result;
  } catch (error) {
    tx.rollback();
    throw error;
  }
}

function withEvents(memoryBytes?: number): MemoryEngine {
  const engine = new MemoryEngine({ memoryBytes });
  write(engine, (tx) => {
    tx.createSpace('events', { format });
    tx.createIndex('events', { name: 'primary', parts: ['id'] });
    tx.createIndex('events', { name: 'bucket_id', parts: ['bucket_id'], unique: false });
    tx.createTotal('events', monthly);
  });
  return engine;
}

test('a transaction reads its own writes in a total, and a group without rows disappears', () => {
  const engine = withEvents();
  write(engine, (tx) => {
    tx.insert('events', [1, 7, 'ann', at('2027-01-09T10:00:00Z'), 2, decimal('1.50')]);
    tx.insert('events', [2, 7, 'ann', at('2027-02-01T00:30:00+01:00'), 3, decimal('10.40')]);
    tx.insert('events', [3, 7, 'ann', FEBRUARY, null, decimal('-0.1')]);
    tx.insert('events', [4, 7, 'ann']);
    assert.deepEqual(tx.select('events.monthly', ['ann']), [
      ['ann', null, 1, 0, decimal('0'), 7],
      ['ann', JANUARY, 2, 5, decimal('11.90'), 7],
      ['ann', FEBRUARY, 1, 0, decimal('-0.1'), 7],
    ]);
    tx.delete('events', [3]);
    tx.update('events', [1], [['+', 'quantity', 10]]);
    assert.equal(tx.get('events.monthly', ['ann', FEBRUARY]), undefined);
    assert.deepEqual(tx.max('events.monthly', [], 'top'), [
      'ann',
      JANUARY,
      2,
      15,
      decimal('11.90'),
      7,
    ]);
    assert.equal(tx.count('events.monthly'), 2);
    assert.deepEqual(
      tx.spaces().map(({ name }) => name),
      ['events'],
    );
    assert.deepEqual(tx.space('events.monthly')?.totalOf, { space: 'events', total: 'monthly' });
  });
  assert.deepEqual(findTotalDifferences(engine), []);
  const follower = new MemoryEngine();
  follower.apply(engine.rows.take().payload);
  assert.equal(
    write(follower, (tx) => tx.count('events.monthly')),
    2,
  );
  assert.deepEqual(findTotalDifferences(follower), []);
});
