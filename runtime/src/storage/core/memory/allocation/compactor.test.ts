import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { transact } from '../../../../test-doubles/reference-engine/random-steps.ts';
import { SeededRandom } from '../../../../testing/seeded-random.ts';
import { MemoryEngine } from '../memory-engine.ts';
import { bytesBelowPeak, liveMemoryBytes } from './live-memory.ts';

const MIB = 1024 * 1024;
const scattered = (n: number): number => Math.imul(n, 0x9e37_79b1) >>> 0;

function newEngine(memoryBytes: number): MemoryEngine {
  const engine = new MemoryEngine({ memoryBytes });
  const format = [
    { name: 'id', type: 'unsigned' },
    { name: 'tag', type: 'string' },
    { name: 'text', type: 'string' },
  ] as const;
  transact(engine, (tx) => {
    for (const space of ['first', 'second']) {
      tx.createSpace(space, { format });
      tx.createIndex(space, { name: 'primary', parts: ['id'] });
      tx.createIndex(space, { name: 'tag', unique: false, parts: ['tag'] });
    }
  });
  return engine;
}

const rowOf = (id: number, size: number) => [id, `tag ${id % 5003}`, String(id % 10).repeat(size)];

/** Inserts rows until the memory is full, and returns their ids. */
function fill(engine: MemoryEngine, space: string, size: number, advice = /Delete rows/): number[] {
  const ids: number[] = [];
  assert.throws(
    () => {
      for (;;) {
        const id = scattered(ids.length);
        transact(engine, (tx) => tx.insert(space, rowOf(id, size)));
        ids.push(id);
      }
    },
    { code: 'MEMORY_FULL', message: advice },
  );
  engine.rollbackChanges();
  return ids;
}

function remove(engine: MemoryEngine, ids: readonly number[]): void {
  transact(engine, (tx) => {
    for (const id of ids) tx.delete('first', [id]);
  });
}

function compact(engine: MemoryEngine): void {
  while (engine.collectGarbage());
}

/** Checks the space `first` through its hash table and, in both directions, through each tree. */
function assertHas(engine: MemoryEngine, sizes: ReadonlyMap<number, number>): void {
  const ids = [...sizes.keys()].toSorted((a, b) => a - b);
  const tagOf = (id: number): string => rowOf(id, 0)[1] as string;
  const byTag = ids.toSorted((a, b) => Number(tagOf(a) > tagOf(b)) - Number(tagOf(a) < tagOf(b)));
  transact(engine, (tx) => {
    for (const [id, size] of sizes) assert.deepEqual(tx.get('first', [id]), rowOf(id, size));
    for (const { name } of tx.space('first')?.indexes ?? []) {
      const expected = name === 'primary' ? ids : byTag;
      const idsBy = (iterator: 'GE' | 'LE') =>
        tx.select('first', [], { index: name, iterator }).map(([id]) => id);
      assert.deepEqual(idsBy('GE'), expected);
      assert.deepEqual(idsBy('LE'), expected.toReversed());
    }
  });
}

describe('compaction', () => {
  for (const [before, after] of [
    [1, 4000],
    [4000, 1],
    [500, 300_000],
    [70_000, 700],
  ] as const) {
    it(`lets rows of ${after} bytes use the memory of deleted rows of ${before} bytes`, () => {
      const engine = newEngine(24 * MIB);
      const ids = fill(engine, 'first', before);
      remove(
        engine,
        ids.filter((_, at) => at % 10 !== 0),
      );
      assert.ok(liveMemoryBytes(engine) < 0.2 * 24 * MIB);
      assert.ok(bytesBelowPeak(engine) > 0.5 * 24 * MIB);
      fill(engine, 'second', after, /being compacted, so retry/);
      transact(engine, (tx) => tx.truncate('second'));
      compact(engine);
      assert.ok(engine.memory.budget.usedBytes < 0.22 * 24 * MIB);
      fill(engine, 'second', after);
      assert.ok(liveMemoryBytes(engine) > 0.85 * 24 * MIB);
      assertHas(engine, new Map(ids.filter((_, at) => at % 10 === 0).map((id) => [id, before])));
    });
  }

  for (const seed of [1, 2]) {
    it(`keeps every row while writes and an index build run between its steps (seed ${seed})`, () => {
      const random = new SeededRandom(seed);
      const pick = (count: number): number => random.integer(count);
      const engine = newEngine(16 * MIB);
      const ids = Array.from({ length: 130_000 }, (_, at) => scattered(at));
      transact(engine, (tx) => ids.map((id) => tx.insert('first', rowOf(id, 1))));
      const gone = ids.filter(() => pick(8) !== 0);
      remove(engine, gone);
      const sizes = new Map(ids.map((id) => [id, 1]));
      for (const id of gone) sizes.delete(id);
      const index = { name: 'again', unique: false, parts: ['tag'] };
      const build = engine.beginIndex('first', index, 0);
      while (engine.collectGarbage()) {
        build?.step(20);
        const tx = engine.begin();
        const isKept = pick(5) !== 0;
        for (let left = pick(30); left > 0; left--) {
          const [id, size] = [ids[pick(ids.length)] as number, pick(3) === 0 ? -1 : pick(40)];
          if (size < 0) tx.delete('first', [id]);
          else tx.replace('first', rowOf(id, size));
          if (isKept) sizes.set(id, size);
        }
        engine.collectGarbage();
        if (isKept) tx.commit();
        else tx.rollback();
      }
      while (build?.step(1000) === true);
      transact(engine, (tx) => tx.createIndex('first', index));
      assert.ok(engine.memory.budget.usedBytes < 6 * MIB);
      assertHas(engine, new Map([...sizes].filter(([, size]) => size >= 0)));
      remove(engine, [...sizes.keys()]);
      compact(engine);
      assertHas(engine, new Map());
    });
  }

  it('replays a WAL within the memory in which its rows were written', () => {
    const engine = newEngine(16 * MIB);
    const recovered = new MemoryEngine({ memoryBytes: 16 * MIB });
    recovered.beginLoad();
    const replay = (): void => recovered.applyBatch(engine.takeBatch(1, 1));
    const ids = fill(engine, 'first', 60);
    replay();
    remove(
      engine,
      ids.filter((_, at) => at % 4 !== 0),
    );
    replay();
    compact(engine);
    fill(engine, 'second', 4000);
    replay();
    assert.ok(recovered.memory.budget.usedBytes <= 16 * MIB);
    recovered.endLoad();
    assertHas(recovered, new Map(ids.filter((_, at) => at % 4 === 0).map((id) => [id, 60])));
  });

  it('recovers a full engine of small rows, which leaves no room for sorting them', () => {
    const engine = newEngine(24 * MIB);
    const ids = fill(engine, 'first', 1);
    const recovered = new MemoryEngine({ memoryBytes: 16 * MIB });
    recovered.beginLoad();
    recovered.applyBatch(engine.takeBatch(1, 1));
    assert.equal(recovered.catalog.byName('first').primary().hasRoomToSort(ids.length), false);
    recovered.endLoad();
    assertHas(recovered, new Map(ids.map((id) => [id, 1])));
  });
});
