import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { TaskRegistry } from '../foundation/async/task-registry.ts';
import { systemClock } from '../foundation/clock.ts';
import { silentLogger } from '../foundation/logger.ts';
import { MemoryEngine } from './core/memory/memory-engine.ts';
import { IndexBuildRunner } from './index-build-runner.ts';
import { type IndexBuildOptions, makeReady } from './index-builds.ts';

const ROWS = 1000;
const index = { name: 'n', unique: true, parts: ['n'] };
/** With these limits, every non-empty space is indexed incrementally, and the build pauses after each step. */
const limits = { indexSliceMs: 0, indexRowsAtOnce: 0 };

function optionsOf(engine: () => MemoryEngine): IndexBuildOptions {
  const tasks = new TaskRegistry(silentLogger, (_name, error) => assert.ifError(error));
  const common = { clock: systemClock, limits };
  return { ...common, engine, runner: new IndexBuildRunner({ ...common, tasks, current: engine }) };
}

function filled(rows: number, memoryBytes?: number): MemoryEngine {
  const engine = new MemoryEngine({ memoryBytes });
  const transaction = engine.begin();
  const format = [
    { name: 'id', type: 'unsigned' },
    { name: 'n', type: 'unsigned' },
  ] as const;
  transaction.createSpace('space', { format });
  transaction.createIndex('space', { name: 'pk', parts: ['id'] });
  for (let id = 0; id < rows; id++) transaction.insert('space', [2 * id, id]);
  transaction.commit();
  engine.rows.take();
  return engine;
}

function replace(engine: MemoryEngine, row: readonly unknown[]): void {
  const transaction = engine.begin();
  transaction.replace('space', row);
  transaction.commit();
}

function create(engine: MemoryEngine): readonly (readonly unknown[])[] {
  const transaction = engine.begin();
  try {
    transaction.createIndex('space', index);
    const found = transaction.select('space', [], { index: 'n' });
    transaction.commit();
    return found;
  } catch (error) {
    transaction.rollback();
    throw error;
  }
}

describe('an incremental index build', () => {
  it('includes rows that are written during the build, on either side of its position', async () => {
    const engine = filled(ROWS);
    const made = makeReady(
      'space',
      { indexes: [index] },
      optionsOf(() => engine),
    );
    await systemClock.sleep(1);
    replace(engine, [0, ROWS]);
    replace(engine, [1, ROWS + 1]);
    replace(engine, [2 * ROWS, ROWS + 2]);
    const release = await made;
    assert.equal(engine.rows.take().rowCount, 3);
    const found = create(engine);
    release();
    const unchanged = Array.from({ length: ROWS - 1 }, (_, n) => [2 * n + 2, n + 1]);
    const others = [
      [0, ROWS],
      [1, ROWS + 1],
      [2 * ROWS, ROWS + 2],
    ];
    assert.deepEqual(found, [...unchanged, ...others]);
    assert.equal(engine.rows.take().rowCount, 1);
  });

  it('fails only for duplicate keys that still exist at the end', async () => {
    const engine = filled(ROWS);
    replace(engine, [1, 0]);
    const options = optionsOf(() => engine);
    const mended = makeReady('space', { indexes: [index] }, options);
    await systemClock.sleep(1);
    replace(engine, [1, ROWS]);
    (await mended)();
    const spoiled = await makeReady('space', { indexes: [index] }, options);
    replace(engine, [3, 5]);
    assert.throws(() => create(engine), { code: 'DUPLICATE_KEY' });
    spoiled();
    replace(engine, [3, ROWS + 1]);
    const made = await makeReady('space', { indexes: [index] }, options);
    assert.equal(create(engine).length, ROWS + 2);
    made();
  });

  it('leaks no memory if the index is not created or its space is dropped', async () => {
    const engine = filled(ROWS);
    const before = engine.memory.budget.usedBytes;
    const options = optionsOf(() => engine);
    const release = await makeReady('space', { indexes: [index] }, options);
    assert.ok(engine.memory.budget.usedBytes > before);
    release();
    assert.equal(engine.memory.budget.usedBytes, before);
    const late = await makeReady('space', { indexes: [index] }, options);
    const transaction = engine.begin();
    transaction.dropSpace('space');
    transaction.commit();
    late();
    while (engine.collectGarbage());
    assert.equal(engine.memory.budget.usedBytes, 0);
  });

  it('leaks no memory if the engine is replaced during the build', async () => {
    const engine = filled(ROWS);
    const before = engine.memory.budget.usedBytes;
    let current = engine;
    const made = makeReady(
      'space',
      { indexes: [index] },
      optionsOf(() => current),
    );
    current = filled(ROWS);
    const release = await made;
    assert.equal(create(current).length, ROWS);
    release();
    assert.equal(engine.memory.budget.usedBytes, before);
  });

  it('fails if the memory budget is used up', async () => {
    const engine = filled(ROWS, 500_000);
    const { budget } = engine.memory;
    budget.add(budget.limitBytes - budget.usedBytes);
    const made = makeReady(
      'space',
      { indexes: [index] },
      optionsOf(() => engine),
    );
    await assert.rejects(made, { code: 'MEMORY_FULL' });
  });
});
