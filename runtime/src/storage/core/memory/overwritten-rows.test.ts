/** A write that keeps the size and the keys of a row overwrites its tuple (`memory-space.ts`). */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decode } from '../../../net/core/msgpack/decode.ts';
import { SeededRandom } from '../../../testing/seeded-random.ts';
import { Tree } from './indexes/tree.ts';
import { MemoryEngine } from './memory-engine.ts';
import type { MemoryTransaction } from './memory-transaction.ts';

type Row = readonly [id: number, note: string, group: number, count: number];

const ROWS = 12;
const byGroup = (a: Row, b: Row): number => a[2] - b[2] || a[0] - b[0];

function setUp() {
  const [leader, follower] = [new MemoryEngine(), new MemoryEngine()];
  const write = <T>(work: (tx: MemoryTransaction) => T, isKept = true): T => {
    const tx = leader.begin();
    const result = work(tx);
    if (isKept) tx.commit();
    else tx.rollback();
    follower.apply(leader.rows.take().payload);
    return result;
  };
  const rows = Array.from({ length: ROWS }, (_, id): Row => [id, 'ab', id % 3, 0]);
  write((tx) => {
    const format = [
      { name: 'id', type: 'unsigned' },
      { name: 'note', type: 'string' },
      { name: 'group', type: 'unsigned' },
      { name: 'count', type: 'unsigned' },
    ] as const;
    tx.createSpace('rows', { format });
    tx.createIndex('rows', { name: 'id', parts: ['id'] });
    tx.createIndex('rows', { name: 'group', unique: false, parts: ['group'] });
    for (const row of rows) tx.insert('rows', row);
  });
  return { leader, follower, write, rows };
}

describe('overwritten rows', () => {
  it('touch no tree on a leader or a follower, unless a key changes', (context) => {
    const { write } = setUp();
    const exchange = context.mock.method(Tree.prototype, 'exchange');
    write((tx) => tx.update('rows', [1], [['+', 'count', 1]]));
    write((tx) => tx.update('rows', [1], [['+', 'count', 1]]), false);
    assert.equal(exchange.mock.callCount(), 0);
    write((tx) => tx.update('rows', [1], [['+', 'group', 1]]));
    assert.equal(exchange.mock.callCount(), 2);
  });

  it('agree with a model in indexes, open scans, rollbacks and replays, and leak no memory', () => {
    const random = new SeededRandom(1);
    const { leader, follower, write, rows: first } = setUp();
    let committed = first;
    for (let round = 0; round < 400; round++) {
      const rows = [...committed];
      const change = (tx: MemoryTransaction): void => {
        const id = random.integer(ROWS);
        // A shorter note and a wider group keep the size, but move the indexed field.
        const group = random.chance(0.7) ? (rows[id] as Row)[2] : random.pick([0, 1, 2, 200]);
        const note = random.pick(group === 200 ? ['a', 'b'] : ['ab', 'cd', 'abc']);
        rows[id] = tx.replace('rows', [id, note, group, random.integer(100)]) as Row;
      };
      const isKept = random.chance(0.7);
      write((tx) => {
        for (let left = random.integer(3); left > 0; left--) change(tx);
        const expected = rows.toSorted(byGroup);
        const seen: unknown[] = [];
        const scan = tx.openScan('rows', { index: { name: 'group' }, iterator: 'GE', key: [] });
        while (!scan.isOver) {
          scan.read(2, { take: (bytes, start) => seen.push(decode(bytes, start)) > 0 });
          for (let left = random.integer(random.pick([2, 12])); left > 0; left--) change(tx);
        }
        assert.deepEqual(seen, expected);
      }, isKept);
      if (isKept) committed = rows;
      for (const engine of [leader, follower]) {
        const view = engine.begin();
        assert.deepEqual(view.select('rows', []), committed);
        assert.deepEqual(view.select('rows', [], { index: 'group' }), committed.toSorted(byGroup));
        assert.equal(engine.memory.arena.tupleBytes, view.bytesOf('rows', 0));
        view.rollback();
      }
    }
  });
});
