/**
 * Keeps a vshard group balanced. It polls all leaders for their bucket counts and totals, and tells each source how many
 * buckets to send where, or which. The sources run the transfers themselves, as fast as their load permits.
 *
 * The service runs on every instance, but is active only on the one that `choose-rebalancer.ts` selects. It needs no
 * durable state, because the sources report the moves that they were told to make, and the cluster config holds the
 * weights.
 *
 * Rebalancing starts when the imbalance exceeds a threshold, and then continues until the shares are reached. A new
 * rebalancer that finds no outstanding move cannot tell that rebalancing had started. It then continues only if the
 * remaining imbalance still exceeds the threshold.
 */
import { z } from 'zod';
import type { Topology, VshardGroup, VshardGroups } from '../../contract/cluster-config.ts';
import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import type { RebalancerView } from '../../contract/sharding.ts';
import type { Capabilities } from '../../contract/shared-capabilities.ts';
import type { Balance } from '../../contract/vshard-options.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { Random } from '../../foundation/random.ts';
import { serve } from '../../net/peer-method.ts';
import { type InternalHandlers, PeerError } from '../../net/peers.ts';
import type { SizeCursor, SizeSlice } from '../../storage/core/memory/buckets/bucket-sizes.ts';
import type { BucketSurvey } from '../buckets/bucket-survey.ts';
import { findStrays } from '../core/find-strays.ts';
import { bucketMethods, rebalancerMethods } from '../peer-methods.ts';
import { chooseRebalancer } from './core/choose-rebalancer.ts';
import {
  type BucketOrder,
  decideRebalance,
  findMiscount,
  type GroupSnapshot,
  needsCosts,
  type ObservedReplicaSet,
  ordersOf,
  type RebalanceDecision,
  withdrawOrders,
} from './core/decide-rebalance.ts';
import {
  balanceOf,
  describeWork,
  issuesOfWork,
  type KnownMiscount,
  noteBlockers,
  noteSkew,
  pauseOf,
  type RebalancerWork,
} from './core/describe-rebalancer.ts';
import { noteProgress, startProgress } from './core/rebalance-progress.ts';

export interface RebalancerServiceOptions {
  readonly replicaSetUuid: string;
  readonly survey: BucketSurvey;
  readonly clock: Clock;
  readonly random: Pick<Random, 'uuid'>;
  readonly logger: Logger;
  readonly capabilities: Pick<Capabilities, 'isKnownToLack'>;
  readonly topology: () => Topology;
  readonly groups: () => VshardGroups;
  readonly configVersion: () => number;
  /** Returns whether this instance leads its replica set now. */
  readonly isLeader: () => boolean;
  /** Returns whether the replica set has a leader that appears to be alive. */
  readonly isLed: (replicaSetUuid: string) => boolean;
  /** Returns the memory that this instance's rows use. Only an instance of 0.6.0 asks for it. */
  readonly usedBytes: () => number;
  /** Measures the next slice of this instance's buckets. */
  readonly measure: (from: SizeCursor, lastId: number) => Promise<SizeSlice>;
  /** Called after each round in which this instance was the rebalancer. */
  readonly onRound?: (view: RebalancerView) => void;
}

/** The polling interval while buckets move. It is short, to notice completion and keep the sources busy. */
const BUSY_MS = 500;
/**
 * The polling interval while rebalancing is blocked. Polling is needed because nothing announces that an unresponsive
 * leader has recovered.
 */
const WAITING_MS = 2000;
const BALANCED_MS = 30_000;
/**
 * The delay of the next round after a leader change. It lets new leaders serve their waiting writes first, and merges
 * many leader changes into one round.
 */
const NEW_LEADERS_MS = 500;
/**
 * The delay after a leader change also grows with the number of replica sets, because a round polls every leader and
 * may have to connect to each.
 */
const NEW_LEADERS_MS_PER_SET = 100;
const NEW_LEADERS_MS_MAX = 3000;

