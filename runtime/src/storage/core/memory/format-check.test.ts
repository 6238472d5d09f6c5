import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { transact } from '../../../test-doubles/reference-engine/random-steps.ts';
import { MemoryEngine } from './memory-engine.ts';

const FIELDS = [{ name: 'id', type: 'unsigned' }] as const;
const WIDER = [...FIELDS, { name: 'phone', type: 'string', isNullable: true }] as const;
const MISFIT = { code: 'TUPLE_INVALID', field: 'phone' };

function filled(rows = 5000): MemoryEngine {
  const engine = new MemoryEngine();
  transact(engine, (tx) => {
    tx.createSpace('people', { format: FIELDS });
    tx.createIndex('people', { name: 'pk', parts: ['id'] });
    tx.createSpace('other', { format: FIELDS });
    tx.createIndex('other', { name: 'pk', parts: ['id'] });
    tx.insert('other', [1, 5]);
    for (let id = 0; id < rows; id++) tx.insert('people', [id]);
  });
  return engine;
}

describe('an incremental format check', () => {
  it('runs in several steps, and alterSpace accepts its result', () => {
    const engine = filled();
    const check = engine.beginFormat('people', WIDER, 0);
    assert.ok(check !== undefined);
    let steps = 1;
    while (check.step()) steps += 1;
    assert.ok(steps > 1);
    transact(engine, (tx) => tx.alterSpace('people', WIDER));
    assert.equal(transact(engine, (tx) => tx.space('people'))?.format.length, 2);
    engine.endFormat(check);
  });

  for (const id of [0, 4999, 5000]) {
    it(`fails for a row with the id ${id} that is written during the check`, () => {
      const engine = filled();
      const check = engine.beginFormat('people', WIDER, 0);
      check?.step();
      transact(engine, (tx) => tx.replace('people', [id, 5]));
      while (check?.step() === true);
      assert.throws(() => transact(engine, (tx) => tx.alterSpace('people', WIDER)), MISFIT);
    });
  }

  it('is not needed for a small space, or for a format without new fields', () => {
    const engine = filled(10);
    assert.equal(engine.beginFormat('people', WIDER, 10), undefined);
    assert.equal(engine.beginFormat('people', FIELDS, 0), undefined);
  });

  it('has no effect once it is abandoned', () => {
    const engine = filled();
    const check = engine.beginFormat('people', WIDER, 0);
    assert.ok(check !== undefined);
    transact(engine, (tx) => tx.replace('people', [1, 5]));
    transact(engine, (tx) => tx.replace('people', [1]));
    engine.endFormat(check);
    transact(engine, (tx) => tx.alterSpace('people', WIDER));
  });
});
