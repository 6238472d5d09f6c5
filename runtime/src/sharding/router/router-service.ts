/**
 * The router sends a call to the replica set that owns its bucket. It follows buckets that have moved, and waits
 * through leader changes.
 *
 * A write is resent only with proof that it was not executed: the connection was refused, or the instance reported that
 * the function did not start. A write without a response fails with OUTCOME_UNKNOWN. While a replica set has no working
 * leader, unsent calls are held by its `ReplicaSetGate` until it has one or their buckets are routed elsewhere.
 */

import type { NameOf } from '../../config/core/topology/names.ts';
import { nameIn } from '../../config/core/topology/names.ts';
import type { Topology, VshardGroups } from '../../contract/cluster-config.ts';
import type { KnownLeader } from '../../failover/leadership-engine.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { addressOf } from '../../net/core/instance-address.ts';
import type { PeerInput, PeerMethod, PeerReply } from '../../net/peer-method.ts';
import { callPeer } from '../../net/peer-method.ts';
import type { Peers } from '../../net/peers.ts';
import { type MapResponse, mapResponseSchema } from '../../storage/core/buckets/bucket-cover.ts';
import { type BucketCall, DEFAULT_GROUP, requireBuckets } from '../buckets/bucket-call.ts';
import { bucketMethods } from '../peer-methods.ts';
import { senderOf } from '../queue/sender.ts';
import { isWorthRepeating } from './core/call-timeout.ts';
import { CallsInFlight } from './core/calls-in-flight.ts';
import { estimateBytes } from './core/estimate-bytes.ts';
import type { ReplicaChoice } from './core/order-replicas.ts';
import { MapCalls } from './map-calls.ts';
import { MapWrites } from './map-writes.ts';
import { ReplicaSetGate, type WaitingCallBudget } from './replica-set-gate.ts';
import {
  type Attempt,
  judge,
  lackingRole,
  notDone,
  overtaken,
  throwIfBucketsLost,
  wasUnanswered,
} from './router-attempt.ts';
import { RouterReplicas } from './router-replicas.ts';
import { RouterRoutes } from './router-routes.ts';

export interface RouterOptions {
  readonly clock: Clock;
  readonly peers: Peers;
  readonly topology: () => Topology;
  readonly groups: () => VshardGroups;
  readonly ownUuid: string;
  readonly leaderOf: (replicaSetUuid: string) => KnownLeader | undefined;
  /** Returns whether a replica set with these roles stores buckets. */
  readonly storesBuckets: (roles: readonly string[]) => boolean;
  /** Returns true if the replica set is certainly not configured to have this role. Default: always false. */
  readonly lacksRole?: (replicaSetUuid: string, role: string) => boolean;
  readonly limits?: Partial<RouterLimits>;
}

/** The limits on calls that are held while they wait for a leader. */
export interface RouterLimits {
  readonly heldCalls: number;
  readonly heldBytes: number;
}

export const defaultRouterLimits: RouterLimits = {
  heldCalls: 50_000,
  heldBytes: 64 * 1024 * 1024,
};

/**
 * The first delay before a call is retried, for example because its bucket is in transit. Nothing tells the router when
 * a transfer ends, so it has to keep trying. A transfer takes some tens of milliseconds.
 */
const RETRY_DELAY_MS = 5;
const RETRY_DELAY_MS_MAX = 250;
/** The factor by which the retry delay grows. It is small, so that a call resumes soon after the cause has gone. */
const RETRY_GROWTH = 1.5;
/** How many times a call follows a WRONG_BUCKET redirect immediately. Further redirects wait for the retry delay. */
const MOVES_AT_ONCE = 3;
/** The timeout of the router's own requests, such as route discovery. */
const ASK_TIMEOUT_MS = 2000;

/**
 * A map call may wait for an unavailable replica set that turns out to have no buckets left. It then gets this
 * substitute response. The null `cover` (the summary of the buckets that were read) makes the map call start over, now
 * with the buckets' new owners.
 */
const DRAINED: MapResponse = { value: null, cover: null };

interface Destination {
  readonly gate: ReplicaSetGate;
  readonly replicaSetUuid: string;
  readonly deadlineMs: number;
}

