/**
 * Sends a home's verdicts to the participants, and deletes a decision once all have confirmed it. What is due at one moment
 * goes to each replica set in one call. Nothing here is repeated: `settlement.ts` finds whatever is left.
 */
import { afterPromises } from '../../foundation/async/after-tick.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { PeerRequest } from '../../net/peer-method.ts';
import { DECISION_SPACE, type Decision } from '../../storage/core/buckets/lock-spaces.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { APPLY_MS } from './core/limits.ts';
import type { Cause } from './core/messages.ts';
import type { OrphanedDecision } from './core/step-issues.ts';
import { type Settled, stepMethods } from './peer-methods.ts';
import { ownerOf, requireOwnBucket, requireSettling, type StepHost } from './step-host.ts';

type SettleRequest = PeerRequest<typeof stepMethods.settle>;

/** A decision on its way. */
interface Delivery {
  readonly decision: Decision;
  /** One for each confirmation. */
  readonly causes: Cause[];
  /** The buckets whose holds are orphaned. */
  readonly lost: number[];
  /** The number of holds whose participant has not replied yet. */
  awaited: number;
  readonly ended: () => void;
}

interface Batch extends SettleRequest {
  /** The delivery of each apply. */
  readonly deliveries: Delivery[];
}

/** Nobody waits for a forget, so the decisions of this period are deleted in one transaction. */
const FORGET_MS = 20;

export class Deliveries {
  readonly #host: StepHost;
  readonly #settleHere: (request: SettleRequest) => Promise<Settled>;
  readonly #batches = new Map<string, Batch>();
  /** The attempts whose decisions are being delivered or deleted. */
  readonly #busy = new Set<string>();
  /** The decisions that wait for a person, by attempt, and the term in which they were found. */
  readonly #orphaned = new Map<string, OrphanedDecision & { readonly term: number }>();
  #confirmed: Delivery[] = [];

  constructor(host: StepHost, settleHere: (request: SettleRequest) => Promise<Settled>) {
    this.#host = host;
    this.#settleHere = settleHere;
  }

  /** Whether a stored decision must be delivered again. */
  isDue(attemptId: string): boolean {
    const orphan = this.#orphaned.get(attemptId);
    return !this.#busy.has(attemptId) && (orphan === undefined || !this.#isStillHere(orphan));
  }

  orphaned(): readonly OrphanedDecision[] {
    for (const [attemptId, orphan] of this.#orphaned)
      if (!this.#isStillHere(orphan)) this.#orphaned.delete(attemptId);
    return [...this.#orphaned.values()];
  }

  #isStillHere({ decision, term }: OrphanedDecision & { readonly term: number }): boolean {
    const { isWritable, term: current, buckets } = this.#host.storage();
    return isWritable && current.promisedTerm === term && buckets.isReadable(decision.bucketId);
  }

  /** Deletes an orphaned decision on a person's word. None of its intents is left, so that changes no row of the application. */
  async forgetOrphan(bucketId: number, attemptId: string): Promise<void> {
    const storage = this.#host.storage();
    requireSettling(this.#host, storage.replicaSetUuid);
    if (this.#orphaned.get(attemptId)?.decision.bucketId !== bucketId) {
      const message = `Bucket ${bucketId} has no orphaned decision with the ID ${attemptId} here.`;
      throw new ClusterError('NOT_FOUND', { message });
    }
    const forget = (rows: MemoryTransaction): void => {
      requireOwnBucket(this.#host, bucketId);
      rows.delete(DECISION_SPACE, [bucketId, attemptId]);
    };
    await storage.write(forget, { isEssential: true });
    this.#orphaned.delete(attemptId);
  }

  /** The decision must be acknowledged. Resolves when every participant has replied or has had its time, and never rejects. */
  apply(decision: Decision): Promise<void> {
    const cause = this.#host.ownCause();
    this.#busy.add(decision.attemptId);
    return new Promise((ended) => {
      const delivery = { decision, causes: [], lost: [], awaited: decision.holds.length, ended };
      for (const [bucketId, holdId] of decision.holds) {
        const batch = this.#batchFor(bucketId);
        batch?.applies.push([bucketId, holdId, cause]);
        batch?.deliveries.push(delivery);
        if (batch === undefined) this.#replied(delivery, undefined);
      }
    });
  }

  /** The attempt must have ended without writing its commit. */
  discard(attemptId: string, bucketIds: Iterable<number>): void {
    for (const bucketId of bucketIds)
      this.#batchFor(bucketId)?.discards.push([bucketId, attemptId]);
  }

  #batchFor(bucketId: number): Batch | undefined {
    const replicaSetUuid = ownerOf(this.#host, bucketId);
    if (replicaSetUuid === undefined) return undefined;
    let batch = this.#batches.get(replicaSetUuid);
    if (batch === undefined) {
      batch = { replicaSetUuid, applies: [], discards: [], deliveries: [] };
      this.#batches.set(replicaSetUuid, batch);
      void this.#send(batch);
    }
    return batch;
  }

  async #send({ deliveries, ...request }: Batch): Promise<void> {
    const { router, storage, group } = this.#host;
    const { replicaSetUuid } = request;
    await afterPromises();
    this.#batches.delete(replicaSetUuid);
    const sent =
      replicaSetUuid === storage().replicaSetUuid
        ? this.#settleHere(request)
        : router.ask(replicaSetUuid, stepMethods.settle, request, APPLY_MS);
    const reply = await sent.catch(() => undefined);
    if (reply === undefined || reply.confirmed.includes(false)) router.routes.doubt(group());
    for (const [at, delivery] of deliveries.entries()) {
      const [confirmation, [bucketId = 0] = []] = [reply?.confirmed[at], request.applies[at]];
      if (confirmation === 'orphaned') delivery.lost.push(bucketId);
      this.#replied(delivery, confirmation === true ? reply?.cause : undefined);
    }
  }

  #replied(delivery: Delivery, confirmation: Cause | undefined): void {
    const { decision, causes, lost } = delivery;
    if (confirmation !== undefined) causes.push(confirmation);
    if (--delivery.awaited > 0) return;
    delivery.ended();
    if (lost.length > 0 && causes.length + lost.length === decision.holds.length) {
      const term = this.#host.storage().term.promisedTerm;
      this.#orphaned.set(decision.attemptId, { decision, lost, term });
    }
    if (causes.length < decision.holds.length) this.#busy.delete(decision.attemptId);
    else if (this.#confirmed.push(delivery) === 1) void this.#forgetSoon();
  }

  async #forgetSoon(): Promise<void> {
    const { clock, storage } = this.#host;
    await clock.sleep(FORGET_MS);
    const confirmed = this.#confirmed;
    this.#confirmed = [];
    const forget = (rows: MemoryTransaction): void => {
      for (const delivery of confirmed) this.#forget(rows, delivery);
    };
    await storage()
      .write(forget, { isEssential: true })
      .catch(() => undefined);
    for (const { decision } of confirmed) this.#busy.delete(decision.attemptId);
  }

  /** A decision in a bucket that has begun to move is left to the next owner. */
  #forget(rows: MemoryTransaction, { decision: { bucketId, attemptId }, causes }: Delivery): void {
    const { storage, recordCause } = this.#host;
    if (!storage().buckets.isWritable(bucketId)) return;
    if (rows.delete(DECISION_SPACE, [bucketId, attemptId]) === undefined) return;
    for (const cause of causes) recordCause(rows, bucketId, cause);
  }
}
