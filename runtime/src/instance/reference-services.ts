/** Wires the copying of reference spaces into a replica set. */
import { VSHARD_STORAGE } from '../built-in-roles/built-in-roles.ts';
import { topologyOf, vshardGroupsOf } from '../config/core/read-sections.ts';
import { nameIn } from '../config/core/topology/names.ts';
import type { ClusterConfig } from '../contract/cluster-config.ts';
import { setRestoreRecordsOf } from '../contract/recovery/replica-set-restore.ts';
import { isFrozen } from '../contract/recovery/site.ts';
import { askLeader, type Leaders } from '../failover/ask-leader.ts';
import { bucketOfCallKey } from '../functions/core/call-key.ts';
import type { ReferenceHost } from '../reference/reference-host.ts';
import { ReferenceService } from '../reference/reference-service.ts';
import type { RoleHost } from '../roles/role-host.ts';
import { REFERENCE_KEY } from '../storage/core/spaces/reference-spaces.ts';

export interface ReferenceServicesOptions
  extends Pick<ReferenceHost, 'replicaSetUuid' | 'storage' | 'clock' | 'logger'> {
  readonly leaders: Leaders;
  readonly roles: () => RoleHost;
  readonly config: () => ClusterConfig | undefined;
  readonly lacksReferenceSpaces: () => boolean;
  readonly storagesOf: (group: string) => readonly string[];
  readonly lossyTerm: () => number;
}

export function buildReferenceService(options: ReferenceServicesOptions): ReferenceService {
  const { replicaSetUuid, storage, clock, logger, leaders, roles, config } = options;
  const own = () => topologyOf(config()).replicasets[replicaSetUuid];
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
    isOwner: () => storage.buckets.isThere && storage.buckets.isReadable(bucketId()),
    isServing: () => storage.isWritable && roles().appliedAsLeader,
    mayCopy: () =>
      !isFrozen(config()?.sections) &&
      vshardGroupsOf(config())[group()]?.bootstrapped === true &&
      roles()
        .enabled(own()?.roles ?? [])
        .includes(VSHARD_STORAGE),
    followsLoss() {
      // The restore of a replica set writes a term of its own, which precedes that of the first leader.
      const previous = storage.copies.store.history.runs.at(-2)?.term ?? 0;
      const restores = setRestoreRecordsOf(config()?.sections);
      return previous < options.lossyTerm() || restores.some(({ term }) => term === previous);
    },
    hasOlderRuntime: options.lacksReferenceSpaces,
    others: () => options.storagesOf(group()).filter((uuid) => uuid !== replicaSetUuid),
    nameOf: (uuid) => nameIn(topologyOf(config()))(uuid),
    ask: (uuid, method, body, limits) => askLeader({ ...leaders, ...limits }, uuid, method, body),
  });
}
