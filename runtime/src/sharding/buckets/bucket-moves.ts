/**
 * Wires together the sender, receiver, recovery and garbage collector of buckets, and serves the requests about buckets
 * that peers send to a replica set's leader.
 */

import type { Naming } from '../../config/core/topology/names.ts';
import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import type { BucketsView } from '../../contract/sharding.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { Random } from '../../foundation/random.ts';
import { serve } from '../../net/peer-method.ts';
import { type InternalHandlers, mergeHandlers } from '../../net/peers.ts';
import type { Intake } from '../core/intake.ts';
import type { recoverBucket } from '../core/recover-bucket.ts';
import type { BucketCosts } from '../costs/bucket-costs.ts';
import { type BucketRequest, type BucketResult, bucketMethods } from '../peer-methods.ts';
import { type LoadGauges, Pace } from '../rebalancer/pace.ts';
import { BucketCollector } from './bucket-collector.ts';
import { BucketReceiver } from './bucket-receiver.ts';
import { BucketRecovery } from './bucket-recovery.ts';
import type { BucketReferences } from './bucket-references.ts';
import { bucketRepairHandlers } from './bucket-repair.ts';
import { BucketSender, type BucketSenderOptions, type SentBuckets } from './bucket-sender.ts';
import {
  type AwaitCopies,
  type BucketStorage,
  type CallLeader,
  changeBuckets,
  withoutLoad,
} from './bucket-storage.ts';
import { PlacedBuckets } from './placed-buckets.ts';

export interface BucketMovesOptions
  extends Naming,
    Pick<BucketSenderOptions, 'copyLimits' | 'referenceCopies' | 'disputed'> {
  readonly storage: BucketStorage;
  readonly clock: Clock;
  readonly load?: LoadGauges;
  readonly random: Random;
  readonly logger: Logger;
  readonly references: BucketReferences;
  readonly costs: BucketCosts;
  readonly replicaSetUuid: string;
  /** Returns the current leadership term of this instance. */
  readonly term: () => number;
  readonly callLeader: CallLeader;
  readonly awaitCopies?: AwaitCopies;
  /** Returns the other replica sets that may own buckets of the same group. */
  readonly otherReplicaSets: () => readonly string[];
  readonly isConfigNewest: () => Promise<boolean>;
  /** Returns whether this replica set is locked in the config, in which case it neither sends nor receives buckets. */
  readonly isLocked: () => boolean;
  readonly hasWeight: () => boolean;
  /** Returns this replica set's capacity to receive buckets. Default: it has no limits. */
  readonly intake?: () => Intake;
  /** Returns whether the cluster is sealed or a standby. It then aborts the transfers that have not committed. */
  readonly isFrozen?: () => boolean;
  /** Returns whether the storage rejects every change, so that there is no use in recovering or collecting buckets. */
  readonly isUnchangeable?: () => boolean;
  /** Throws unless this instance leads the given replica set and accepts calls. */
  readonly requireLeader: (replicaSetUuid: string) => void;
  /** Throws unless this instance leads the given replica set, whether or not it accepts calls. */
  readonly requireWritable: (replicaSetUuid: string) => void;
  readonly recover?: typeof recoverBucket;
}

/**
 * The polling interval while a transfer waits for the other replica set, or while the rows of a sent bucket cannot be
 * deleted because a function still reads them.
 */
const BUSY_MS = 250;
const IDLE_MS = 5000;
/** A transfer that has been failing for this long is reported as an issue. */
const STUCK_MS = 30_000;

export class BucketMoves {
  readonly #options: BucketMovesOptions;
  readonly #sender: BucketSender;
  readonly #receiver: BucketReceiver;
  readonly #recovery: BucketRecovery;
  readonly #collector: BucketCollector;
  readonly #placed: PlacedBuckets;
  readonly #toRecover: WakeUp;
  readonly #toCollect: WakeUp;
  #unsettledSinceMs: number | undefined;
  /** The plan that has last named buckets for this replica set to send. */
  #plan = '';

