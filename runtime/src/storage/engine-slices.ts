/** Runs the engine's background work in short time slices, so that requests are served in between. */

import { inSlices } from '../foundation/async/slices.ts';
import type { Clock } from '../foundation/clock.ts';
import type { MemoryEngine } from './core/memory/memory-engine.ts';
import type { IndexBuildLimits } from './index-builds.ts';
import type { WorkProgress } from './work-progress.ts';

export interface EngineSliceOptions {
  readonly clock: Clock;
  readonly progress?: WorkProgress | undefined;
  readonly limits: IndexBuildLimits;
}

/**
 * The pause after each time slice of disk flushing, as a fraction of the slice's length. The pause is
 * short because a follower cannot apply further WAL batches until that work is done.
 */
const SHORT_PAUSE_RATIO = 0.25;

/** Fills the indexes that disk spaces got during loading. */
async function fillDiskIndexes(
  { catalog }: MemoryEngine,
  { clock, limits, progress }: EngineSliceOptions,
): Promise<void> {
  for (const { name, overlay } of catalog.inOrder()) {
    const steps = overlay?.indexes.complete();
    if (steps === undefined || steps.next().done === true) continue;
    using work = progress?.begin('index build', name);
    const step = (): boolean => {
      const next = steps.next();
      work?.advance(next.value ?? 1, 1);
      return next.done !== true;
    };
    await inSlices(step, { clock, sliceMs: limits.indexSliceMs, pauseRatio: 0 });
  }
}

/** Sorting and loading an index takes about one step for this many entries. */
const ENTRIES_PER_LOAD_STEP = 1024;

/**
 * Finishes bulk loading in time slices. The engine cannot serve requests until loading ends, so the slices only yield
 * to the event loop, without a pause between them.
 */
export async function endLoad(
  engine: MemoryEngine,
  options: EngineSliceOptions,
  kind: 'recovery' | 'join',
): Promise<void> {
  const { clock, limits, progress } = options;
  await fillDiskIndexes(engine, options);
  using work = progress?.begin(kind, 'indexes');
  const entries = engine.catalog.inOrder().reduce((sum, space) => sum + space.loadedEntries, 0);
  const expected = entries / ENTRIES_PER_LOAD_STEP;
  const steps = engine.endLoadInSteps();
  let done = 0;
  const step = (): boolean => {
    // The number of steps depends on the keys, so the estimate always leaves some to do.
    work?.advance(done, Math.max(expected, done + expected / 4));
    done++;
    return steps.next().done !== true;
  };
  await inSlices(step, { clock, sliceMs: limits.indexSliceMs, pauseRatio: 0 });
}

/**
 * Flushes changes of disk spaces from memory to disk until the unflushed changes are within their size limit. A
 * follower awaits this during replication, so that unflushed changes cannot fill its memory.
 */
export async function moveExcess(
  { disk }: MemoryEngine,
  acknowledged: number,
  { clock, limits }: EngineSliceOptions,
): Promise<void> {
  if (disk === undefined) return;
  const step = (): boolean => disk.moveExcess(acknowledged);
  await inSlices(step, { clock, sliceMs: limits.indexSliceMs, pauseRatio: SHORT_PAUSE_RATIO });
}
