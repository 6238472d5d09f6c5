/** Wires the copying of reference spaces into a replica set. */

import { vshardGroupsOf } from '../../../config/core/read-sections.ts';
import { nameIn } from '../../../config/core/topology/names.ts';
import { setRestoreRecordsOf } from '../../../contract/recovery/replica-set-restore.ts';
import { isFrozen } from '../../../contract/recovery/site.ts';
import { askLeader } from '../../../failover/ask-leader.ts';
import type { FailoverService } from '../../../failover/failover-service.ts';
import { bucketOfCallKey } from '../../../functions/core/call-key.ts';
import { ReferenceService } from '../../../reference/reference-service.ts';
import type { StorageService } from '../../../replication/storage-service.ts';
import type { BucketSurvey } from '../../../sharding/buckets/bucket-survey.ts';
import { REFERENCE_KEY } from '../../../storage/core/spaces/reference-spaces.ts';
import type { ReplicaSetContext } from './replica-set-context.ts';

interface Needs {
  readonly storage: StorageService;
  readonly failover: FailoverService;
  readonly survey: BucketSurvey;
}

export function buildReferenceService(context: ReplicaSetContext, set: Needs): ReferenceService {
  const { replicaSetUuid, clock, logger, leaders, roles, config, topology } = context;
  const { storage, failover, survey } = set;
  const own = () => topology().replicasets[replicaSetUuid];
  const group = (): string => own()?.vshard_group ?? '';
  let known: { readonly config: unknown; readonly bucketId: number } | undefined;
  const bucketId = (): number => {
    if (known === undefined || known.config !== config()) {
      const count = vshardGroupsOf(config())[group()]?.bucket_count ?? 1;
      known = { config: config(), bucketId: bucketOfCallKey([REFERENCE_KEY], count) };
    }
    return known.bucketId;
  };
  return new ReferenceService({
    ...{ replicaSetUuid, storage, clock, logger },
    capabilities: context.capabilities,
    isOwner: () => storage.buckets.isThere && storage.buckets.isReadable(bucketId()),
    isServing: () => storage.isWritable && roles().appliedAsLeader,
    mayCopy: () =>
      !isFrozen(config()?.sections) &&
      vshardGroupsOf(config())[group()]?.bootstrapped === true &&
      context.storesBuckets(own()?.roles ?? []),
    followsLoss() {
      // The restore of a replica set writes a term of its own, which precedes that of the first leader.
      const previous = storage.copies.store.history.runs.at(-2)?.term ?? 0;
      const restores = setRestoreRecordsOf(config()?.sections);
      return previous < failover.lossyTerm() || restores.some(({ term }) => term === previous);
    },
    others: () => survey.storagesOf(group()).filter((uuid) => uuid !== replicaSetUuid),
    nameOf: (uuid) => nameIn(topology())(uuid),
    ask: (uuid, method, body, limits) => askLeader({ ...leaders, ...limits }, uuid, method, body),
  });
}
