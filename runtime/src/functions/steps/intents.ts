/** Ends the intents of this replica set, and keeps the reason for each that it cannot end. */
import { ClusterError } from '../../foundation/errors.ts';
import type { PeerRequest } from '../../net/peer-method.ts';
import { applyIntent, discardIntent, readIntent } from '../../sharding/locks/intents.ts';
import type { Hold } from '../../storage/core/buckets/lock-spaces.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { isOfTheStorage } from '../storage/storage-errors.ts';
import { APPLY_MS } from './core/limits.ts';
import type { Cause } from './core/messages.ts';
import type { UnsettledIntent } from './core/step-issues.ts';
import { precedesLoss, precedesOwnLoss } from './losses.ts';
import type { Confirmation, Settled, stepMethods } from './peer-methods.ts';
import { proveLeadership } from './prove-leadership.ts';
import {
  requireOwnBucket,
  requireSettling,
  type StepCounters,
  type StepHost,
} from './step-host.ts';

const OPTIONS = { isEssential: true, timeoutMs: APPLY_MS } as const;

export class Intents {
  readonly #host: StepHost;
  readonly #counters: StepCounters;
  readonly #unsettled = new Map<number, UnsettledIntent>();
  /** The holds that have outlived a loss here, and have then ended. Their absence is no sign of that loss. */
  readonly #endedSinceLoss = new Set<string>();

  constructor(host: StepHost, counters: StepCounters) {
    this.#host = host;
    this.#counters = counters;
  }

  /** Returns the intents that this leader has failed to settle. */
  unsettled(): readonly UnsettledIntent[] {
    if (this.#unsettled.size === 0) return [];
    const { isWritable, buckets } = this.#host.storage();
    for (const [bucketId, { hold }] of this.#unsettled)
      if (!isWritable || buckets.locks.holdOf(bucketId)?.holdId !== hold.holdId)
        this.#unsettled.delete(bucketId);
    return [...this.#unsettled.values()];
  }

  /** No decision can appear for an orphaned intent, so its home need not be asked again. */
  isOrphaned({ bucketId, holdId }: Hold): boolean {
    const known = this.#unsettled.get(bucketId);
    return known?.kind === 'orphaned' && known.hold.holdId === holdId;
  }

  /** Records why an intent stays. Without a reason, it is no longer in trouble. */
  report(hold: Hold, kind: UnsettledIntent['kind'], reason: string | undefined): void {
    const { clock, logger } = this.#host;
    const { bucketId, holdId, fn } = hold;
    const before = this.#unsettled.get(bucketId);
    const known = before?.hold.holdId === holdId ? before : undefined;
    if (known?.kind === 'not-applicable' && kind !== known.kind) return;
    if (reason === undefined) return void this.#unsettled.delete(bucketId);
    const isNew = known?.kind !== kind;
    if (isNew && kind === 'not-applicable')
      logger.error({ bucketId, fn, reason }, 'the writes of a committed step cannot be applied');
    const sinceMs = isNew ? clock.monotonicMs() : known.sinceMs;
    this.#unsettled.set(bucketId, { hold, kind, reason, sinceMs });
  }

  /** Serves a home. Each intent has a transaction of its own, so that one which cannot be applied keeps no other. */
  readonly settle = async (request: PeerRequest<typeof stepMethods.settle>): Promise<Settled> => {
    requireSettling(this.#host, request.replicaSetUuid);
    for (const [bucketId, id] of request.discards)
      void this.discard(bucketId, ({ attemptId }) => attemptId === id);
    const applies = request.applies.map((each) => this.apply(...each));
    return { confirmed: await Promise.all(applies), cause: this.#host.ownCause() };
  };

  /** Resolves with whether the hold has certainly ended, now or before. It never rejects. */
  apply(bucketId: number, holdId: string, cause: Cause): Promise<Confirmation> {
    const host = this.#host;
    const apply = (rows: MemoryTransaction): boolean => {
      requireOwnBucket(host, bucketId);
      const intent = readIntent(rows, bucketId);
      if (intent?.holdId !== holdId) proveLeadership(host, rows, bucketId);
      else {
        this.#applyOrReport(rows, intent);
        host.recordCause(rows, bucketId, cause);
      }
      return intent?.holdId === holdId;
    };
    return host
      .storage()
      .write(apply, OPTIONS)
      .then((wasHere) => (wasHere ? this.#ended(holdId) : this.#explainAbsence(bucketId, holdId)))
      .catch(() => false);
  }

  #ended(holdId: string): true {
    if (this.#host.lossTerm() > 0 && precedesOwnLoss(this.#host, holdId))
      this.#endedSinceLoss.add(holdId);
    return true;
  }

  async #explainAbsence(bucketId: number, holdId: string): Promise<Confirmation> {
    const mayBeLost = await precedesLoss(this.#host, holdId, bucketId);
    return mayBeLost && !this.#endedSinceLoss.has(holdId) ? 'orphaned' : true;
  }

  /** It never rejects. An intent that stays is asked about later. */
  async discard(bucketId: number, isMeant: (hold: Hold) => boolean): Promise<void> {
    const discard = (rows: MemoryTransaction): void => {
      const intent = readIntent(rows, bucketId);
      if (intent !== undefined && isMeant(intent)) this.#count(discardIntent(rows, bucketId));
    };
    await this.#host
      .storage()
      .write(discard, OPTIONS)
      .catch(() => undefined);
  }

  /**
   * Applies or discards an intent on a person's word, without asking its home. A wrong choice splits the mutation. Applying
   * overwrites rows that have changed since the step ran.
   */
  async resolve(bucketId: number, holdId: string, how: 'apply' | 'discard'): Promise<Hold> {
    const storage = this.#host.storage();
    requireSettling(this.#host, storage.replicaSetUuid);
    const end = (rows: MemoryTransaction): Hold => {
      const hold = rows.held.locks.holdOf(bucketId);
      if (hold?.holdId !== holdId) {
        const message = `Bucket ${bucketId} has no intent with the hold ID ${holdId} here.`;
        throw new ClusterError('NOT_FOUND', { message });
      }
      const intent = discardIntent(rows, bucketId);
      if (how === 'apply' && intent !== undefined) rows.held.apply(intent.writes, 'overwrite');
      this.#count(intent);
      return hold;
    };
    const ended = await storage.write(end, { isEssential: true });
    this.#ended(holdId);
    return ended;
  }

  #applyOrReport(rows: MemoryTransaction, hold: Hold): void {
    try {
      this.#count(applyIntent(rows, hold.bucketId));
    } catch (error) {
      const isPassing = isOfTheStorage(error) && (error as ClusterError).code !== 'SCHEMA_MISSING';
      if (!isPassing) this.report(hold, 'not-applicable', (error as Error).message);
      throw error;
    }
  }

  #count(ended: Hold | undefined): void {
    if (ended === undefined) return;
    this.#counters.locks++;
    this.#counters.lockedMs += Math.max(0, this.#host.clock.wallMs() - ended.time);
  }
}
