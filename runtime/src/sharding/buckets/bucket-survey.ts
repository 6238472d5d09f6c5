/** Asks the leaders of a group's replica sets which buckets they have. */
import { z } from 'zod';
import { addressOf } from '../../config/core/topology/leader-order.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import { bucketsViewSchema } from '../../contract/sharding.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { PeerError, type Peers } from '../../net/peers.ts';
import type { ObservedReplicaSet } from '../rebalancer/core/decide-rebalance.ts';

export interface BucketSurveyOptions {
  readonly peers: Peers;
  readonly topology: () => Topology;
  readonly leaderOf: (replicaSetUuid: string) => { readonly uuid: string } | undefined;
  readonly storesBuckets: (roles: readonly string[]) => boolean;
}

const TIMEOUT_MS = 2000;

const statSchema = z.object({
  replicaSetUuid: z.string(),
  view: bucketsViewSchema,
  isLocked: z.boolean(),
});

export class BucketSurvey {
  readonly #options: BucketSurveyOptions;

  constructor(options: BucketSurveyOptions) {
    this.#options = options;
  }

  /** Replica sets that store buckets of the group, by UUID. */
  storagesOf(group: string): readonly string[] {
    const { topology, storesBuckets } = this.#options;
    return Object.entries(topology().replicasets)
      .filter(([, { vshard_group: of, roles }]) => of === group && storesBuckets(roles))
      .map(([uuid]) => uuid)
      .toSorted();
  }

  ask(group: string): Promise<readonly ObservedReplicaSet[]> {
    const { replicasets } = this.#options.topology();
    return Promise.all(
      this.storagesOf(group).map(async (uuid): Promise<ObservedReplicaSet> => {
        const { alias = uuid, weight = 0, locked = false } = replicasets[uuid] ?? {};
        const answer = await this.#askOne(uuid);
        const isLocked = locked || (answer?.isLocked ?? false);
        return { uuid, name: alias, weight, isLocked, buckets: answer?.view };
      }),
    );
  }

  /** Rejects as `Peers` does, and with NO_LEADER when none is known. */
  async call(
    replicaSetUuid: string,
    method: string,
    body: unknown,
    signal?: AbortSignal,
  ): Promise<unknown> {
    const { topology, leaderOf, peers } = this.#options;
    const leader = leaderOf(replicaSetUuid);
    const address = leader && addressOf(topology(), leader.uuid);
    if (address === undefined) throw new ClusterError('NO_LEADER');
    const options = { timeoutMs: TIMEOUT_MS, ...(signal === undefined ? {} : { signal }) };
    return peers.call(address, method, body, options);
  }

  async #askOne(replicaSetUuid: string): Promise<z.infer<typeof statSchema> | undefined> {
    try {
      const answer = statSchema.parse(await this.call(replicaSetUuid, 'bucket.stat', {}));
      return answer.replicaSetUuid === replicaSetUuid ? answer : undefined;
    } catch (error) {
      if (error instanceof PeerError || error instanceof ClusterError) return undefined;
      throw error;
    }
  }
}