  constructor(given: BucketMovesOptions) {
    const pace = new Pace(given.clock, given.load);
    const options = { ...given, storage: withoutLoad(given.storage, pace) };
    this.#options = options;
    this.#toRecover = new WakeUp(options.clock);
    this.#toCollect = new WakeUp(options.clock);
    this.#collector = new BucketCollector({ ...options, pace });
    this.#receiver = new BucketReceiver({ ...options, pace, onEnd: () => this.#wake() });
    this.#recovery = new BucketRecovery({
      ...options,
      isUnderWay: (transfer) =>
        this.#sender.isUnderWay(transfer) || this.#receiver.isUnderWay(transfer),
    });
    this.#sender = new BucketSender({
      ...options,
      pace,
      mayMove: () => options.storage.isWritable && !options.isLocked(),
      settle: async (rows) => {
        await this.#recovery.settle(rows);
        this.#wake();
      },
    });
    const pin = (request: BucketRequest<'pin'>): Promise<unknown> => this.#pin(request);
    this.#placed = new PlacedBuckets({ ...options, sender: this.#sender, pin });
  }

  view(): BucketsView {
    return { counts: this.#options.storage.buckets.counts, moves: this.#sender.moves };
  }

  issues(): readonly RaisedIssue[] {
    const nowMs = this.#options.clock.monotonicMs();
    const { nameOf = String } = this.#options;
    const stuck = this.#sender.stuck(STUCK_MS).map(({ to, left, error }) => {
      return `${left} buckets cannot move to replica set ${nameOf(to)}: ${error}`;
    });
    const { reason } = this.#recovery;
    if (reason !== null && nowMs - (this.#unsettledSinceMs ?? nowMs) >= STUCK_MS) {
      stuck.push(`Unfinished bucket moves are waiting for the other replica set: ${reason}`);
    }
    return stuck.map((message) => raise('warning', 'bucket-move-stuck', message));
  }

  handlers(): InternalHandlers {
    const repair = bucketRepairHandlers({ ...this.#options, onDropped: () => this.#wake() });
    return mergeHandlers(this.#receiver.handlers(), repair, [
      serve(bucketMethods.stat, async () => this.#stat()),
      serve(bucketMethods.intake, async () => this.#intake()),
      serve(bucketMethods.send, async (request) => this.#send(request)),
      serve(bucketMethods.costs, (request) => this.#costs(request)),
      serve(bucketMethods.move, async (request) => {
        this.#requireDestination(request.to);
        return this.#placed.move(request);
      }),
      serve(bucketMethods.pin, async (request) => this.#pin(request)),
      serve(bucketMethods.routes, async (request) => this.#routes(request)),
    ]);
  }

  /** Resumes transfers if this instance leads, and drops them if not. Call it whenever leadership may have changed. */
  leadershipChanged(): void {
    this.#options.costs.leadershipChanged();
    if (this.#options.storage.isWritable) {
      if (this.#options.isFrozen?.() === true) this.#sender.forget();
      this.goOn();
      return;
    }
    this.#sender.forget();
    this.#receiver.forget();
    this.#unsettledSinceMs = undefined;
  }

  /**
   * Stops sending buckets before a planned leader change. Transfers that have not committed are aborted, so this
   * replica set keeps their buckets.
   */
  stop(): Promise<void> {
    return this.#sender.stop();
  }

  get sent(): Readonly<SentBuckets> {
    return this.#sender.sent;
  }

  goOn(): void {
    this.#sender.goOn();
    this.#wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([
      this.#sender.run(signal),
      this.#options.costs.run(signal),
      this.#repeat(this.#toRecover, signal, () => this.#recover()),
      this.#repeat(this.#toCollect, signal, () => this.#collect(signal)),
    ]);
  }

  #wake(): void {
    this.#toRecover.wake();
    this.#toCollect.wake();
  }

  /**
   * Calls `work` in a loop, while this instance leads, until the signal aborts. `work` returns whether more remains to
   * do. A ClusterError does not end the loop, because `work` is expected to throw one when this instance stops leading.
   */
  async #repeat(wakeUp: WakeUp, signal: AbortSignal, work: () => Promise<boolean>): Promise<void> {
    const isOver = (): boolean => signal.aborted;
    while (!isOver()) {
      let isBusy = false;
      try {
        const { storage, isUnchangeable } = this.#options;
        isBusy = storage.isWritable && isUnchangeable?.() !== true && (await work());
      } catch (error) {
        if (isOver()) return;
        if (!(error instanceof ClusterError)) throw error;
      }
      await wakeUp.sleep(isBusy ? BUSY_MS : IDLE_MS, signal);
    }
  }

  async #recover(): Promise<boolean> {
    await this.#recovery.recover();
    const { reason } = this.#recovery;
    if (reason === null || !this.#options.storage.isWritable) this.#unsettledSinceMs = undefined;
    else this.#unsettledSinceMs ??= this.#options.clock.monotonicMs();
    this.#toCollect.wake();
    return this.#recovery.isNeeded;
  }

  async #collect(signal: AbortSignal): Promise<boolean> {
    await this.#collector.collect(signal);
    return this.#options.storage.buckets.countOf('garbage') > 0;
  }

  #stat(): BucketResult<'stat'> {
    const { replicaSetUuid, isLocked } = this.#options;
    this.#requireWritable();
    return { replicaSetUuid, view: this.view(), isLocked: isLocked() };
  }

  #intake(): Intake {
    this.#requireWritable();
    const { intake, costs } = this.#options;
    return { ...(intake?.() ?? { copies: 1, copiesNeeded: 1 }), totals: costs.totals() };
  }

  async #costs({ isFresh, recentMs }: BucketRequest<'costs'>): Promise<BucketResult<'costs'>> {
    const { costs, storage, disputed } = this.#options;
    this.#requireWritable();
    if (!(await costs.prepare(isFresh))) return null;
    this.#requireWritable();
    return {
      ...costs.list(recentMs),
      ...this.#sender.headings,
      view: this.view(),
      pinned: [...storage.buckets.idsOf('pinned')],
      disputed: [...(disputed?.ids() ?? [])],
      plan: this.#plan,
    };
  }

  #send({ to, count, chosen }: BucketRequest<'send'>): BucketResult<'send'> {
    this.#requireWritable();
    if (count > 0) this.#requireDestination(to);
    if (chosen !== undefined && ![chosen.plan, chosen.seenPlan].includes(this.#plan)) {
      const message = 'Another rebalancer has given this replica set orders meanwhile.';
      throw new ClusterError('STATE_FORBIDS', { message });
    }
    this.#plan = chosen?.plan ?? this.#plan;
    this.#sender.order(to, chosen?.ids ?? count);
    return {};
  }

  #requireDestination(to: string): void {
    const { otherReplicaSets, nameOf = String } = this.#options;
    this.#requireWritable();
    if (otherReplicaSets().includes(to)) return;
    throw new ClusterError('REQUEST_INVALID', {
      field: 'to',
      message: `Replica set ${nameOf(to)} is not another storage of the same group.`,
    });
  }

  /** Pins or unpins buckets, and returns the ids of those that now have the requested status. */
  async #pin({ ids: named, isPinned }: BucketRequest<'pin'>): Promise<BucketResult<'pin'>> {
    const { storage } = this.#options;
    const ids = named ?? storage.buckets.idsOf('pinned');
    const [from, status] = isPinned
      ? (['active', 'pinned'] as const)
      : (['pinned', 'active'] as const);
    await changeBuckets(storage, ids, (row) =>
      row?.status === from ? { ...row, status } : undefined,
    );
    return { ids: ids.filter((id) => storage.buckets.statusOf(id) === status) };
  }

  /**
   * Returns the ranges of buckets that are readable here, and a `version` that identifies this set of buckets. `ranges`
   * is null if the caller sent the current version, and so already has them.
   */
  #routes({ version }: BucketRequest<'routes'>): BucketResult<'routes'> {
    this.#requireWritable();
    const { buckets } = this.#options.storage;
    // The version depends only on the set of buckets, so it stays valid across a leader change.
    const now = `${buckets.cover.count}.${buckets.cover.sum}`;
    const isReceiving = buckets.countOf('received') > 0;
    return { version: now, ranges: now === version ? null : buckets.ranges(), isReceiving };
  }

  #requireWritable(): void {
    this.#options.requireWritable(this.#options.replicaSetUuid);
  }
}
