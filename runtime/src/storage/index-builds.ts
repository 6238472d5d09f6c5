/**
 * Builds the new indexes of a non-empty space in time slices, ahead of the transaction that creates them. A new format
 * of the space is checked against the existing rows in the same way.
 *
 * A build writes nothing to the WAL, and the partial index exists only in memory. The later transaction writes the
 * create-index WAL row, so every instance that replays the WAL gets the same result. A duplicate key, or a row that
 * does not fit the new format, is reported by that transaction and not by the build.
 */

import type { Capabilities } from '../contract/shared-capabilities.ts';
import { inSlices } from '../foundation/async/slices.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { MemoryEngine } from './core/memory/memory-engine.ts';
import type { FieldOptions, IndexOptions } from './core/spaces/space-definition.ts';
import type { WorkProgress } from './work-progress.ts';

/** The changes that a transaction is about to make to a space. */
export interface SpacePlan {
  readonly indexes?: readonly IndexOptions[];
  readonly format?: readonly FieldOptions[];
}

export interface IndexBuildOptions {
  readonly clock: Clock;
  readonly progress?: WorkProgress | undefined;
  readonly limits: IndexBuildLimits;
  /** Returns the current engine, or throws if the instance is not writable. */
  readonly engine: () => MemoryEngine;
  readonly capabilities?: Capabilities;
}

export interface IndexBuildLimits {
  /** The length of one time slice of an index build, in milliseconds. Requests wait while a slice runs. */
  readonly indexSliceMs: number;
  /** A space with at most this many rows is indexed in one step. */
  readonly indexRowsAtOnce: number;
}

export const defaultIndexBuildLimits: IndexBuildLimits = {
  indexSliceMs: 2,
  indexRowsAtOnce: 1000,
};

const PATHS_WAIT_MS = 5000;
const PATHS_POLL_MS = 50;

/** How many rows are indexed between two checks of the clock. */
export const INDEX_STEP_ROWS = 64;

/**
 * Prepares a planned schema change in time slices: builds its new indexes, and checks the rows against its new format.
 * Returns a cleanup function to call after the change, which frees any index or check that the change did not use.
 */
export async function makeReady(
  space: string,
  { indexes = [], format }: SpacePlan,
  options: IndexBuildOptions,
): Promise<() => void> {
  const { clock, limits } = options;
  const slices = { clock, sliceMs: limits.indexSliceMs, pauseRatio: 1 };
  if (asksForPaths(indexes)) await waitForPaths(options);
  const engine = options.engine();
  const releases: (() => void)[] = [];
  const release = (): void => {
    for (const each of releases) each();
  };
  try {
    for (const index of indexes) {
      const build = engine.beginIndex(space, index, limits.indexRowsAtOnce);
      if (build === undefined) continue;
      releases.push(() => engine.endIndex(space, build));
      const step = (): boolean => {
        requireSame(engine, options.engine());
        build.requireRoom();
        return build.step(INDEX_STEP_ROWS);
      };
      await inSlices(step, slices);
    }
    const check = format && engine.beginFormat(space, format, limits.indexRowsAtOnce);
    if (check === undefined) return release;
    releases.push(() => engine.endIndex(space, check));
    const step = (): boolean => {
      requireSame(engine, options.engine());
      return check.step();
    };
    await inSlices(step, slices);
  } catch (error) {
    release();
    throw error;
  }
  return release;
}

/** Whether any of these indexes has a part with a path. Only such a part needs a type of its own. */
export function asksForPaths(indexes: readonly IndexOptions[]): boolean {
  return indexes.some(({ parts }) =>
    parts.some((part) => typeof part !== 'string' && part.type !== undefined),
  );
}

/** An instance that has just started needs a moment to hear which releases the others run. */
async function waitForPaths({ clock, capabilities }: IndexBuildOptions): Promise<void> {
  const isUnknown = (): boolean =>
    capabilities?.has('index-paths') === false && !capabilities.isKnownToLack('index-paths');
  for (let left = PATHS_WAIT_MS; left > 0 && isUnknown(); left -= PATHS_POLL_MS)
    await clock.sleep(PATHS_POLL_MS);
}

function requireSame(before: MemoryEngine, now: MemoryEngine): void {
  if (before === now) return;
  throw new ClusterError('NO_LEADER', {
    message: 'The data of this instance was replaced during the index build. Repeat the request.',
  });
}
