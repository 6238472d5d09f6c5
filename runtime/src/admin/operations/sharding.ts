import { changesSchema } from '../../contract/operations/fields.ts';
import type { shardingOperations } from '../../contract/operations/sharding.ts';
import { parseBody } from '../../contract/parsing/parse-body.ts';
import { valueToJson } from '../../crud/json/crud-json-values.ts';
import { findGroup } from '../../sharding/vshard-groups.ts';
import type { Implementations } from './implementation.ts';

export const shardingImplementations: Implementations<typeof shardingOperations> = {
  listVshardGroups: (_, { admin }) => admin.vshardGroups.groups(),
  bootstrapVshard: (_, { admin }) => admin.vshardGroups.bootstrap(),
  editVshardGroup: ({ params, input }, { admin }) =>
    admin.vshardGroups.edit(params.group, parseBody(changesSchema, input)),
  setBucketCount: async ({ params: { group }, input }, { admin, cluster }) => {
    await cluster.setBucketCount(group, input.bucket_count, (...change) => admin.patch(...change));
    return findGroup(admin.vshardGroups.groups(), group);
  },
  getRebalancer: (_, { admin }) => admin.rebalancer.overview(),
  getBucketMap: ({ input }, { admin }) => admin.rebalancer.map(input.group),
  getLargestBuckets: ({ input }, { admin }) => admin.rebalancer.largest(input.group, input.count),
  planRebalance: ({ input }, { admin }) => admin.rebalancer.preview(input),
  pinBuckets: ({ input }, { admin }) => admin.rebalancer.pin(true, input),
  unpinBuckets: ({ input }, { admin }) => admin.rebalancer.pin(false, input),
  moveBucket: ({ input }, { admin }) => admin.rebalancer.move(input),
  pauseRebalancer: ({ input }, { admin }) => admin.rebalancer.pause(true, input.group),
  resumeRebalancer: ({ input }, { admin }) => admin.rebalancer.pause(false, input.group),
  remakeBuckets: ({ input }, { admin }) => admin.rebalancer.remake(input.group),
  listDoubledBuckets: ({ input }, { admin }) => admin.rebalancer.listDoubled(input.group),
  exportBucketCopy: async ({ input }, { admin }) => {
    const { version, spaces } = await admin.rebalancer.exportCopy(input);
    const rows = spaces.map(({ name, rows: all }) => [name, valueToJson(all)] as const);
    return { ...input, version, spaces: Object.fromEntries(rows) };
  },
  dropBucketCopy: async ({ input }, { admin }) => {
    await admin.rebalancer.dropCopy(input);
    return {};
  },
};