/**
 * While the sources have orders, the buckets' costs are read this rarely, plus the time below for each bucket of the
 * group. A plan keeps the rebalancer's own leader from serving calls.
 */
const COSTS_MS = 3000;
const COSTS_MS_PER_BUCKET = 0.05;

/** What a round has found. `replicaSets` are the reports on which its decision is based. */
interface Findings extends Pick<RebalancerWork, 'isMeasuring' | 'costedMs' | 'begunMs'> {
  readonly decided: RebalanceDecision | undefined;
  readonly replicaSets: readonly ObservedReplicaSet[];
}

const routesSchema = z.object({
  ranges: z.array(z.object({ first: z.int(), last: z.int() })),
});

export class RebalancerService {
  readonly #options: RebalancerServiceOptions;
  readonly #wakeUp: WakeUp;
  #work: RebalancerWork | undefined;
  #hasNewLeaders = false;

  constructor(options: RebalancerServiceOptions) {
    this.#options = options;
    this.#wakeUp = new WakeUp(options.clock);
  }

  /** Schedules a new round of rebalancing. Call it whenever the leader of any replica set may have changed. */
  leadersChanged(): void {
    this.#hasNewLeaders = true;
    this.wake();
  }

  /** Starts a round now, for example because the config may have changed. */
  wake(): void {
    this.#wakeUp.wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const delayMs = await this.#round();
      await this.#wakeUp.sleep(delayMs, signal);
      if (!this.#hasNewLeaders) continue;
      await this.#options.clock.sleep(this.#newLeadersMs(), signal).catch(() => undefined);
      this.#hasNewLeaders = false;
    }
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(rebalancerMethods.view, async () => this.views()),
      serve(rebalancerMethods.bytes, async () => this.#options.usedBytes()),
      serve(rebalancerMethods.sizes, ({ from, lastId }) => this.#options.measure(from, lastId)),
    ]);
  }

  get survey(): BucketSurvey {
    return this.#options.survey;
  }

  /** Returns the UUID of the replica set whose leader balances the group, as far as this instance knows. */
  chosenFor(group: string): string | undefined {
    const { survey, topology, groups, isLed } = this.#options;
    const { replicasets } = topology();
    const candidates = survey
      .storagesOf(group)
      .map((uuid) => ({ uuid, flag: replicasets[uuid]?.rebalancer, isLed: isLed(uuid) }));
    return chooseRebalancer(candidates, groups()[group]?.rebalancer_mode);
  }

  balanceOf(group: VshardGroup): Balance {
    return balanceOf(group, this.#options.capabilities);
  }

  /** Returns the status of the group that this instance balances, or an empty list if it is not a rebalancer. */
  views(): RebalancerView[] {
    const group = this.#work && this.#options.groups()[this.#work.name];
    return this.#work === undefined || group === undefined ? [] : [describeWork(this.#work, group)];
  }

  issues(): readonly RaisedIssue[] {
    const { replicaSetUuid, survey, topology, groups, clock } = this.#options;
    const name = topology().replicasets[replicaSetUuid]?.vshard_group ?? '';
    const group = groups()[name];
    if (group === undefined) return [];
    const isFirst = survey.storagesOf(name)[0] === replicaSetUuid && this.#options.isLeader();
    if (!group.bootstrapped && isFirst) return [notBootstrapped(name)];
    return this.#work === undefined ? [] : issuesOfWork(this.#work, group, clock.monotonicMs());
  }

  #newLeadersMs(): number {
    const sets = Object.keys(this.#options.topology().replicasets).length;
    return Math.min(NEW_LEADERS_MS_MAX, Math.max(NEW_LEADERS_MS, sets * NEW_LEADERS_MS_PER_SET));
  }

  /** Runs one round, and returns the delay until the next. */
  async #round(): Promise<number> {
    const chosen = this.#groupToBalance();
    if (chosen === undefined) {
      this.#work = undefined;
      return BALANCED_MS;
    }
    const { name, group } = chosen;
    const work = this.#work?.name === name ? this.#work : this.#begin(name);
    this.#work = work;
    const configVersion = this.#options.configVersion();
    const replicaSets = await this.#options.survey.askWithIntake(name);
    const isResting = pauseOf(group) !== undefined;
    const done = isResting
      ? await this.#rest(work, group, replicaSets)
      : await this.#balance(work, group, replicaSets);
    // `configVersion` records which config the decision was based on, so it is updated only with a new decision. A
    // round keeps the old decision if the reported bucket counts do not add up to the group's total.
    const next = done.decision === work.decision ? done : { ...done, configVersion };
    this.#log(work, next, group);
    this.#work = next;
    this.#options.onRound?.(describeWork(next, group));
    // A plan that has just become blocked is checked again soon, because the unresponsive leader is usually only busy
    // applying the config change that started this round.
    if (next.decision?.state === 'waiting' && work.decision?.state !== 'waiting') return BUSY_MS;
    return pauseUntilNext(next, isResting);
  }

