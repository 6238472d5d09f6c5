/** What a router sends to the storages for a whole tube. Each `name` is that of the tube's jobs. */
import { z } from 'zod';
import type { JobState } from '../../contract/admin/jobs.ts';
import type { PeerMethods } from '../../net/peer-method.ts';
import type { TubeCalls } from './core/tube-counters.ts';

/** These two are map reads of the role `vshard-storage`, which see each bucket once. */
export const TUBE_STATISTICS = 'tubes.statistics';
export const TUBE_HAS_TASKS = 'tubes.has-tasks';

export interface StoredTube {
  /** Null if the replica set has no space for jobs. */
  readonly counts: Readonly<Record<JobState, number>> | null;
  readonly calls: TubeCalls;
  /** The storage's wall clock. */
  readonly now: number;
}

/** Selects the tasks of a tube that were put at the time `upTo` or earlier. */
export const oldTasksSchema = z.object({ name: z.string(), upTo: z.number() });
export type OldTasks = z.infer<typeof oldTasksSchema>;

export const tubeMethods = {
  /** Deletes one batch of tasks, and responds with their number. */
  clear: { name: 'tubes.clear', input: oldTasksSchema, output: z.int() },
  /** Counts a `truncate`, or resets the counters after a `drop`. */
  cleared: {
    name: 'tubes.cleared',
    input: z.object({ name: z.string(), isDropped: z.boolean() }),
    output: z.null(),
  },
} as const satisfies PeerMethods;
