/**
 * The internal calls that an instance makes to its peers in order to answer an admin request about the whole cluster.
 */
import { z } from 'zod';
import type { ActivityPoint } from '../contract/admin/activity.ts';
import {
  instanceFunctionsSchema,
  instanceJobRunsSchema,
} from '../contract/admin/function-stats.ts';
import { instanceBusyKeysSchema, setLargestKeysSchema } from '../contract/admin/support.ts';
import { clusterConfigSchema } from '../contract/cluster-config.ts';
import type { PlanExplanation } from '../crud/core/select/explain-plan.ts';
import type { PeerMethods } from '../net/peer-method.ts';
import { EMPTY, NO_RESULT, unchecked } from '../net/peer-method.ts';
import type { BucketCover } from '../storage/core/buckets/bucket-cover.ts';
import type { SpaceStats } from '../storage/core/memory/engine-stats.ts';
import type { SpaceDefinition } from '../storage/core/spaces/space-definition.ts';
import type { InstanceReport } from './cluster/core/instance-report.ts';

export interface LocalSpace {
  readonly definition: SpaceDefinition;
  readonly shardingKey: readonly string[] | null;
  readonly rows: number | null;
  /** The space's statistics, or null if they are unknown, as for a disk space on version 0.6.0. */
  readonly stats: SpaceStats | null;
  /** For a reference space, the version of this copy. Version 0.6.0 does not report it. */
  readonly referenceVersion?: number;
}

export interface FoundRows {
  /** Tuples in MessagePack, one after another. */
  readonly rows: Uint8Array;
  /** The MessagePack tuple to pass as the cursor for the next page, or null if this is the last page. */
  readonly next: Uint8Array | null;
  readonly plan: PlanExplanation;
  /** The buckets that were read, or null if some moved meanwhile. Version 0.6.0 does not report them. */
  readonly cover?: BucketCover | null;
}

const scanSchema = z.object({
  space: z.string(),
  conditions: z.unknown(),
  after: z.instanceof(Uint8Array).nullable(),
  limit: z.int().min(1),
  /** The index to scan. By default, the leader chooses it. */
  index: z.string().optional(),
});

export const adminMethods = {
  /** Returns the instance's report on itself. The caller validates it, and treats an invalid one as missing. */
  report: { name: 'admin.report', input: EMPTY, output: unchecked<InstanceReport>() },
  /**
   * Takes a time in milliseconds, and returns the instance's load measurements since then. The caller validates them.
   */
  activity: {
    name: 'admin.activity',
    input: z.number(),
    output: unchecked<readonly ActivityPoint[]>(),
  },
  /** Returns the backup copy that this instance keeps of the load measurements of the instance `name`. */
  activityCopy: {
    name: 'admin.activityCopy',
    input: z.object({ name: z.string(), sinceMs: z.number() }),
    output: unchecked<readonly ActivityPoint[]>(),
  },
  functionStats: { name: 'admin.functionStats', input: EMPTY, output: instanceFunctionsSchema },
  jobRuns: { name: 'admin.jobRuns', input: EMPTY, output: instanceJobRunsSchema },
  busyKeys: { name: 'admin.busyKeys', input: EMPTY, output: instanceBusyKeysSchema },
  largestKeys: {
    name: 'admin.largestKeys',
    input: z.object({
      limit: z.int().min(1),
      seconds: z.number(),
      /** The spaces to measure. Default: all. */
      spaces: z.array(z.string()).optional(),
    }),
    output: setLargestKeysSchema,
  },
  profile: { name: 'admin.profile', input: z.object({ seconds: z.number() }), output: z.string() },
  spaces: { name: 'admin.spaces', input: EMPTY, output: unchecked<readonly LocalSpace[]>() },
  rows: { name: 'admin.rows', input: scanSchema, output: unchecked<FoundRows>() },
} satisfies PeerMethods;

export const configAdminMethods = {
  check: { name: 'config.check', input: clusterConfigSchema, output: NO_RESULT },
  reapply: { name: 'config.reapply', input: clusterConfigSchema, output: NO_RESULT },
  versions: { name: 'config.versions', input: EMPTY, output: z.array(z.int()) },
  history: {
    name: 'config.history',
    input: z.array(z.int()),
    output: z.array(clusterConfigSchema),
  },
} satisfies PeerMethods;
