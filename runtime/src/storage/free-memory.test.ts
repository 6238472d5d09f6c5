import assert from 'node:assert/strict';
import { constants, PerformanceObserver } from 'node:perf_hooks';
import { describe, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Condition } from '../foundation/async/condition.ts';
import { defaultStorageLimits } from '../replication/storage-limits.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { NodePool } from './core/memory/indexes/node-pool.ts';
import { MemoryEngine } from './core/memory/memory-engine.ts';
import { freeMemory } from './free-memory.ts';

/** Allocates about as many nodes as an index of three million rows has. */
function takeNodes({ memory }: MemoryEngine): NodePool {
  const pool = new NodePool(false, memory.budget);
  while (pool.usedBytes < 40 * 1024 * 1024) pool.take();
  return pool;
}

/** Applies `change` while `freeMemory` is running, and returns whether V8 then performs a full garbage collection. */
async function isCollectedAfter(change: (engine: MemoryEngine) => MemoryEngine): Promise<boolean> {
  const clock = new SimulatedClock();
  const ended = new AbortController();
  let engine = new MemoryEngine({});
  const changes = new Condition(clock);
  const options = { clock, limits: defaultStorageLimits, changes, sequence: () => 0 };
  const freeing = freeMemory(() => engine, options, ended.signal);
  const before = engine;
  engine = change(engine);
  if (engine !== before) changes.notify();
  // The delay lets any earlier garbage collection finish, so that the observer below does not count it.
  await delay(200);
  const kinds: unknown[] = [];
  const observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries())
      kinds.push((entry as { detail?: { kind: number } }).detail?.kind);
  });
  observer.observe({ entryTypes: ['gc'] });
  await clock.advance(1000);
  const isCollected = (): boolean => kinds.includes(constants.NODE_PERFORMANCE_GC_MAJOR);
  for (let turn = 0; turn < 300 && !isCollected(); turn++) await delay(10);
  observer.disconnect();
  ended.abort();
  await freeing.catch(() => undefined);
  return isCollected();
}

describe('freeMemory', () => {
  it('triggers a garbage collection after a large index is dropped', async () => {
    const drop = (engine: MemoryEngine): MemoryEngine => {
      takeNodes(engine).dispose();
      return engine;
    };
    assert.equal(await isCollectedAfter(drop), true);
  });

  it('triggers a garbage collection after a large engine is replaced', async () => {
    const replace = (engine: MemoryEngine): MemoryEngine => {
      takeNodes(engine);
      return new MemoryEngine({});
    };
    assert.equal(await isCollectedAfter(replace), true);
  });
});
