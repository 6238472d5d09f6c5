/**
 * Routes reads that any instance of a replica set may serve from slightly stale data, by bucket or as a map call.
 *
 * An instance that cannot serve a read is skipped, and for a while later reads try it last. The final fallback is an
 * ordinary read on the leader, so these reads fail only when an ordinary read would.
 */

import { enabledServers } from '../../config/core/read-sections.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { KnownLeader } from '../../failover/leadership-engine.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError, type ErrorCode, mayPassOnRetry } from '../../foundation/errors.ts';
import { destinationInRefusal, isNotExecuted } from '../../net/core/execution-proof.ts';
import { callPeer } from '../../net/peer-method.ts';
import { PeerError, type Peers } from '../../net/peers.ts';
import { type BucketCall, DEFAULT_GROUP } from '../buckets/bucket-call.ts';
import { bucketMethods } from '../peer-methods.ts';
import type { Sender } from '../queue/sender.ts';
import { orderReplicas, type ReplicaChoice } from './core/order-replicas.ts';
import type { RouterRoutes } from './router-routes.ts';

export interface RouterReplicasOptions {
  readonly clock: Clock;
  readonly peers: Peers;
  readonly topology: () => Topology;
  readonly ownUuid: string;
  readonly leaderOf: (replicaSetUuid: string) => KnownLeader | undefined;
  readonly routes: RouterRoutes;
  readonly sender: Sender;
  /**
   * Runs the call on the leader. `owner` returns the replica set that owns the bucket, which may change between
   * retries.
   */
  readonly callLeader: (call: BucketCall, owner: Owner) => Promise<unknown>;
}

type Owner = () => string | undefined;

const AVOIDED_MS = 5000;

/** These errors concern only one bucket, so an instance that returns one is not avoided for later reads. */
const OF_ONE_BUCKET: ReadonlySet<ErrorCode> = new Set(['BUCKET_MOVING', 'WRONG_BUCKET']);

export class RouterReplicas {
  readonly #options: RouterReplicasOptions;
  readonly #avoidedUntilMs = new Map<string, number>();
  #turn = 0;

  constructor(options: RouterReplicasOptions) {
    this.#options = options;
  }

  async read(call: BucketCall, choice: ReplicaChoice, ownerNow: Owner): Promise<unknown> {
    const { clock, callLeader } = this.#options;
    const deadlineMs = clock.monotonicMs() + call.timeoutMs;
    const leftMs = (): number => Math.max(1, Math.ceil(deadlineMs - clock.monotonicMs()));
    const owner = ownerNow();
    for (const uuid of this.#beforeLeader(owner, choice)) {
      // Each instance gets half of the remaining time, so that a frozen one leaves time to try the next.
      const answer = await this.#ask(uuid, { ...call, timeoutMs: leftMs() / 2 }, owner);
      if (answer !== undefined) return answer.value;
      if (ownerNow() !== owner) break;
    }
    return callLeader({ ...call, timeoutMs: leftMs() }, ownerNow);
  }

  /** Returns the instances to try before the leader, in order. If no leader is known, all instances are returned. */
  #beforeLeader(replicaSetUuid: string | undefined, choice: ReplicaChoice): readonly string[] {
    if (replicaSetUuid === undefined) return [];
    const { topology, ownUuid, clock, leaderOf } = this.#options;
    const servers = enabledServers(topology());
    const members = servers.filter(([, server]) => server.replicaset_uuid === replicaSetUuid);
    const nowMs = clock.monotonicMs();
    const leader = leaderOf(replicaSetUuid)?.uuid;
    const order = orderReplicas(
      members.map(([uuid, { zone }]) => ({ uuid, zone })),
      choice,
      {
        leader,
        zone: servers.find(([uuid]) => uuid === ownUuid)?.[1].zone,
        turn: this.#turn++,
        isAvoided: (uuid) => (this.#avoidedUntilMs.get(uuid) ?? 0) > nowMs,
      },
    );
    const leaderAt = leader === undefined ? -1 : order.indexOf(leader);
    return leaderAt === -1 ? order : order.slice(0, leaderAt);
  }

  /** Sends the read to one instance. Returns undefined if it failed and the next instance should be tried. */
  async #ask(
    uuid: string,
    call: BucketCall,
    replicaSetUuid: string | undefined,
  ): Promise<{ readonly value: unknown } | undefined> {
    const { peers, topology, sender, clock } = this.#options;
    const { bucketId, role, fn, args, requestTimeoutMs = call.timeoutMs } = call;
    const timeoutMs = Math.min(requestTimeoutMs, call.timeoutMs);
    const server = topology().servers[uuid];
    if (typeof server !== 'object' || replicaSetUuid === undefined) return undefined;
    const sentMs = Math.ceil(clock.monotonicMs());
    const body = {
      replicaSetUuid,
      bucketId,
      role,
      fn,
      args,
      timeoutMs,
      sender: sender.at(sentMs),
      sentMs,
    };
    try {
      return { value: await callPeer(peers, server.uri, bucketMethods.read, body, { timeoutMs }) };
    } catch (error) {
      this.#passOver(uuid, call, error);
      return undefined;
    }
  }

  /** Handles a failed read on one instance. It rethrows the error if other instances would return it too. */
  #passOver(uuid: string, { group = DEFAULT_GROUP, bucketId }: BucketCall, error: unknown): void {
    const { routes, clock } = this.#options;
    const isRefusal = error instanceof ClusterError && isNotExecuted(error);
    if (isRefusal || error instanceof PeerError) {
      const destination = isRefusal ? destinationInRefusal(error) : undefined;
      if (destination !== undefined) routes.moved(group, bucketId, destination);
      else if (!isRefusal || !OF_ONE_BUCKET.has(error.code))
        this.#avoidedUntilMs.set(uuid, clock.monotonicMs() + AVOIDED_MS);
      return;
    }
    // A possibly temporary error is not rethrown, so the read moves on to the next instance. The leader may succeed
    // where this follower failed, for example if the follower has not replicated a new space yet.
    if (!mayPassOnRetry(error)) throw error;
  }
}
