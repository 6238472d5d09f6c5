import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encode } from '../../../../net/core/msgpack/encode.ts';
import { compareValues, type Tuple, type Value } from '../../../../net/core/values/values.ts';
import { randomKeys } from '../../../../test-doubles/reference-engine/random-keys.ts';
import { attempt, transact } from '../../../../test-doubles/reference-engine/random-steps.ts';
import { SeededRandom } from '../../../../testing/seeded-random.ts';
import type { Transaction } from '../../engine.ts';
import type { IndexOptions } from '../../spaces/space-definition.ts';
import { MemoryBudget } from '../allocation/memory-budget.ts';
import { MemoryEngine } from '../memory-engine.ts';
import type { MemoryTransaction } from '../memory-transaction.ts';
import { QueuedTree } from './queued-tree.ts';
import { BATCH_MAX, Tree } from './tree.ts';

const format = [
  { name: 'id', type: 'unsigned' },
  { name: 'tag', type: 'string' },
  { name: 'code', type: 'unsigned', isNullable: true },
] as const;
const indexes = [
  { name: 'primary', unique: true, parts: ['id'] },
  { name: 'tag', unique: false, parts: ['tag'] },
  { name: 'code', unique: true, parts: [{ field: 'code', excludeNull: true }] },
] as const satisfies readonly IndexOptions[];

function newEngine(memoryBytes?: number): MemoryEngine {
  const engine = new MemoryEngine({ memoryBytes });
  transact(engine, (tx) => {
    tx.createSpace('rows', { format });
    for (const index of indexes) tx.createIndex('rows', index);
  });
  return engine;
}

function leavesOf(tree: Tree): readonly Uint32Array[] {
  const leaves: Uint32Array[] = [];
  for (
    let leaf = tree.handlesOfLeaf(0);
    leaf !== undefined;
    leaf = tree.handlesOfLeaf(leaves.length)
  )
    leaves.push(leaf);
  return leaves;
}

const padded = (n: number): string => `customer-${String(n).padStart(8, '0')}`;
const tags: Readonly<Record<string, (random: SeededRandom, n: number) => string>> = {
  random: (random) => randomKeys.string(random),
  descending: (_, n) => padded(1e6 - n),
  'almost ascending': (random, n) =>
    padded(random.chance(0.02) ? random.integer(n + 1) : n + random.integer(9)),
  ascending: (_, n) => padded(n),
  'ascending in each of several groups': (random, n) => `tenant-${random.integer(9)}-${padded(n)}`,
  'four at a time, with a late difference': (random, n) =>
    `${n >> 2}${'-'.repeat(random.pick([12, 70]))}${random.integer(3)}`,
  'tied in each of many groups, which have older and newer halves': (random, n) =>
    `${random.integer(20)}${'-'.repeat(70)}${random.chance(0.12) ? 'a' : 'b'}${padded(n)}`,
  'few different': (random) => padded(random.integer(5)),
};

describe('a batch of tree inserts', () => {
  for (const [name, tagOf] of Object.entries(tags)) {
    it(`leaves the same nodes as single inserts, with ${name} keys`, () => {
      const random = new SeededRandom(1);
      const { catalog, memory } = newEngine();
      const { order } = catalog.byName('rows').indexByName('tag');
      const budget = new MemoryBudget();
      const [single, batched] = [new Tree(order, budget), new Tree(order, budget)];
      const queued = new QueuedTree(order, budget);
      const { current: behindQueue } = queued;
      let waited = 0;
      while (single.size < 6000) {
        const handles = Uint32Array.from({ length: 1 + random.integer(BATCH_MAX) }, (_, at) => {
          const tuple = encode([single.size + at, tagOf(random, single.size + at)]);
          return memory.arena.store(tuple, 0, tuple.length);
        });
        batched.insertAll(handles, handles.length);
        for (const handle of handles) {
          single.insert(handle);
          queued.insert(handle);
          assert.ok(queued.size === single.size && queued.usedBytes === single.usedBytes);
          if (behindQueue.size < queued.size) waited += 1;
        }
      }
      assert.ok(waited > 500, `only ${waited} inserts were queued`);
      const place = { leaf: 0, slot: 0 };
      batched.toStart(place);
      for (let left = batched.size - 1; left > 0; left--) {
        const handle = batched.handleAt(place);
        batched.forward(place);
        assert.ok(order.compareStored(handle, batched.handleAt(place)) < 0);
      }
      assert.deepEqual(leavesOf(batched), leavesOf(single));
      for (const handle of leavesOf(single).flatMap((leaf) => [...leaf])) {
        order.probeHandle(handle);
        assert.ok(batched.remove(handle));
      }
      assert.deepEqual(leavesOf(queued.current), leavesOf(single));
    });
  }
});

/** Runs each statement on two engines. The second has its queues emptied after every statement. */
class Trial {
  readonly random = new SeededRandom(1);
  readonly engines = [newEngine(2 * 1024 * 1024), newEngine(2 * 1024 * 1024)] as const;
  readonly errors = new Set<unknown>();
  /** The rows that the engines should have, by id. */
  rows = new Map<number, Tuple>();
  #open: readonly [MemoryTransaction, MemoryTransaction] | undefined;

