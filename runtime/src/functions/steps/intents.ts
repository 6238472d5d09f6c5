/** Ends the intents of this replica set, and keeps the reason for each that it cannot end. */
import { ClusterError } from '../../foundation/errors.ts';
import type { PeerRequest } from '../../net/peer-method.ts';
import { applyIntent, discardIntent, readIntent } from '../../sharding/locks/intents.ts';
import type { Hold } from '../../storage/core/buckets/lock-spaces.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { isOfTheStorage } from '../storage/storage-errors.ts';
import { APPLY_MS } from './core/limits.ts';
import type { Cause } from './core/messages.ts';
import type { Settled, stepMethods } from './peer-methods.ts';
import { proveLeadership } from './prove-leadership.ts';
import {
  requireOwnBucket,
  requireSettling,
  type StepCounters,
  type StepHost,
} from './step-host.ts';

export interface UnsettledIntent {
  readonly hold: Hold;
  /**
   * With `no-verdict`, the home has not answered, which ends when it has a leader again. With `not-applicable`, the mutation
   * has committed, but its writes no longer fit the rows, so a person must decide.
   */
  readonly kind: 'no-verdict' | 'not-applicable';
  readonly reason: string;
  /** When settling first failed in this way, on the monotonic clock. */
  readonly sinceMs: number;
}

const OPTIONS = { isEssential: true, timeoutMs: APPLY_MS } as const;

export class Intents {
  readonly #host: StepHost;
  readonly #counters: StepCounters;
  readonly #unsettled = new Map<number, UnsettledIntent>();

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
  apply(bucketId: number, holdId: string, cause: Cause): Promise<boolean> {
    const host = this.#host;
    const apply = (rows: MemoryTransaction): true => {
      requireOwnBucket(host, bucketId);
      const intent = readIntent(rows, bucketId);
      if (intent?.holdId !== holdId) proveLeadership(host, rows, bucketId);
      else {
        this.#applyOrReport(rows, intent);
        host.recordCause(rows, bucketId, cause);
      }
      return true;
    };
    return host
      .storage()
      .write(apply, OPTIONS)
      .catch(() => false);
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

  /** Applies or discards an intent on a person's word, without asking its home. A wrong choice splits the mutation. */
  async resolve(bucketId: number, holdId: string, how: 'apply' | 'discard'): Promise<Hold> {
    const storage = this.#host.storage();
    requireSettling(this.#host, storage.replicaSetUuid);
    const end = (rows: MemoryTransaction): Hold => {
      const hold = rows.held.locks.holdOf(bucketId);
      if (hold?.holdId !== holdId) {
        const message = `Bucket ${bucketId} has no intent with the hold ID ${holdId} here.`;
        throw new ClusterError('NOT_FOUND', { message });
      }
      this.#count((how === 'apply' ? applyIntent : discardIntent)(rows, bucketId));
      return hold;
    };
    return storage.write(end, { isEssential: true });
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
