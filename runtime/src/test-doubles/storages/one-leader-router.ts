/** The router's real retry loop, in front of one replica set whose leader is a function. */
import type { Topology } from '../../contract/cluster-config.ts';
import { leadershipMethods } from '../../failover/peer-methods.ts';
import type { Clock } from '../../foundation/clock.ts';
import { unknownMethod } from '../../net/peer-method.ts';
import type { BucketCall } from '../../sharding/buckets/bucket-call.ts';
import type { RoutedCallsOptions } from '../../sharding/router/routed-calls.ts';
import { RouterService } from '../../sharding/router/router-service.ts';

const topology = {
  servers: { leader: { uri: 'leader:3301', replicaset_uuid: 'set' } },
  replicasets: { set: { roles: [], vshard_group: 'default' } },
} as unknown as Topology;

/** Every vshard group has `bucketCount` buckets, all on the one replica set. */
export function oneLeaderRouter(
  clock: Clock,
  serve: (call: BucketCall) => Promise<unknown>,
  more: Pick<RoutedCallsOptions, 'startHere'> & { readonly bucketCount?: number } = {},
): Pick<RouterService, 'start' | 'call' | 'bucketCount' | 'ownerOf' | 'gateOf' | 'ask'> {
  const { bucketCount = 1 } = more;
  const call = async (_address: string, method: string, body: unknown): Promise<unknown> =>
    method === leadershipMethods.news.name
      ? { leader: null, takesCalls: true }
      : serve(body as BucketCall);
  const router = new RouterService({
    ...more,
    clock,
    peers: { call },
    topology: () => topology,
    groups: () => ({}),
    ownUuid: 'router',
    leaderOf: () => ({ uuid: 'leader', term: 1 }),
    storesBuckets: () => true,
  });
  router.ownerOf = () => 'set';
  return {
    start: (routed, done) => router.start(routed, done),
    call: (routed) => router.call(routed),
    bucketCount: () => bucketCount,
    ownerOf: () => 'set',
    gateOf: (uuid) => router.gateOf(uuid),
    ask: (_uuid, { name }) => Promise.reject(unknownMethod(name)),
  };
}