  transact(isKept: boolean, work: () => void): void {
    const before = new Map(this.rows);
    this.#open = [this.engines[0].begin(), this.engines[1].begin()];
    work();
    this.run((tx) => (isKept ? tx.commit() : tx.rollback()));
    if (!isKept) this.rows = before;
  }

  /** Returns whether the statement has succeeded. */
  run(statement: (tx: MemoryTransaction) => unknown): boolean {
    const [queued, immediate] = this.#open!.map((tx) => attempt(() => statement(tx)));
    for (const { size, tree } of this.engines[1].catalog.byName('rows').indexes)
      assert.ok(tree.size === size);
    assert.deepEqual(queued, immediate);
    const [used, expected] = this.engines.map(({ memory }) => memory.budget.usedBytes);
    assert.equal(used, expected);
    const { code } = queued as { readonly code?: string };
    this.errors.add(code);
    return code === undefined;
  }

  insertSome(count: number): void {
    const { random } = this;
    for (let left = count; left > 0; left--) {
      const id = random.integer(60_000);
      const code = random.chance(0.3) ? null : random.integer(60_000);
      const row = [id, randomKeys.string(random), code, 'x'.repeat(60)];
      if (this.run((tx) => void tx.insert('rows', row))) this.rows.set(id, row);
    }
  }

  /** Uses the newest row, which is the most likely to be queued. */
  useNewest(): void {
    const [id, tag, code] = [...this.rows.values()].at(-1) as readonly [number, string, Value];
    const kind = this.random.integer(4);
    if (kind === 0 && this.run((tx) => tx.delete('rows', [id]))) this.rows.delete(id);
    const row = [id, `${tag}!`, code];
    if (kind === 1 && this.run((tx) => tx.replace('rows', row))) this.rows.set(id, row);
    if (kind === 2)
      this.run((tx) => tx.select('rows', [tag], { index: 'tag', iterator: 'LE', limit: 3 }));
    if (kind === 3)
      this.run((tx) => [tx.count('rows'), tx.select('rows', [id], { iterator: 'GE', limit: 2 })]);
  }

  checkRows(engine: MemoryEngine): void {
    for (const [field, { name }] of indexes.entries()) {
      const expected = [...this.rows.values()]
        .filter((row) => row[field] !== null)
        .sort((a, b) => compareValues(a[field]!, b[field]!) || compareValues(a[0]!, b[0]!));
      const found = transact(engine, (tx) => tx.select('rows', [], { index: name }));
      assert.deepEqual(
        found.map(([id]) => id),
        expected.map(([id]) => id),
      );
    }
  }
}

describe('queued inserts', () => {
  it('change no result, error or memory figure, up to full memory', () => {
    const trial = new Trial();
    const { random } = trial;
    for (let round = 0; round < 300 && !trial.errors.has('MEMORY_FULL'); round++) {
      trial.transact(round === 0 || random.chance(0.85), () => {
        trial.insertSome(1 + random.integer(150));
        trial.useNewest();
        trial.insertSome(random.integer(5));
      });
    }
    assert.deepEqual(trial.errors, new Set([undefined, 'DUPLICATE_KEY', 'MEMORY_FULL']));
    trial.checkRows(trial.engines[0]);
  });

  it('are seen by snapshots and index builds, and survive schema changes that are rolled back', () => {
    const trial = new Trial();
    const [engine] = trial.engines;
    const changes: readonly ((tx: Transaction) => unknown)[] = [
      (tx) => tx.dropIndex('rows', 'tag'),
      (tx) => tx.truncate('rows'),
      (tx) => tx.createIndex('rows', { name: 'again', unique: false, parts: ['tag'] }),
    ];
    for (const change of changes) {
      trial.transact(true, () => trial.insertSome(5));
      trial.transact(false, () => {
        trial.insertSome(3);
        trial.run(change);
        trial.insertSome(3);
      });
      trial.checkRows(engine);
    }
    trial.transact(true, () => trial.insertSome(5));
    const copy = new MemoryEngine();
    copy.apply(engine.scan(undefined, Number.POSITIVE_INFINITY).payload);
    trial.checkRows(copy);
    trial.transact(true, () => trial.insertSome(5));
    const options = { name: 'built', unique: false, parts: ['tag'] };
    const build = engine.beginIndex('rows', options, 0);
    while (build?.step(4) === true);
    transact(engine, (tx) => tx.createIndex('rows', options));
    const space = engine.catalog.byName('rows');
    assert.deepEqual(space.indexByName('built').handles(), space.indexByName('tag').handles());
  });

  it('leave no memory behind when their space is dropped', () => {
    const engine = newEngine();
    transact(engine, (tx) => {
      for (let id = 0; id < 10; id++) tx.insert('rows', [id, 'tag', id]);
      tx.dropSpace('rows');
    });
    while (engine.collectGarbage());
    assert.equal(engine.memory.budget.usedBytes, 0);
  });
});
