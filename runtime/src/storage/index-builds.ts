/**
 * Builds the new indexes and totals of a non-empty space in time slices, ahead of the transaction that creates them. A new format
 * of the space is checked against the existing rows in the same way.
 *
 * A build writes nothing to the WAL, and a restart discards it. The later transaction writes the create-index WAL row,
 * so every instance that replays the WAL gets the same result. It also judges the rows that were written in between.
 */

import { inSlices } from '../foundation/async/slices.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { explainNoRoom } from './core/disk/index-room.ts';
import type { MemoryEngine } from './core/memory/memory-engine.ts';
import type { PendingBuild, PendingIndex } from './core/spaces/pending-index.ts';
import type { FieldOptions, IndexOptions } from './core/spaces/space-definition.ts';
import type { TotalOptions } from './core/spaces/total-definition.ts';
import type { IndexBuildRunner } from './index-build-runner.ts';
import type { WorkProgress } from './work-progress.ts';

/** The changes that a transaction is about to make to a space. */
export interface SpacePlan {
  readonly indexes?: readonly IndexOptions[];
  /** Their fields must be in the current format. */
  readonly totals?: readonly TotalOptions[];
  readonly format?: readonly FieldOptions[];
}

export interface IndexBuildOptions {
  readonly clock: Clock;
  readonly progress?: WorkProgress | undefined;
  readonly limits: IndexBuildLimits;
  /** Returns the current engine, or throws if the instance is not writable. */
  readonly engine: () => MemoryEngine;
  readonly runner: IndexBuildRunner;
  /** Returns whether the other members have built the indexes too. Default: true. */
  readonly areOthersReady?: () => boolean;
  /** Returns how many bytes of the volume new indexes may take. Default: no limit. */
  readonly diskRoom?: () => number;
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

/** How often a caller that waits for a build looks at it. */
export const BUILD_POLL_MS = 20;

/**
 * Prepares a planned schema change in time slices: builds its new indexes, and checks the rows against its new format.
 * Returns a cleanup function to call after the change, which frees any index or check that the change did not use.
 */
export async function makeReady(
  space: string,
  plan: SpacePlan,
  options: IndexBuildOptions,
): Promise<() => void> {
  const endCheck = plan.format && (await checkFormat(space, plan.format, options));
  const builds = new Set<PendingBuild>();
  const release = (): void => {
    endCheck?.();
    // After a loss of leadership, the builds go on for the next leader.
    if (builds.size > 0 && isWritable(options)) options.runner.end([...builds]);
  };
  try {
    while (!areBuilt(space, plan, builds, options)) await options.clock.sleep(BUILD_POLL_MS);
  } catch (error) {
    release();
    throw error;
  }
  return release;
}

/** Adds the builds to `begun`. They are looked up each time, because a truncation or a new format may end them. */
function areBuilt(
  space: string,
  { indexes = [], totals = [] }: SpacePlan,
  begun: Set<PendingBuild>,
  options: IndexBuildOptions,
): boolean {
  const engine = options.engine();
  const rows = options.limits.indexRowsAtOnce;
  const keep = <Build extends PendingBuild>(build: Build | undefined): Build[] => {
    if (build === undefined) return [];
    begun.add(build);
    options.runner.keep([build]);
    build.requirePossible();
    return [build];
  };
  const ofIndexes = indexes.flatMap((index) => keep(engine.beginIndex(space, index, rows)));
  requireDiskRoom(space, ofIndexes, options);
  const ofTotals = totals.flatMap((total) => keep(engine.beginTotal(space, total, rows)));
  const builds = [...ofIndexes, ...ofTotals];
  return builds.every(({ share }) => share === 1 && options.areOthersReady?.() !== false);
}

/** Fails the builds before they fill the volume, which would stop all writes. */
function requireDiskRoom(
  space: string,
  builds: readonly PendingIndex[],
  options: IndexBuildOptions,
): void {
  const rows = options.engine().catalog.find(space)?.overlay?.stored?.rows;
  if (rows === undefined || options.diskRoom === undefined) return;
  const left = builds.map(({ share, definition }) => {
    const mayOmitRows = definition.parts.some(({ excludeNull }) => excludeNull === true);
    return (1 - share) * (mayOmitRows ? 1 : rows);
  });
  const message = explainNoRoom(
    space,
    left.reduce((sum, each) => sum + each, 0),
    options.diskRoom(),
  );
  if (message !== undefined) throw new ClusterError('DISK_FULL', { message });
}

async function checkFormat(
  name: string,
  format: readonly FieldOptions[],
  options: IndexBuildOptions,
): Promise<(() => void) | undefined> {
  const { clock, limits, progress } = options;
  const engine = options.engine();
  const check = engine.beginFormat(name, format, limits.indexRowsAtOnce);
  if (check === undefined) return undefined;
  const space = engine.catalog.byName(name);
  using work = progress?.begin('format check', name);
  const step = (): boolean => {
    requireSame(engine, options.engine());
    work?.advance(check.scanned, space.overlay?.stored?.rows ?? space.size);
    return check.step();
  };
  try {
    await inSlices(step, { clock, sliceMs: limits.indexSliceMs, pauseRatio: 1 });
  } catch (error) {
    engine.endFormat(check);
    throw error;
  }
  return () => engine.endFormat(check);
}

function isWritable({ engine }: IndexBuildOptions): boolean {
  try {
    engine();
    return true;
  } catch {
    return false;
  }
}

function requireSame(before: MemoryEngine, now: MemoryEngine): void {
  if (before === now) return;
  throw new ClusterError('NO_LEADER', {
    message:
      'The data of this instance was replaced while its rows were checked. Repeat the request.',
  });
}
