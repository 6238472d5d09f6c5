import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedRowDatabase } from '../test-doubles/simulated/simulated-row-database.ts';
import { CheckedRowDatabase } from './checked-row-database.ts';
import { RowDamageError } from './core/disk/entry-checksum.ts';
import type { OrderedStore } from './core/disk/ordered-store.ts';

const key = (id: number): Uint8Array => Uint8Array.of(0, 0, 0, 1, id);

function filled<T extends OrderedStore>(store: T): T {
  store.change(() => {
    for (const id of [2, 4, 6]) store.put(key(id), Uint8Array.of(id, 7));
  });
  return store;
}

function walked(store: OrderedStore, from: number, to: number, isDownward: boolean): unknown {
  const found: unknown[] = [];
  store.walk({ from: key(from), to: key(to), isDownward }, (...entry) => found.push(entry) > 0);
  return found;
}

describe('CheckedRowDatabase', () => {
  it('returns what a plain database returns, for every key and range', () => {
    const plain = filled(new SimulatedRowDatabase());
    const checked = filled(new CheckedRowDatabase(new SimulatedRowDatabase()));
    for (let from = 1; from < 8; from++) {
      assert.deepEqual(checked.get(key(from)), plain.get(key(from)));
      for (let to = 1; to < 8; to++)
        for (const down of [false, true])
          assert.deepEqual(walked(checked, from, to, down), walked(plain, from, to, down));
    }
  });

  it('checks a range without entries once, until the next change', (t) => {
    const stored = new SimulatedRowDatabase();
    const checked = filled(new CheckedRowDatabase(stored));
    checked.get(key(7));
    const walk = t.mock.method(stored, 'walk');
    assert.deepEqual([checked.get(key(8)), walked(checked, 9, 10, false)], [undefined, []]);
    assert.equal(walk.mock.callCount(), 0);
    checked.change(() => checked.put(key(8), Uint8Array.of(1)));
    assert.deepEqual(checked.get(key(8)), Uint8Array.of(1));
  });

  it('keeps the stored format', () => {
    const stored = new SimulatedRowDatabase();
    filled(new CheckedRowDatabase(stored));
    assert.equal(Buffer.from(stored.get(key(2))!).toString('hex'), '02078a069b54');
  });

  it('reports any flipped bit once, serves nothing more, and reopens empty', async () => {
    for (let bit = 0; bit < 48; bit++) {
      const stored = new SimulatedRowDatabase();
      const checked = filled(new CheckedRowDatabase(stored));
      const reported: unknown[] = [];
      checked.onDamage((error) => reported.push(error));
      stored.flipBit(stored.entries()[1]!, bit);
      for (const id of [4, 2]) assert.throws(() => checked.get(key(id)), RowDamageError);
      assert.equal(reported.length, 1);
      await checked.close();
      await checked.open();
      assert.equal(checked.get(key(2)), undefined);
    }
  });

  it('notices a scan that ends early without an error', (t) => {
    for (const isDownward of [false, true]) {
      const stored = new SimulatedRowDatabase();
      const checked = filled(new CheckedRowDatabase(stored));
      const walk = stored.walk.bind(stored);
      const broken: typeof walk = (range, visit) =>
        walk(range, (at, value) => at[4] !== 4 && visit(at, value));
      t.mock.method(stored, 'walk', broken);
      assert.throws(() => walked(checked, 1, 7, isDownward), RowDamageError);
    }
  });

  it('does not take an entry with a damaged key for a missing one', () => {
    const reads = [
      (store: OrderedStore) => store.get(key(4)),
      (store: OrderedStore) => walked(store, 4, 5, false),
      (store: OrderedStore) => walked(store, 4, 5, true),
      (store: OrderedStore) => store.change(() => store.remove(key(4))),
    ];
    for (const wrong of [3, 5]) {
      for (const read of reads) {
        const stored = new SimulatedRowDatabase();
        const checked = filled(new CheckedRowDatabase(stored));
        const entries = stored.entries();
        stored.restore(entries.with(1, { ...entries[1]!, key: key(wrong) }));
        assert.throws(() => read(checked), RowDamageError);
      }
    }
  });
});
