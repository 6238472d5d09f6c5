import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { transact } from '../../../../test-doubles/reference-engine/random-steps.ts';
import { MemoryEngine } from '../memory-engine.ts';
import { findLeaves } from './find-keys.ts';

/** Descending inserts leave nodes half full, so this many rows make three levels of inner nodes. */
const ROWS = 70_000;

describe('findLeaves', () => {
  it('leads to the places of single searches in a deep tree', () => {
    const engine = new MemoryEngine();
    transact(engine, (transaction) => {
      transaction.createSpace('even', { format: [{ name: 'id', type: 'unsigned' }] });
      transaction.createIndex('even', { name: 'primary', parts: ['id'] });
      for (let n = ROWS; n > 0; n--) transaction.insert('even', [2 * n]);
    });
    const index = engine.catalog.byName('even').primary();
    const { order, tree } = index;
    for (let first = 0; first <= 2 * ROWS; first += 7000) {
      // The keys are consecutive, so some are at the edge of a leaf.
      const ids = Array.from({ length: 64 }, (_, i) => first + i);
      const out = new MsgpackWriter();
      const starts = Int32Array.from(ids, (id) => {
        const start = out.length;
        out.value([id]);
        return start;
      });
      for (const isBehind of [false, true]) {
        const leaves = findLeaves(index, { bytes: out.bytes, starts, count: 64 }, 1, isBehind);
        ids.forEach((id, i) => {
          const [found, expected] = [
            { leaf: 0, slot: 0 },
            { leaf: 0, slot: 0 },
          ];
          order.probeKey(out.bytes, starts[i] as number, 1);
          tree.seekIn(leaves[i] as number, isBehind, found);
          tree.seek(isBehind, expected);
          assert.deepEqual(found, expected);
          const isStored = id % 2 === 0 && id > 0 && id <= 2 * ROWS;
          if (isBehind) assert.equal(tree.hasProbeIn(leaves[i] as number), isStored);
        });
      }
    }
  });
});
