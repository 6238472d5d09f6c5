/** Asks the leader of each storage replica set in a vshard group how many buckets it has and which it is sending. */
import { addressOf } from '../../config/core/topology/leader-order.ts';
import { timeoutScale } from '../../config/core/topology/timeout-scale.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { PeerInput, PeerMethod, PeerReply } from '../../net/peer-method.ts';
import { callPeer } from '../../net/peer-method.ts';
import { PeerError, type Peers } from '../../net/peers.ts';
import { bucketMethods } from '../peer-methods.ts';
import type { ObservedReplicaSet } from '../rebalancer/core/decide-rebalance.ts';

export interface BucketSurveyOptions {
  readonly peers: Peers;
  readonly topology: () => Topology;
  readonly leaderOf: (replicaSetUuid: string) => { readonly uuid: string } | undefined;
  readonly storesBuckets: (roles: readonly string[]) => boolean;
}

const TIMEOUT_MS = 2000;

export class BucketSurvey {
  readonly #options: BucketSurveyOptions;

  constructor(options: BucketSurveyOptions) {
    this.#options = options;
  }

  /** Returns the sorted UUIDs of the replica sets that store the group's buckets. */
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

  /** Like `ask`, but also reports each replica set's capacity to receive buckets. */
  async askWithIntake(group: string): Promise<readonly ObservedReplicaSet[]> {
    return Promise.all(
      (await this.ask(group)).map(async (observed): Promise<ObservedReplicaSet> => {
        if (observed.buckets === undefined) return observed;
        try {
          return { ...observed, intake: await this.call(observed.uuid, bucketMethods.intake, {}) };
        } catch (error) {
          if (!(error instanceof PeerError || error instanceof ClusterError)) throw error;
          return { ...observed, buckets: undefined };
        }
      }),
    );
  }

  /**
   * Adds the costs of their buckets to the reports of the replica sets. A leader that is still measuring reports none. With
   * `isFresh`, a leader measures again if its rows may have changed.
   */
  askCosts(
    replicaSets: readonly ObservedReplicaSet[],
    request: PeerInput<typeof bucketMethods.costs>,
  ): Promise<readonly ObservedReplicaSet[]> {
    return Promise.all(
      replicaSets.map(async (observed): Promise<ObservedReplicaSet> => {
        if (observed.buckets === undefined) return observed;
        try {
          const costs = await this.call(observed.uuid, bucketMethods.costs, request);
          return costs === null ? observed : { ...observed, costs, buckets: costs.view };
        } catch (error) {
          if (!(error instanceof PeerError || error instanceof ClusterError)) throw error;
          return { ...observed, buckets: undefined };
        }
      }),
    );
  }

  /** Calls a replica set's leader. Rejects with the error of the peer call, or NO_LEADER if no leader is known. */
  async call<M extends PeerMethod>(
    replicaSetUuid: string,
    method: M,
    body: PeerInput<M>,
    signal?: AbortSignal,
  ): Promise<PeerReply<M>> {
    const { topology, leaderOf, peers } = this.#options;
    const leader = leaderOf(replicaSetUuid);
    const address = leader && addressOf(topology(), leader.uuid);
    if (address === undefined) throw new ClusterError('NO_LEADER');
    const timeoutMs = TIMEOUT_MS * timeoutScale(topology().failover.fencing_ttl * 1000);
    const options = { timeoutMs, ...(signal === undefined ? {} : { signal }) };
    return callPeer(peers, address, method, body, options);
  }

  async #askOne(replicaSetUuid: string): Promise<PeerReply<typeof bucketMethods.stat> | undefined> {
    try {
      const answer = await this.call(replicaSetUuid, bucketMethods.stat, {});
      return answer.replicaSetUuid === replicaSetUuid ? answer : undefined;
    } catch (error) {
      if (error instanceof PeerError || error instanceof ClusterError) return undefined;
      throw error;
    }
  }
}