  /** Returns this replica set's group if this instance is its rebalancer. */
  #groupToBalance(): { readonly name: string; readonly group: VshardGroup } | undefined {
    const { replicaSetUuid, topology, groups, isLeader } = this.#options;
    const name = topology().replicasets[replicaSetUuid]?.vshard_group;
    const group = name === undefined ? undefined : groups()[name];
    if (name === undefined || group?.bootstrapped !== true || !isLeader()) return undefined;
    return this.chosenFor(name) === replicaSetUuid ? { name, group } : undefined;
  }

  #begin(name: string): RebalancerWork {
    const progress = startProgress(this.#options.clock.monotonicMs());
    return {
      name,
      progress,
      atRest: [],
      lastError: null,
      decision: undefined,
      configVersion: 0,
      miscount: undefined,
      blockedSinceMs: {},
      skewedSinceMs: undefined,
      costedMs: Number.NEGATIVE_INFINITY,
      begunMs: this.#options.clock.monotonicMs(),
      isMeasuring: false,
      moves: [],
    };
  }

  /** Decides a round, and first asks for the costs of the buckets if the decision depends on them. */
  async #decide(work: RebalancerWork, given: Omit<GroupSnapshot, 'before'>): Promise<Findings> {
    const { clock, survey } = this.#options;
    const nowMs = clock.monotonicMs();
    const { decision: before, skewedSinceMs = nowMs, costedMs } = work;
    const balance = this.balanceOf(given.group);
    const hasConfigChanged =
      before !== undefined && work.configVersion !== this.#options.configVersion();
    const snapshot = {
      ...given,
      before,
      balance,
      hasConfigChanged,
      skewedMs: nowMs - skewedSinceMs,
    };
    const begunMs = hasConfigChanged ? nowMs : work.begunMs;
    const counted = { replicaSets: given.replicaSets, begunMs, costedMs, isMeasuring: false };
    if (!needsCosts(snapshot)) return { ...counted, decided: decideRebalance(snapshot) };
    if (nowMs < costedMs + this.#costsGapMs(work, given)) return { ...counted, decided: undefined };
    const decide = async (isFresh: boolean): Promise<Findings> => {
      const replicaSets = await survey.askCosts(given.replicaSets, {
        isFresh,
        recentMs: nowMs - begunMs,
      });
      const decided = decideRebalance({ ...snapshot, replicaSets });
      const isMeasuring = replicaSets.some(({ buckets, costs }) => buckets && !costs);
      const isCosted = decided !== undefined && !isMeasuring;
      return { replicaSets, decided, begunMs, isMeasuring, costedMs: isCosted ? nowMs : costedMs };
    };
    const found = await decide(false);
    // Sizes that are a few minutes old can tell that nothing has to move, but not what should.
    if (!isStart(before, found.decided)) return found;
    const fresh = await decide(true);
    const isByCosts = isStart(before, fresh.decided) && fresh.decided.cause !== 'counts';
    return isByCosts ? { ...fresh, begunMs: nowMs } : fresh;
  }

  #costsGapMs(work: RebalancerWork, { group, replicaSets }: Omit<GroupSnapshot, 'before'>): number {
    if (work.configVersion !== this.#options.configVersion()) return 0;
    if (pauseOf(group) !== undefined) return BALANCED_MS;
    const isBusy = work.decision?.state === 'waiting' || ordersOf(replicaSets).length > 0;
    return isBusy ? COSTS_MS + COSTS_MS_PER_BUCKET * group.bucket_count : 0;
  }

  async #balance(
    work: RebalancerWork,
    group: VshardGroup,
    observed: readonly ObservedReplicaSet[],
  ): Promise<RebalancerWork> {
    const nowMs = this.#options.clock.monotonicMs();
    const miscountedMs = nowMs - (work.miscount?.sinceMs ?? nowMs);
    const snapshot = { group, replicaSets: observed, miscountedMs };
    const { decided, replicaSets, ...found } = await this.#decide(work, snapshot);
    const refused = await this.#order(decided?.orders ?? [], replicaSets);
    const decision = decided ?? work.decision;
    const miscount = await this.#judgeMiscount(work, group, replicaSets);
    return {
      ...work,
      ...found,
      atRest: [],
      decision,
      miscount,
      moves: decided?.plan ?? ordersOf(replicaSets),
      skewedSinceMs: noteSkew(work.skewedSinceMs, decision, nowMs),
      blockedSinceMs: noteBlockers(work.blockedSinceMs, decision, nowMs),
      progress: noteProgress(work.progress, nowMs, decided?.left, replicaSets),
      lastError: refused ?? errorOfMoves(replicaSets),
    };
  }

  async #judgeMiscount(
    { name, miscount: before }: RebalancerWork,
    group: VshardGroup,
    replicaSets: readonly ObservedReplicaSet[],
  ): Promise<KnownMiscount | undefined> {
    const miscount = findMiscount(replicaSets, group.bucket_count);
    if (miscount === undefined) return undefined;
    const nowMs = this.#options.clock.monotonicMs();
    const { sinceMs = nowMs, strays = '' } = before ?? {};
    const isLasting = nowMs - sinceMs >= miscount.patienceMs;
    const found =
      isLasting && strays === '' ? await this.#findStrays(replicaSets, name, group) : strays;
    return { ...miscount, sinceMs, isLasting, strays: found };
  }

  /**
   * Describes the lost and duplicated buckets. Returns an empty string if there are none or a leader is unavailable.
   */
  async #findStrays(
    replicaSets: readonly ObservedReplicaSet[],
    groupName: string,
    { bucket_count: bucketCount }: VshardGroup,
  ): Promise<string> {
    try {
      const owned = await Promise.all(
        replicaSets.map(async ({ uuid, name }) => {
          const answer = await this.#options.survey.call(uuid, bucketMethods.routes, {
            version: null,
          });
          return { name, ranges: routesSchema.parse(answer).ranges };
        }),
      );
      return findStrays(owned, bucketCount, groupName);
    } catch (error) {
      if (error instanceof PeerError || error instanceof ClusterError) return '';
      throw error;
    }
  }

  /**
   * Runs a round while the rebalancer is paused or off. The round still counts the buckets that need to move, so that
   * the status can show that number. Each source is told to stop sending only once, when it first responds, so that
   * moves requested manually during the pause are not cancelled.
   */
  async #rest(
    work: RebalancerWork,
    group: VshardGroup,
    replicaSets: readonly ObservedReplicaSet[],
  ): Promise<RebalancerWork> {
    const nowMs = this.#options.clock.monotonicMs();
    const heard = replicaSets.filter(
      ({ uuid, buckets }) => buckets !== undefined && !work.atRest.includes(uuid),
    );
    const lastError = await this.#order(withdrawOrders(heard), replicaSets);
    const snapshot = { group, replicaSets, miscountedMs: 0 };
    const { decided, costedMs, begunMs, isMeasuring } = await this.#decide(work, snapshot);
    const decision = decided ?? work.decision;
    return {
      ...work,
      decision,
      costedMs,
      begunMs,
      isMeasuring,
      moves: decision?.plan ?? [],
      skewedSinceMs: undefined,
      miscount: undefined,
      blockedSinceMs: {},
      lastError,
      progress: noteProgress(work.progress, nowMs, decided?.left, replicaSets),
      atRest: lastError === null ? [...work.atRest, ...heard.map(({ uuid }) => uuid)] : work.atRest,
    };
  }

  /**
   * Sends each order (a request to move buckets) to its source, and returns the first error, or null if all were
   * delivered. The next round repeats any order that was not delivered.
   */
  async #order(
    orders: readonly BucketOrder[],
    replicaSets: readonly ObservedReplicaSet[],
  ): Promise<string | null> {
    const plan = orders.some(({ ids }) => ids !== undefined) && this.#options.random.uuid();
    const send = async ({ from, to, buckets: count, ids }: BucketOrder): Promise<string[]> => {
      const { name = from, costs } = replicaSets.find(({ uuid }) => uuid === from) ?? {};
      const chosen = ids &&
        plan && { chosen: { ids: [...ids], plan, seenPlan: costs?.plan ?? '' } };
      try {
        await this.#options.survey.call(from, bucketMethods.send, { to, count, ...chosen });
        return [];
      } catch (error) {
        return [`${name}: ${error instanceof Error ? error.message : String(error)}`];
      }
    };
    if (plan === false) return (await Promise.all(orders.map(send))).flat()[0] ?? null;
    // Two rebalancers may have chosen different buckets. Both go through the sources in the same order, and the one whose
    // plan a source rejects gives up, so that the orders of both do not add up.
    for (const order of orders) {
      const [error] = await send(order);
      if (error !== undefined) return error;
    }
    return null;
  }

  #log(before: RebalancerWork, after: RebalancerWork, group: VshardGroup): void {
    const isSame =
      before.decision?.reason === after.decision?.reason &&
      before.atRest.length === after.atRest.length;
    if (isSame) return;
    const { state, reason, left, plan } = describeWork(after, group);
    const fields = { group: after.name, state, reason, left, plan };
    this.#options.logger.info(fields, 'the rebalancer changed its state');
  }
}

