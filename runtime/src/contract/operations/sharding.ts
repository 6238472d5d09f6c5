/** Operations on vshard groups and their buckets. */

import { z } from 'zod';
import { withLeftOut } from '../admin/left-out.ts';
import {
  bucketMapSchema,
  bucketPlacingSchema,
  moveRequestSchema,
  previewRequestSchema,
  rebalancePreviewSchema,
  rebalancerOverviewSchema,
} from '../admin/rebalancer-overview.ts';
import {
  bucketCopyRequestSchema,
  bucketVersionSchema,
  doubledBucketsSchema,
  dropBucketRequestSchema,
} from '../admin/repair.ts';
import { vshardGroupSchema, vshardGroupsSchema } from '../cluster-config.ts';
import { optionsWithoutEffect, rebalancerOptions } from '../vshard-options.ts';
import { type Declarations, nothing } from './declaration.ts';
import { changesOf, groupSchema } from './fields.ts';

const pinSchema = groupSchema.extend({ buckets: z.array(z.int().min(1)).min(1) });
const pinnedSchema = z.object({
  isPinned: z.boolean(),
  group: z.string(),
  buckets: z.array(z.int()),
});
const pauseSchema = z.strictObject({ group: z.string().optional() }).prefault({});
const pausedSchema = z.object({ isPaused: z.boolean(), groups: z.array(z.string()) });

export const shardingOperations = {
  listVshardGroups: {
    summary: 'List vshard groups',
    route: 'GET /admin/vshard-groups',
    right: 'read',
    grants: 'ignored',
    output: vshardGroupsSchema,
  },
  bootstrapVshard: {
    summary: 'Create the initial buckets',
    route: 'POST /admin/vshard-groups/bootstrap',
    right: 'write',
    grants: 'denied',
    output: withLeftOut(
      z.object({ bootstrapped: z.array(z.string()), empty: z.array(z.string()) }),
    ),
    audit: [],
  },
  editVshardGroup: {
    summary: "Change a group's options",
    route: 'PATCH /admin/vshard-groups/:group',
    right: 'write',
    grants: 'denied',
    input: changesOf({ ...rebalancerOptions, ...optionsWithoutEffect }),
    validatesItself: true,
    output: withLeftOut(vshardGroupSchema),
    audit: [],
  },
  setBucketCount: {
    summary: 'Create a group, or resize it before it is bootstrapped',
    route: 'PUT /admin/vshard-groups/:group/bucket-count',
    right: 'write',
    grants: 'denied',
    input: z.strictObject({ bucket_count: z.int() }),
    output: withLeftOut(vshardGroupSchema),
    audit: ['bucket_count'],
  },
  getRebalancer: {
    summary: 'Get bucket counts and moves',
    route: 'GET /admin/rebalancer',
    right: 'read',
    grants: 'checked',
    output: rebalancerOverviewSchema,
  },
  getBucketMap: {
    summary: 'List the ranges of buckets that each replica set owns',
    route: 'GET /admin/rebalancer/map',
    right: 'read',
    grants: 'ignored',
    input: groupSchema,
    output: bucketMapSchema,
  },
  getLargestBuckets: {
    summary: 'Measure all buckets, and list the largest',
    route: 'GET /admin/rebalancer/largest',
    right: 'read',
    grants: 'ignored',
    input: groupSchema.extend({ count: z.coerce.number().int().min(1).max(1000).default(10) }),
    output: z.object({
      group: z.string(),
      buckets: z.array(
        z.object({ id: z.int(), replicaSet: z.string(), rows: z.int(), bytes: z.int() }),
      ),
      unmeasured: z.array(z.string()).describe('The replica sets whose leader did not respond.'),
    }),
  },
  planRebalance: {
    summary: 'Preview a change of weights',
    route: 'POST /admin/rebalancer/plan',
    right: 'read',
    grants: 'ignored',
    input: previewRequestSchema.prefault({}),
    output: rebalancePreviewSchema,
    audit: false,
  },
  pinBuckets: {
    summary: 'Keep buckets where they are',
    route: 'POST /admin/rebalancer/pin',
    right: 'write',
    grants: 'ignored',
    input: pinSchema,
    output: pinnedSchema,
    audit: ['group'],
  },
  unpinBuckets: {
    summary: 'Let buckets move again',
    route: 'POST /admin/rebalancer/unpin',
    right: 'write',
    grants: 'ignored',
    input: pinSchema.partial({ buckets: true }).prefault({}),
    output: pinnedSchema,
    audit: ['group'],
  },
  moveBucket: {
    summary:
      'Move a bucket to a replica set and pin it there; repeat it until the state is "pinned"',
    route: 'POST /admin/_tonearm/rebalancer/move',
    since: '0.7.0',
    right: 'write',
    grants: 'ignored',
    input: moveRequestSchema,
    output: bucketPlacingSchema,
    audit: ['group', 'bucket', 'to'],
  },
  pauseRebalancer: {
    summary: 'Pause rebalancing',
    route: 'POST /admin/rebalancer/pause',
    right: 'write',
    grants: 'denied',
    input: pauseSchema,
    output: withLeftOut(pausedSchema),
    audit: ['group'],
  },
  resumeRebalancer: {
    summary: 'Resume rebalancing',
    route: 'POST /admin/rebalancer/resume',
    right: 'write',
    grants: 'denied',
    input: pauseSchema,
    output: withLeftOut(pausedSchema),
    audit: ['group'],
  },
  remakeBuckets: {
    summary: 'Recreate lost buckets, empty',
    route: 'POST /admin/rebalancer/remake',
    right: 'admin',
    grants: 'denied',
    input: groupSchema.prefault({}),
    output: z.object({ group: z.string(), buckets: z.int() }),
    audit: ['group'],
  },
  listDoubledBuckets: {
    summary: 'List buckets that have more than one owner',
    route: 'GET /admin/repair/buckets',
    right: 'read',
    grants: 'ignored',
    input: groupSchema,
    output: doubledBucketsSchema,
  },
  exportBucketCopy: {
    summary: 'Get the rows of one copy of a bucket',
    route: 'POST /admin/repair/buckets/export',
    right: 'admin',
    grants: 'denied',
    input: bucketCopyRequestSchema,
    output: z.looseObject({
      version: bucketVersionSchema,
      spaces: z.unknown().describe('The rows, by the name of their space.'),
    }),
    audit: ['group', 'bucketId', 'replicaSet'],
    reads: ['group', 'bucketId', 'replicaSet'],
  },
  dropBucketCopy: {
    summary: 'Delete one copy of a bucket',
    route: 'POST /admin/repair/buckets/drop',
    right: 'admin',
    grants: 'denied',
    input: dropBucketRequestSchema,
    output: nothing,
    audit: ['group', 'bucketId', 'replicaSet', 'keep', 'version'],
  },
} as const satisfies Declarations;
