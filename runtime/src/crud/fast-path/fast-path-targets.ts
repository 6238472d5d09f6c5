/**
 * Caches what a router needs in order to send plain IPROTO requests to storages (the fast path): for each replica set,
 * the connection to its leader and the ids that the spaces have there.
 *
 * A storage rejects requests that were built for another schema version. When a leader, connection or schema changes,
 * the cached entry is dropped and fetched again. In the meantime, requests take the slower general path, which calls
 * the functions of the `crud-storage` role.
 */
import type { Topology } from '../../contract/cluster-config.ts';
import type { KnownLeader } from '../../failover/leadership-engine.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { PeerConnection } from '../../net/connections/peer-connection.ts';
import type { PeerConnectionPool } from '../../net/connections/peer-connection-pool.ts';
import { addressOf } from '../../net/core/instance-address.ts';
import type { PeerReply } from '../../net/core/iproto/peer-frames.ts';
import { callPeer, type PeerInput } from '../../net/peer-method.ts';
import type { Peers } from '../../net/peers.ts';
import type { CallsInFlight } from '../../sharding/router/core/calls-in-flight.ts';
import type { ReplicaSetGate } from '../../sharding/router/replica-set-gate.ts';
import { type CrudSpace, schemaHash } from '../core/crud-space.ts';
import { bodyHead, type FastPathOperation } from '../core/fast-path-operations.ts';
import { crudMethods } from '../peer-methods.ts';
import { isLeaderless } from './fast-path-reply.ts';

export interface FastPathTargetsOptions {
  readonly links: PeerConnectionPool;
  readonly peers: Peers;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly inFlight: CallsInFlight;
  readonly topology: () => Topology;
  readonly gateOf: (replicaSetUuid: string) => ReplicaSetGate;
}

export interface KnownSpace {
  /** The storage's schema version at the time when it reported `id`, its own id for the space. */
  readonly schemaVersion: number;
  readonly id: number;
  /** The cached start of the request body for each operation. */
  readonly heads: Map<FastPathOperation, Uint8Array>;
}

/** An index of a space as a router knows it. `hash` is the `schemaHash` of the space with that index. */
export interface IndexVersion {
  readonly space: string;
  readonly index: string;
  readonly hash: number;
}

/** A storage's confirmation that it has the index with this hash. It is valid until `schemaVersion` changes. */
export interface KnownIndex extends Pick<KnownSpace, 'schemaVersion' | 'id'> {
  readonly hash: number;
  /**
   * The topology under which the index was confirmed. A later topology could remove the role `crud-storage` from the
   * replica set, so the index must be confirmed again after every topology change.
   */
  readonly topology: Topology;
}

/**
 * A plain request has no deadline and bypasses the storage's queue. Once this many requests are unanswered, calls take
 * the general path, on which the storage can shed them.
 */
const IN_FLIGHT_MAX = 32_768;

/** The leader of a replica set and the connection to it. A target is replaced when either changes. */
export class FastPathTarget {
  readonly gate: ReplicaSetGate;
  readonly leader: KnownLeader;
  readonly link: PeerConnection;
  readonly inFlight: CallsInFlight;
  readonly spaces = new Map<CrudSpace, KnownSpace>();
  /** The indexes that this leader has confirmed, by space name and then by index name. */
  readonly indexes = new Map<string, Map<string, KnownIndex>>();
  /** When this leader last declined to name the id of a space, by the name of the space. */
  readonly declinedMs = new Map<string, number>();
  #isOver = false;

  constructor(
    gate: ReplicaSetGate,
    leader: KnownLeader,
    link: PeerConnection,
    inFlight: CallsInFlight,
  ) {
    this.inFlight = inFlight;
    this.gate = gate;
    this.leader = leader;
    this.link = link;
  }

  /** Whether the instance has stopped leading or the connection is closing. */
  get isOver(): boolean {
    return this.#isOver || this.link.hasRetired;
  }

  get isUsable(): boolean {
    return this.gate.isCalm && this.link.isReady && this.link.requestsInFlight < IN_FLIGHT_MAX;
  }

  /** Whether a call may be sent to this leader now. It is false if the router would make the call wait for a leader. */
  letsPass(): boolean {
    return this.gate.letsPass() && this.gate.leader?.term === this.leader.term;
  }

  /**
   * Updates the cache from a storage's reply. It forgets the space if the storage's schema version is no longer
   * `schemaVersion`, for which the request was built. It retires this target if the instance no longer leads.
   */
  hear(reply: PeerReply, space: CrudSpace, schemaVersion: number): void {
    if (reply.schemaVersion !== schemaVersion) this.spaces.delete(space);
    if (isLeaderless(reply)) this.#isOver = true;
  }