function isStart(
  before: RebalanceDecision | undefined,
  next: RebalanceDecision | undefined,
): next is RebalanceDecision {
  return before?.isUnfinished !== true && next !== undefined && next.plan.length > 0;
}

function pauseUntilNext(work: RebalancerWork, isResting: boolean): number {
  const { miscount, decision, isMeasuring } = work;
  if (isResting || decision?.state === 'waiting') return WAITING_MS;
  if (isMeasuring) return BUSY_MS;
  // `strays` names the lost or duplicated buckets. If the bucket count is wrong and they are not known yet, the next
  // round runs soon, to identify them or to find that the count is right again.
  const isUnclear = miscount?.strays === '';
  if (decision?.state !== 'balanced' || isUnclear) return BUSY_MS;
  // A user may recreate lost buckets at any time without the rebalancer being notified, so it polls frequently while
  // the bucket count is wrong.
  return miscount === undefined ? BALANCED_MS : WAITING_MS;
}

function notBootstrapped(group: string): RaisedIssue {
  const message = `Group "${group}" has replica sets and no buckets yet: bootstrap it with POST /admin/vshard-groups/bootstrap.`;
  return raise('warning', 'not-bootstrapped', message, { group });
}

function errorOfMoves(replicaSets: readonly ObservedReplicaSet[]): string | null {
  for (const { name, buckets } of replicaSets) {
    const error = buckets?.moves.find((move) => move.left > 0 && move.error !== null)?.error;
    if (error != null) return `${name}: ${error}`;
  }
  return null;
}
