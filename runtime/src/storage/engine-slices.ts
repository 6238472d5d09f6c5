/** Runs the engine's background work in short time slices, so that requests are served in between. */

import { inSlices } from '../foundation/async/slices.ts';
import type { Clock } from '../foundation/clock.ts';
import type { MemoryEngine } from './core/memory/memory-engine.ts';
import { INDEX_STEP_ROWS, type IndexBuildLimits } from './index-builds.ts';
import type { Batch } from './wal/core/log-format.ts';
import type { WorkProgress } from './work-progress.ts';

export interface EngineSliceOptions {
  readonly clock: Clock;
  readonly progress?: WorkProgress | undefined;
  readonly limits: IndexBuildLimits;
}

/**
 * The pause after each time slice of index building or disk flushing, as a fraction of the slice's length. The pause is
 * short because a follower cannot apply further WAL batches until that work is done.
 */
const SHORT_PAUSE_RATIO = 0.25;

/**
 * Builds, in time slices, the indexes that these WAL batches will create. Applying the batches afterwards then does not
 * block the event loop for long.
 */
export async function prepareIndexes(
  engine: MemoryEngine,
  batches: readonly Batch[],
  { clock, limits }: EngineSliceOptions,
): Promise<void> {
  const { indexRowsAtOnce, indexSliceMs: sliceMs } = limits;
  const builds = batches.flatMap(({ payload }) => engine.beginIndexes(payload, indexRowsAtOnce));
  for (const build of builds) {
    const step = (): boolean => build.step(INDEX_STEP_ROWS);
    await inSlices(step, { clock, sliceMs, pauseRatio: SHORT_PAUSE_RATIO });
  }
}

/**
 * Finishes bulk loading in time slices. The engine cannot serve requests until loading ends, so the slices only yield
 * to the event loop, without a pause between them.
 */
export async function endLoad(
  engine: MemoryEngine,
  { clock, limits }: EngineSliceOptions,
): Promise<void> {
  const steps = engine.endLoadInSteps();
  const step = (): boolean => steps.next().done !== true;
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
