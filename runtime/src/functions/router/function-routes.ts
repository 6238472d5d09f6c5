/** Tells the TypeScript client which leader runs a call, so that it can skip the router (`directFunctions`). */

import type { Topology } from '../../contract/cluster-config.ts';
import { rangesOf, type SpaceRoutes } from '../../crud/core/space-routes.ts';
import { addressOf } from '../../net/core/instance-address.ts';
import { keyFieldsOf } from '../../roles/core/key-fields.ts';
import { requireBuckets } from '../../sharding/buckets/bucket-call.ts';
import { DEFAULT_SHARDING_FUNCTION } from '../../sharding/core/sharding-functions.ts';
import type { RouterService } from '../../sharding/router/router-service.ts';
import type { FunctionRouter } from './function-router.ts';

export interface RouteSources {
  readonly functions: Pick<FunctionRouter, 'find' | 'groupsOf'>;
  readonly router: Pick<RouterService, 'bucketCount' | 'owners' | 'ownerOf' | 'leaderOf'>;
  readonly topology: () => Topology;
}

const THROUGH_ROUTERS: SpaceRoutes = {
  bucket_count: 1,
  sharding_func: DEFAULT_SHARDING_FUNCTION,
  sharding_key: [],
  primary_key: [],
  ranges: [],
};

/** The input takes the place of a row. The result has no ranges if the client cannot know where a call runs. */
export function functionRoutes(
  { functions, router, topology }: RouteSources,
  role: string,
  name: string,
): SpaceRoutes {
  const definition = functions.find(role, name);
  const fields = keyFieldsOf(definition?.by);
  if (fields === undefined || definition?.preferReplica === true) return THROUGH_ROUTERS;
  const [group, ...others] = functions.groupsOf(role);
  if (group === undefined || others.length > 0) return THROUGH_ROUTERS;
  const bucketCount = requireBuckets(router, group);
  const uris = new Map<string | undefined, string | undefined>();
  for (const owner of router.owners(group)) {
    const leader = router.leaderOf(owner);
    uris.set(owner, leader && addressOf(topology(), leader));
  }
  return {
    ...THROUGH_ROUTERS,
    bucket_count: bucketCount,
    sharding_key: [...fields],
    ranges: rangesOf(bucketCount, (id) => uris.get(router.ownerOf(id, group))),
  };
}