  /** Like `hear`, but for the reply to a range read: a changed schema version drops the space's confirmed indexes. */
  hearOfIndexes(reply: PeerReply, space: string, schemaVersion: number): void {
    if (reply.schemaVersion !== schemaVersion) this.indexes.delete(space);
    if (isLeaderless(reply)) this.#isOver = true;
  }
}

const LEARN_TIMEOUT_MS = 1000;
/** A storage whose buckets can be locked always declines, so it is not asked again with each call. */
const ASK_AGAIN_MS = 100;

export class FastPathTargets {
  readonly #options: FastPathTargetsOptions;
  readonly #targets = new Map<string, FastPathTarget>();
  readonly #learning = new Set<string>();

  constructor(options: FastPathTargetsOptions) {
    this.#options = options;
  }

  /** Returns the replica set's leader and connection, or undefined if it is unknown or cannot take requests now. */
  of(replicaSetUuid: string): FastPathTarget | undefined {
    const known = this.#targets.get(replicaSetUuid);
    const target = known === undefined || known.isOver ? this.#find(replicaSetUuid) : known;
    return target?.isUsable === true ? target : undefined;
  }

  /** Drops the targets whose leader or term has changed. */
  leadersChanged(): void {
    for (const [uuid, { leader }] of this.#targets) {
      const now = this.#options.gateOf(uuid).leader;
      if (now?.uuid !== leader.uuid || now.term !== leader.term) this.#targets.delete(uuid);
    }
  }

  /** Asks the storage for the id of the space, in the background. */
  learn(target: FastPathTarget, space: CrudSpace): void {
    const body = { space: space.definition.name, hash: schemaHash(space) };
    this.#ask(target, body, (found) => target.spaces.set(space, { ...found, heads: new Map() }));
  }

  /** Returns the storage's cached confirmation that it has this version of the index, or undefined if there is none. */
  indexOf(target: FastPathTarget, { space, index, hash }: IndexVersion): KnownIndex | undefined {
    const known = target.indexes.get(space)?.get(index);
    return known?.hash === hash && known.topology === this.#options.topology() ? known : undefined;
  }

  /** Asks the storage whether it has this version of the index, in the background. */
  learnIndex(target: FastPathTarget, { space, index, hash }: IndexVersion): void {
    const topology = this.#options.topology();
    this.#ask(target, { space, index, hash }, (found) => {
      const ofSpace = target.indexes.get(space) ?? new Map<string, KnownIndex>();
      target.indexes.set(space, ofSpace.set(index, { ...found, hash, topology }));
    });
  }

  #ask(
    { leader, link, declinedMs }: FastPathTarget,
    body: PeerInput<typeof crudMethods.space>,
    keep: (found: Pick<KnownSpace, 'schemaVersion' | 'id'>) => void,
  ): void {
    const { clock } = this.#options;
    if (clock.monotonicMs() - (declinedMs.get(body.space) ?? -Infinity) < ASK_AGAIN_MS) return;
    const task = JSON.stringify([leader.uuid, body.space, body.index]);
    const address = addressOf(this.#options.topology(), leader.uuid);
    if (address === undefined || this.#learning.has(task)) return;
    this.#learning.add(task);
    callPeer(this.#options.peers, address, crudMethods.space, body, { timeoutMs: LEARN_TIMEOUT_MS })
      .then((found) => {
        if (found === null) declinedMs.set(body.space, clock.monotonicMs());
        else if (!link.hasRetired) keep(found);
      })
      // A failure can be ignored, because calls then take the general path, which reports errors.
      .catch(() => undefined)
      .finally(() => this.#learning.delete(task));
  }

  #find(replicaSetUuid: string): FastPathTarget | undefined {
    const gate = this.#options.gateOf(replicaSetUuid);
    const { leader } = gate;
    const address = leader && addressOf(this.#options.topology(), leader.uuid);
    if (leader === undefined || address === undefined || !gate.isCalm) return undefined;
    const target = new FastPathTarget(
      gate,
      leader,
      this.#options.links.to(address),
      this.#options.inFlight,
    );
    this.#targets.set(replicaSetUuid, target);
    return target;
  }
}

/** Returns the cached start of the request body for an operation. */
export function headOf(known: KnownSpace, operation: FastPathOperation): Uint8Array {
  const head = known.heads.get(operation) ?? bodyHead(operation, known.id);
  known.heads.set(operation, head);
  return head;
}