export class RouterService {
  readonly routes: RouterRoutes;
  readonly whole: MapCalls;
  readonly wholeWrites: MapWrites;
  readonly inFlight: CallsInFlight = new CallsInFlight();
  /** Returns the id under which the storages know this router. */
  readonly sender: () => number;
  readonly #replicas: RouterReplicas;
  readonly #options: RouterOptions;
  readonly #gates = new Map<string, ReplicaSetGate>();
  readonly #budget: WaitingCallBudget;

  constructor(options: RouterOptions) {
    this.#options = options;
    this.sender = senderOf(options.ownUuid, options.clock);
    const { heldCalls, heldBytes } = { ...defaultRouterLimits, ...options.limits };
    this.#budget = { maxCalls: heldCalls, maxBytes: heldBytes, calls: 0, bytes: 0 };
    this.routes = new RouterRoutes({
      ...options,
      callLeader: (replicaSetUuid, method, body) => this.ask(replicaSetUuid, method, body),
      onChanged: () => {
        for (const gate of this.#gates.values()) gate.routesChanged();
      },
    });
    this.whole = new MapCalls(this, options.clock);
    this.wholeWrites = new MapWrites(this, options.clock);
    this.#replicas = new RouterReplicas({
      ...options,
      routes: this.routes,
      sender: this.sender,
      callLeader: (call, owner) => this.#retry(call, owner),
    });
  }

  /** Returns the vshard group's bucket count, or 0 if the group does not exist or is not bootstrapped. */
  bucketCount(group = DEFAULT_GROUP): number {
    return this.routes.of(group)?.bucketCount ?? 0;
  }

  /** Returns the replica sets that are known to own buckets of the group. */
  owners(group = DEFAULT_GROUP): readonly string[] {
    // `want` schedules a poll of the group's storages. A replica set may have sent all its buckets away and then gone
    // down. It cannot redirect calls then, so only polling tells the router where those buckets are.
    this.routes.want(group);
    return [...(this.routes.of(group)?.owners().keys() ?? [])];
  }

  /** Returns the UUID of the replica set that owns the bucket, or undefined if the owner is unknown. */
  ownerOf(bucketId: number, group = DEFAULT_GROUP): string | undefined {
    this.#requireBucket(group, bucketId);
    return this.routes.of(group)?.ownerOf(bucketId);
  }

  leaderOf(replicaSetUuid: string): string | undefined {
    return this.gateOf(replicaSetUuid).leader?.uuid;
  }

  /** Lets waiting calls proceed to new leaders. Call it whenever the leader of any replica set may have changed. */
  leadersChanged(): void {
    for (const gate of this.#gates.values()) gate.leadersChanged();
  }

  /** Runs a call on the leader of the replica set that owns the bucket. */
  call(call: BucketCall): Promise<unknown> {
    return this.#retry(call, () => this.ownerOf(call.bucketId, call.group));
  }

  /** Runs a read on any instance of the bucket's replica set. The data may be slightly stale. */
  async readReplica(call: Omit<BucketCall, 'mode'>, choice: ReplicaChoice): Promise<unknown> {
    const { group = DEFAULT_GROUP, bucketId } = call;
    this.#requireBucket(group, bucketId);
    return this.#replicas.read({ ...call, mode: 'read' }, choice, () =>
      this.routes.of(group)?.ownerOf(bucketId),
    );
  }

  /**
   * Runs one replica set's part of a map call (a call on all buckets). The response includes a summary of the buckets
   * that the function saw. It is `DRAINED` if the replica set is unavailable and has no buckets left.
   */
  async callWhole(
    replicaSetUuid: string,
    call: Omit<BucketCall, 'bucketId'>,
  ): Promise<MapResponse> {
    const answer = await this.#retry({ ...call, bucketId: 0 }, () => replicaSetUuid);
    return mapResponseSchema.parse(answer);
  }

  /** Like `callWhole`, but reads from any instance of the replica set. The data may be slightly stale. */
  async readWholeReplica(
    replicaSetUuid: string,
    call: Omit<BucketCall, 'bucketId' | 'mode'>,
    choice: ReplicaChoice,
  ): Promise<MapResponse> {
    const read: BucketCall = { ...call, bucketId: 0, mode: 'read' };
    const answer = await this.#replicas.read(read, choice, () => replicaSetUuid);
    return mapResponseSchema.parse(answer);
  }

  #requireBucket(group: string, bucketId: number): void {
    const bucketCount = requireBuckets(this, group);
    if (!Number.isInteger(bucketId) || bucketId < 1 || bucketId > bucketCount) {
      throw new ClusterError('REQUEST_INVALID', {
        field: 'bucketId',
        message: `bucketId must be an integer from 1 to ${bucketCount}, not ${String(bucketId)}`,
      });
    }
    this.routes.want(group);
  }

  async #retry(call: BucketCall, owner: () => string | undefined): Promise<unknown> {
    const { clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + call.timeoutMs;
    let delayMs = RETRY_DELAY_MS;
    let moves = 0;
    let isUnanswered = false;
    this.#count(call, 1);
    try {
      for (;;) {
        const attempt = await this.#attempt(call, owner(), deadlineMs);
        if (attempt.kind === 'answered') return attempt.value;
        if (attempt.kind === 'failed') throw attempt.error;
        isUnanswered ||= wasUnanswered(attempt);
        if (attempt.kind === 'again') continue;
        if (attempt.kind === 'moved' && this.#follow(call, attempt.to) && moves++ < MOVES_AT_ONCE)
          continue;
        const leftMs = deadlineMs - clock.monotonicMs() - delayMs;
        if (attempt.kind === 'late' || !isWorthRepeating(leftMs, call.timeoutMs))
          this.#giveUp(call, attempt, isUnanswered);
        await clock.sleep(delayMs);
        delayMs = Math.min(delayMs * RETRY_GROWTH, RETRY_DELAY_MS_MAX);
      }
    } finally {
      this.#count(call, -1);
    }
  }

  #giveUp(
    call: BucketCall,
    last: Extract<Attempt, { readonly reason: string }>,
    isUnanswered: boolean,
  ): never {
    if (last.kind === 'moved') throwIfBucketsLost(this.routes, call, [call.bucketId]);
    throw notDone(last, call.timeoutMs, isUnanswered);
  }

  #count({ bucketId, order }: BucketCall, change: 1 | -1): void {
    this.inFlight.sent.add(bucketId, change);
    if (order?.isDiverted !== true) this.inFlight.queued.add(bucketId, change);
  }

  /** Updates the routes after a redirect, and returns whether the bucket's new owner is known. */
  #follow({ group = DEFAULT_GROUP, bucketId }: BucketCall, to: string | undefined): boolean {
    if (to !== undefined) return this.routes.moved(group, bucketId, to);
    this.routes.doubt(group);
    return false;
  }

  #attempt(
    call: BucketCall,
    replicaSetUuid: string | undefined,
    deadlineMs: number,
  ): Attempt | Promise<Attempt> {
    if (replicaSetUuid === undefined) {
      const reason = `no replica set has reported that it has bucket ${call.bucketId}`;
      return { kind: 'moved', to: undefined, reason };
    }
    const gate = this.gateOf(replicaSetUuid);
    if (deadlineMs <= this.#options.clock.monotonicMs())
      return { kind: 'late', reason: gate.reason };
    const to = { gate, replicaSetUuid, deadlineMs };
    return gate.letsPass() ? this.#send(call, to) : this.#sendLater(call, to);
  }

  async #sendLater(call: BucketCall, to: Destination): Promise<Attempt> {
    const { gate, replicaSetUuid, deadlineMs } = to;
    const { group = DEFAULT_GROUP, bucketId } = call;
    const isWhole = bucketId === 0;
    const isElsewhere = isWhole
      ? () => !this.routes.hasBuckets(replicaSetUuid)
      : () => this.routes.of(group)?.ownerOf(bucketId) !== replicaSetUuid;
    if (isWhole && isElsewhere()) return { kind: 'answered', value: DRAINED };
    const over = await gate.hold(deadlineMs, estimateBytes(call.args), isElsewhere);
    if (over === 'late') return { kind: 'late', reason: gate.reason };
    if (over === 'rerouted')
      return isWhole
        ? { kind: 'answered', value: DRAINED }
        : { kind: 'again', reason: gate.reason };
    try {
      return await this.#send(call, to);
    } finally {
      over();
    }
  }

  #send(
    call: BucketCall,
    { gate, replicaSetUuid, deadlineMs }: Destination,
  ): Attempt | Promise<Attempt> {
    const { leader } = gate;
    const address = leader && addressOf(this.#options.topology(), leader.uuid);
    if (leader === undefined || address === undefined) {
      const reason = `the leader ${leader?.uuid} of replica set ${this.nameOf(replicaSetUuid)} is not in the topology`;
      return { kind: 'later', reason };
    }
    const sentMs = this.#options.clock.monotonicMs();
    const { bucketId, mode, role, fn, args, requestTimeoutMs = call.timeoutMs } = call;
    const timeoutMs = Math.max(1, Math.min(requestTimeoutMs, deadlineMs - sentMs));
    // A write's attempt ends early only to recover from a lost reply, so it may wait in a queue until the call's deadline.
    const patienceMs = mode === 'write' ? Math.max(timeoutMs, deadlineMs - sentMs) : timeoutMs;
    const terms: BucketCall =
      call.isRead === true && mode === 'write' ? { ...call, mode: 'read' } : call;
    const body: PeerInput<typeof bucketMethods.call> = {
      replicaSetUuid,
      bucketId,
      mode,
      role,
      fn,
      args,
      timeoutMs: Math.ceil(patienceMs),
      sender: this.sender(),
      sentMs: Math.ceil(sentMs),
    };
    if (call.order !== undefined) Object.assign(body, { order: call.order });
    return new Promise((resolve) => {
      const answer = callPeer(this.#options.peers, address, bucketMethods.call, body, {
        timeoutMs,
        patienceMs,
        busyAgoMs: gate.queue.busyAgoMs,
      });
      const landed = gate.sent({
        leader,
        sentMs,
        mode: terms.mode,
        // After a leader change, the call stops waiting for the old leader's response.
        overtaken: (by) => {
          if (landed()) resolve(overtaken(terms, leader, by, gate.nameOf));
        },
      });
      answer.then(
        (value) => {
          landed();
          gate.heard();
          resolve({ kind: 'answered', value });
        },
        (error: unknown) => {
          landed();
          const attempt = judge(error, terms, { gate, leader });
          const isRoleUnknown = attempt.kind === 'later' && attempt.code === 'ROLE_UNKNOWN';
          const isInVain = isRoleUnknown && this.#options.lacksRole?.(replicaSetUuid, role);
          resolve(isInVain === true ? lackingRole(this.nameOf(replicaSetUuid), role) : attempt);
        },
      );
    });
  }

  /** Sends one request to the replica set's leader, without retries. */
  async ask<M extends PeerMethod>(
    replicaSetUuid: string,
    method: M,
    body: PeerInput<M>,
    timeoutMs = ASK_TIMEOUT_MS,
  ): Promise<PeerReply<M>> {
    const { leader } = this.gateOf(replicaSetUuid);
    const address = leader && addressOf(this.#options.topology(), leader.uuid);
    if (address === undefined) {
      const message = `Replica set ${this.nameOf(replicaSetUuid)} has no leader.`;
      throw new ClusterError('NO_LEADER', { message });
    }
    return callPeer(this.#options.peers, address, method, body, { timeoutMs });
  }

  readonly nameOf: NameOf = (uuid) => nameIn(this.#options.topology())(uuid);

  /** Returns the replica sets whose leaders have kept calls waiting since this method was last called. */
  takeWaitingSets(): readonly string[] {
    return [...this.#gates].flatMap(([uuid, gate]) => (gate.takeTrouble() ? uuid : []));
  }

  gateOf(replicaSetUuid: string): ReplicaSetGate {
    const known = this.#gates.get(replicaSetUuid);
    if (known !== undefined) return known;
    const { clock, peers, leaderOf, topology } = this.#options;
    const gate = new ReplicaSetGate({
      clock,
      peers,
      replicaSetUuid,
      budget: this.#budget,
      nameOf: this.nameOf,
      mappedLeader: () => leaderOf(replicaSetUuid),
      addressOf: (uuid) => addressOf(topology(), uuid),
    });
    this.#gates.set(replicaSetUuid, gate);
    return gate;
  }
}
