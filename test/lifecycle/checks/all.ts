import type { World } from '../world.ts';
import { checkArchive, checkListedTimes } from './archive.ts';
import { checkConditions } from './conditions.ts';
import { checkJobs, checkStream } from './jobs-and-streams.ts';
import { checkReady } from './ready.ts';
import { checkDeclared, checkExpiry, checkMigrations, checkReference, checkRows } from './rows.ts';
import { checkWatcher } from './watcher.ts';

/**
 * The checks that run in this order after a step, once the cluster has finished reconciling and the write load has
 * stopped. A check throws if it fails.
 */
export const checks: readonly ((world: World) => Promise<void>)[] = [
  checkReady,
  checkMigrations,
  checkDeclared,
  checkRows,
  checkWatcher,
  checkReference,
  checkConditions,
  checkJobs,
  checkStream,
  checkArchive,
  checkListedTimes,
  checkExpiry,
];
