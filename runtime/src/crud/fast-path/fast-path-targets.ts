/**
 * Caches what a router needs in order to send plain IPROTO requests to storages (the fast path): for each replica set,
 * the connection to its leader and the ids that the spaces have there.
 *
 * A storage rejects requests that were built for another schema version. When a leader, connection or schema changes,
 * the cached entry is dropped and fetched again. In the meantime, requests take the slower general path, which calls
 * the functions of the `crud-storage` role.
 */
import type { Topology } from '../../contract/cluster-config.ts';
import type { Capabilities } from '../../contract/shared-capabilities.ts';
import type { KnownLeader } from '../../failover/leadership-engine.ts';
import type { PeerConnection } from '../../net/connections/peer-connection.ts';
import type { PeerConnectionPool } from '../../net/connections/peer-connection-pool.ts';
import { addressOf } from '../../net/core/instance-address.ts';
import type { PeerReply, WaitTerms } from '../../net/core/iproto/peer-frames.ts';
import { callPeer, type PeerInput } from '../../net/peer-method.ts';
import type { Peers } from '../../net/peers.ts';
import { isWritingTo } from '../../sharding/locks/writing-calls.ts';
import type { Sender } from '../../sharding/queue/sender.ts';
import type { CallsInFlight } from '../../sharding/router/core/calls-in-flight.ts';
import type { ReplicaSetGate } from '../../sharding/router/replica-set-gate.ts';
import { type CrudSpace, schemaHash } from '../core/crud-space.ts';
import { bodyHead, type FastPathOperation } from '../core/fast-path-operations.ts';
import { crudMethods } from '../peer-methods.ts';
import { isLeaderless } from './fast-path-reply.ts';

export interface FastPathTargetsOptions {
  readonly links: PeerConnectionPool;
  readonly peers: Peers;
  readonly capabilities: Pick<Capabilities, 'has'>;
  readonly router: Sending;
  readonly topology: () => Topology;
  readonly gateOf: (replicaSetUuid: string) => ReplicaSetGate;
}

/** What plain requests share with the router's calls, so that both keep one order. */
interface Sending {
  readonly inFlight: CallsInFlight;
  readonly sender: Pick<Sender, 'last'>;
}

/** A storage's answer about a space. */
export interface Confirmed {
  /** The storage's schema version at the time when it reported `id`, its own id for the space. */
  readonly schemaVersion: number;
  readonly id: number;
  /** Whether buckets can be locked there, so that requests may have to wait. */
  readonly hasLocks?: boolean | undefined;
}

export interface KnownSpace extends Confirmed {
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
export interface KnownIndex extends Confirmed {
  readonly hash: number;
  /**
   * The topology under which the index was confirmed. A later topology could remove the role `crud-storage` from the
   * replica set, so the index must be confirmed again after every topology change.
   */
  readonly topology: Topology;
}

/**
 * A plain request for a free bucket has no deadline and bypasses the storage's queue. Once this many requests are unanswered, calls take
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
  readonly #sender: Sending['sender'];
  /**
   * How many unanswered requests and diverted calls may be waiting for each bucket. `inFlight.queued` leaves them out,
   * because later requests need not leave the fast path. They only need to wait too.
   */
  readonly #waiting = new Map<number, number>();
  #isOver = false;

  constructor(
    gate: ReplicaSetGate,
    leader: KnownLeader,
    link: PeerConnection,
    { inFlight, sender }: Sending,
  ) {
    this.inFlight = inFlight;
    this.#sender = sender;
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

  /** Whether an earlier request of this router may be waiting for the bucket, so that a read could overtake it. */
  mayBeWaiting(bucketId: number): boolean {
    return this.#waiting.size > 0 && this.#waiting.has(bucketId);
  }

  /** Returns the terms for a request, or undefined if it has nothing to wait for. */
  waitTerms(
    { hasLocks }: Confirmed,
    { bucketId, isWrite }: { readonly bucketId: number; readonly isWrite: boolean },
    timeoutMs: number,
  ): WaitTerms | undefined {
    if (hasLocks !== true || !(isWrite || this.mayBeWaiting(bucketId))) return undefined;
    return { sender: this.#sender.last, timeoutMs, isNested: isWritingTo(bucketId) };
  }

  /** Counts a request when it is sent, and again when it ends. */
  count(
    { bucketId, wait }: { readonly bucketId: number; readonly wait: WaitTerms | undefined },
    change: 1 | -1,
  ): void {
    this.inFlight.sent.add(bucketId, change);
    if (wait !== undefined) this.#countWaiting(bucketId, change);
  }

  /** Counts a diverted call until it ends. A lock can make it wait for longer than the calls that it follows. */
  diverted<Result>(
    { hasLocks }: Confirmed,
    bucketId: number,
    call: Promise<Result>,
  ): Promise<Result> {
    if (hasLocks !== true) return call;
    this.#countWaiting(bucketId, 1);
    return call.finally(() => this.#countWaiting(bucketId, -1));
  }

  #countWaiting(bucketId: number, change: 1 | -1): void {
    const count = (this.#waiting.get(bucketId) ?? 0) + change;
    if (count === 0) this.#waiting.delete(bucketId);
    else this.#waiting.set(bucketId, count);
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
    { leader, link }: FastPathTarget,
    asked: PeerInput<typeof crudMethods.space>,
    keep: (found: Confirmed) => void,
  ): void {
    const task = JSON.stringify([leader.uuid, asked.space, asked.index]);
    const address = addressOf(this.#options.topology(), leader.uuid);
    if (address === undefined || this.#learning.has(task)) return;
    this.#learning.add(task);
    const canWait = this.#options.capabilities.has('waiting-requests');
    const body = canWait ? { ...asked, canWait } : asked;
    callPeer(this.#options.peers, address, crudMethods.space, body, { timeoutMs: LEARN_TIMEOUT_MS })
      .then((found) => {
        if (found !== null && !link.hasRetired) keep(found);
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
      this.#options.router,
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
