import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { attempt, transact } from '../../../test-doubles/reference-engine/random-steps.ts';
import type { Transaction } from '../engine.ts';
import { MemoryEngine } from './memory-engine.ts';

const writes: Readonly<Record<string, (tx: Transaction) => unknown>> = {
  insert: (tx) => tx.insert('towns', [2, 'Paris']),
  replace: (tx) => tx.replace('towns', [1, 'Paris']),
  update: (tx) => tx.update('towns', [1], [['=', 'name', 'Paris']]),
  upsert: (tx) => tx.upsert('towns', [1, 'Rome'], [['=', 'name', 'Paris']]),
  delete: (tx) => tx.delete('towns', [1]),
  truncate: (tx) => tx.truncate('towns'),
};

describe('a read-only space', () => {
  for (const [name, write] of Object.entries(writes)) {
    it(`refuses to ${name} until it is released or another leader writes to it`, () => {
      const [here, other] = [new MemoryEngine(), new MemoryEngine()];
      transact(here, (tx) => {
        const id = { name: 'id', type: 'unsigned' } as const;
        tx.createSpace('towns', { format: [id, { name: 'name', type: 'string' }] });
        tx.createIndex('towns', { name: 'pk', parts: ['id'] });
        tx.insert('towns', [1, 'Rome']);
      });
      other.apply(here.rows.take().payload);
      const transaction = here.begin();
      const release = transaction.makeReadOnly('towns');
      transaction.commit();

      const tried = (): object => transact(here, (tx) => attempt(() => write(tx)), false) as object;
      assert.deepEqual(tried(), { code: 'SCHEMA_STALE' });
      release();
      assert.ok('result' in tried());

      here.begin().makeReadOnly('towns');
      here.rollbackChanges();
      transact(other, write);
      here.apply(other.rows.take().payload);
      assert.equal(here.catalog.find('towns')?.isReadOnly, false);
    });
  }
});

describe('a read-only cluster', () => {
  const others: typeof writes = {
    'drop a space with rows': (tx) => tx.dropSpace('towns'),
    'take a number': (tx) => tx.nextOf('numbers'),
    'set a sequence': (tx) => tx.setSequence('numbers', 7),
    'pass a number': (tx) => tx.passSequence('numbers', 7),
  };
  for (const [name, write] of Object.entries({ ...writes, ...others })) {
    it(`refuses to ${name}, and still applies the rows of a leader`, () => {
      let isReadOnly = false;
      const here = new MemoryEngine({ isClusterReadOnly: () => isReadOnly });
      const leader = new MemoryEngine();
      transact(leader, (tx) => {
        const id = { name: 'id', type: 'unsigned' } as const;
        tx.createSpace('towns', { format: [id, { name: 'name', type: 'string' }] });
        tx.createIndex('towns', { name: 'pk', parts: ['id'] });
        tx.createSequence('numbers');
        tx.insert('towns', [1, 'Rome']);
      });
      here.apply(leader.rows.take().payload);
      const tried = (): object => transact(here, (tx) => attempt(() => write(tx)), false) as object;
      assert.ok('result' in tried());
      isReadOnly = true;
      assert.deepEqual(tried(), { code: 'READ_ONLY' });
      transact(leader, write);
      here.apply(leader.rows.take().payload);
    });
  }
});
