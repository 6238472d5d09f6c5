/** Checks the ranks in a deep tree against a bitmap of its keys. `functions/transaction/counts.test.ts` has the rest. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { transact } from '../../../test-doubles/reference-engine/random-steps.ts';
import { SeededRandom } from '../../../testing/seeded-random.ts';
import { MemoryEngine } from './memory-engine.ts';

/** Random inserts of this many keys give a tree three levels of inner nodes, with several nodes below the root. */
const KEYS = 240_000;

describe('the count of a range in a deep tree', () => {
  const random = new SeededRandom(1);
  const engine = new MemoryEngine();
  const isStored = new Uint8Array(KEYS);
  const insert = (keys: readonly number[]): void =>
    transact(engine, (tx) => {
      for (const key of keys) {
        tx.insert('rows', [key]);
        isStored[key] = 1;
      }
    });
  const check = (): void =>
    transact(engine, (tx) => {
      let before = 0;
      for (let key = 0; key < KEYS; before += isStored[key++] as number)
        if (key % 499 === 0) assert.equal(tx.count('rows', [key], { iterator: 'LT' }), before);
      assert.equal(tx.count('rows', [KEYS], { iterator: 'LT' }), before);
    });
  transact(engine, (tx) => {
    tx.createSpace('rows', { format: [{ name: 'id', type: 'unsigned' }] });
    tx.createIndex('rows', { name: 'primary', parts: ['id'] });
  });
  const primary = engine.catalog.byName('rows').primary();
  const keys = Array.from({ length: KEYS }, (_, at) => (at * 104_729) % KEYS);

  it('is right after appends and scattered inserts', () => {
    insert(Array.from({ length: KEYS / 8 }, (_, at) => 8 * at));
    check();
    insert(keys.filter((key) => key % 8 !== 0));
    check();
  });

  it('visits no entry, and compares only a few', (context) => {
    const { order, tree } = primary;
    const reads = [
      context.mock.method(order, 'compare'),
      context.mock.method(tree, 'handleAt'),
      context.mock.method(tree, 'copyForward'),
    ];
    const ranks = context.mock.method(tree, 'rank');
    const count = transact(engine, (tx) => tx.count('rows', [0], { iterator: 'GT' }));
    assert.deepEqual([count, ranks.mock.callCount()], [KEYS - 1, 1]);
    assert.ok(reads.reduce((sum, { mock }) => sum + mock.callCount(), 0) < 20);
  });

  it('is right after deletions, and while the tree shrinks between writes', () => {
    transact(engine, (tx) => {
      for (let key = 0; key < KEYS; key++) {
        if (random.chance(key > 100_000 && key < 110_000 ? 0 : 0.5)) continue;
        tx.delete('rows', [key]);
        isStored[key] = 0;
      }
    });
    check();
    const { usedBytes } = primary;
    const missing = keys.filter((key) => isStored[key] === 0);
    const steps = primary.shrinkInSteps();
    for (let step = 0; steps.next().done !== true; step++) {
      insert(missing.splice(-5));
      if (step % 50 === 0) check();
    }
    assert.ok(primary.usedBytes < usedBytes);
    check();
  });
});
