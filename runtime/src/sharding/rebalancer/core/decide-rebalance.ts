/**
 * Decides one round of rebalancing from the bucket counts that the replica sets' leaders report: which orders to give,
 * and what status to show. An order tells one replica set how many buckets to send to another, or which.
 *
 * The leaders are not polled at the same instant, so a bucket in transit may be counted twice or not at all. While the
 * counts do not add up to the vshard group's `bucket_count`, the existing orders therefore stay unchanged. If the
 * mismatch persists, the rebalancer stops waiting and balances the buckets that were reported.
 */
import type { VshardGroup } from '../../../contract/cluster-config.ts';
import type {
  BucketsView,
  PlannedMove,
  RebalanceCause,
  RebalancerView,
} from '../../../contract/sharding.ts';
import type { Balance } from '../../../contract/vshard-options.ts';
import type { CostReport } from '../../core/cost-report.ts';
import type { Intake } from '../../core/intake.ts';
import { describeSkew } from './describe-skews.ts';
import { type Blocker, findBlockers } from './find-blockers.ts';
import {
  type Move,
  planRebalance,
  type RebalancePlan,
  type RebalanceRules,
  type ReplicaSetLoad,
  UNLIMITED,
} from './plan-rebalance.ts';
import { costsOf, freeOf } from './read-costs.ts';

export interface ObservedReplicaSet {
  readonly uuid: string;
  readonly name: string;
  readonly weight: number;
  readonly isLocked: boolean;
  /** The leader's report of its buckets, or undefined if the leader did not respond. */
  readonly buckets: BucketsView | undefined;
  /** Its capacity to receive buckets. Absent if it was not requested, or the leader did not respond. */
  readonly intake?: Intake | undefined;
  /** What its buckets cost. Absent if that was not requested, or is still being measured. */
  readonly costs?: CostReport | undefined;
}

export interface GroupSnapshot {
  readonly group: VshardGroup;
  readonly replicaSets: readonly ObservedReplicaSet[];
  /** How long the reported bucket counts have failed to add up to the group's `bucket_count`. */
  readonly miscountedMs: number;
  /** This rebalancer's previous decision. */
  readonly before: RebalanceDecision | undefined;
  /** What to even out. Default: `buckets`. */
  readonly balance?: Balance;
  /** How long the load has been skewed, in every decision. Default: 0. */
  readonly skewedMs?: number;
  /** Whether the config has changed since `before`. Its orders may then serve weights that no longer hold. */
  readonly hasConfigChanged?: boolean;
}

/** Describes reported bucket counts whose sum, `counted`, differs from the group's `bucket_count`. */
export interface Miscount {
  readonly counted: number;
  /**
   * How long the rebalancer waits for the count to correct itself. After that it balances the existing buckets anyway,
   * because a replica set that is being removed must still be able to drain.
   */
  readonly patienceMs: number;
}

/**
 * How long the rebalancer waits for the reported counts to add up. They are too low while a new group is still creating
 * its buckets, and this is enough time to create a million.
 */
const PATIENCE_MS = 15_000;
/**
 * Replaces `PATIENCE_MS` while buckets move. It is longer, because buckets in transit are often counted twice or not at
 * all, so the counts add up only occasionally.
 */
const PATIENCE_MS_WHILE_MOVING = 60_000;
/**
 * The most replica sets that send to one destination at a time. This many keep the destination busy. More would keep
 * each bucket in transit, and so unwritable, for longer, and could make the destination time out.
 */
const SOURCES_AT_ONCE = 3;
/** The load must be skewed for this long before buckets move. That is well beyond the minute over which it is measured. */
const LASTING_MS = 180_000;
const MOVING = { state: 'moving', reason: 'buckets move' } as const;

export interface RebalanceDecision extends Pick<RebalancerView, 'cause' | 'byCosts'> {
  readonly state: Exclude<RebalancerView['state'], 'paused' | 'off'>;
  readonly reason: string;
  readonly plan: readonly PlannedMove[];
  readonly left: number;
  readonly orders: readonly BucketOrder[];
  /** Why some replica sets do not receive their share. Buckets may still move to the others. */
  readonly blockers: readonly Blocker[];
  /** True if rebalancing has started and not every replica set has reached its exact share yet. */
  readonly isUnfinished: boolean;
  /** True if moves would even out the load, whether or not its skew has lasted long enough for them. */
  readonly isSkewed: boolean;
}

/** Sets the number of buckets still to move between two replica sets, replacing any earlier order for the pair. */
export interface BucketOrder {
  readonly from: string;
  readonly to: string;
  readonly buckets: number;
  /** The buckets to send. Default: the source chooses them. */
  readonly ids?: readonly number[];
}

/** Returns whether the next decision depends on what each bucket costs. */
export function needsCosts(snapshot: GroupSnapshot): boolean {
  const loads = loadsOf(snapshot.replicaSets, snapshot.group.bucket_count);
  return planRebalance(loads, rulesOf(snapshot)).kind === 'unmeasured';
}

/**
 * Decides which buckets to move in this round. Returns undefined while it waits for the counts to add up, or for the
 * leaders to measure their buckets.
 */
export function decideRebalance(snapshot: GroupSnapshot): RebalanceDecision | undefined {
  const { group, replicaSets, miscountedMs } = snapshot;
  const miscount = findMiscount(replicaSets, group.bucket_count);
  if (miscount !== undefined && miscountedMs < miscount.patienceMs) return undefined;
  const planned = snapshot.hasConfigChanged === true ? replicaSets.map(withoutOrders) : replicaSets;
  const loads = loadsOf(planned, group.bucket_count);
  const rules = rulesOf(snapshot);
  const whole = planRebalance(loads, { ...rules, ...UNLIMITED });
  if (whole.kind === 'unmeasured' && whole.isPressing) return undefined;
  const blockers = findBlockers(replicaSets, whole);
  const plan = 'left' in whole ? planRebalance(loads, { ...rules, allowances: blockers }) : whole;
  const moves = plan.kind === 'move' ? plan.moves : [];
  return {
    plan: moves.map(({ from, to, buckets }) => ({ from, to, buckets })),
    orders: changedOrders(replicaSets, moves),
    blockers,
    isSkewed: (plan.excess ?? []).some(({ why }) => why === 'brief'),
    ...describeCosts(whole, replicaSets, blockers),
    ...describeStage(plan, rules.begun, replicaSets, blockers),
  };
}

function describeStage(
  plan: RebalancePlan,
  begun: RebalanceCause | undefined,
  replicaSets: readonly ObservedReplicaSet[],
  blockers: readonly Blocker[],
): Pick<RebalanceDecision, 'state' | 'reason' | 'left' | 'isUnfinished' | 'cause'> {
  const underWay = countUnderWay(replicaSets);
  const isByCounts = plan.measures === undefined;
  const hasBegun = begun !== undefined || (isByCounts ? underWay > 0 : plan.kind === 'move');
  const described = describePlan(plan, replicaSets, blockers);
  if ('left' in plan) {
    // A silent leader alone must not keep a rebalancing by costs open. Its return would start moves for a small excess.
    return {
      ...described,
      left: plan.left,
      isUnfinished: hasBegun && (plan.left > 0 || isByCounts),
    };
  }
  if (underWay === 0) return { ...described, left: 0, isUnfinished: false };
  // The group is not reported as balanced while buckets are in transit. Cancelling an order does not stop a transfer
  // that has begun, so a later round must check where those buckets ended up.
  const cause = plan.measures && begun && { cause: begun };
  return { ...MOVING, ...cause, left: underWay, isUnfinished: hasBegun };
}

function withoutOrders(replicaSet: ObservedReplicaSet): ObservedReplicaSet {
  const { costs } = replicaSet;
  return { ...replicaSet, costs: costs && { ...costs, ordered: [] } };
}

function describeCosts(
  whole: RebalancePlan,
  replicaSets: readonly ObservedReplicaSet[],
  blockers: readonly Blocker[],
): Pick<RebalanceDecision, 'cause' | 'byCosts'> {
  const { measures, cause, excess = [] } = whole;
  if (measures === undefined) return {};
  const shares = Object.fromEntries(
    replicaSets.map(({ uuid, buckets }) => [uuid, buckets === undefined ? 0 : ownedBy(buckets)]),
  );
  for (const { from, to, buckets } of whole.kind === 'move' ? whole.moves : []) {
    shares[from] = Math.max(0, (shares[from] ?? 0) - buckets);
    shares[to] = (shares[to] ?? 0) + buckets;
  }
  const skews = excess.map((one) => describeSkew(one, nameOf(replicaSets, one.uuid)));
  const byCosts = { shares, skews, blockers: blockers.map(({ reason }) => reason) };
  return cause === undefined ? { byCosts } : { byCosts, cause };
}

function nameOf(replicaSets: readonly ObservedReplicaSet[], uuid: string): string {
  return replicaSets.find((replicaSet) => replicaSet.uuid === uuid)?.name ?? uuid;
}

/** Counts the buckets that sources are sending or still have to send. */
function countUnderWay(replicaSets: readonly ObservedReplicaSet[]): number {
  const ordered = ordersOf(replicaSets).reduce((sum, { buckets }) => sum + buckets, 0);
  const sending = replicaSets.reduce((sum, { buckets }) => sum + (buckets?.counts.sending ?? 0), 0);
  return Math.max(ordered, sending);
}

/** Returns the orders that cancel every outstanding order. */
export function withdrawOrders(replicaSets: readonly ObservedReplicaSet[]): readonly BucketOrder[] {
  return ordersOf(replicaSets).map((order) => ({ ...order, buckets: 0 }));
}

export function findMiscount(
  replicaSets: readonly ObservedReplicaSet[],
  bucketCount: number,
): Miscount | undefined {
  const answers = replicaSets.flatMap(({ buckets }) => buckets ?? []);
  const counted = answers.reduce((sum, view) => sum + ownedBy(view), 0);
  const isComplete = answers.length === replicaSets.length;
  if (counted === bucketCount || (counted < bucketCount && !isComplete)) return undefined;
  return { counted, patienceMs: answers.some(isMoving) ? PATIENCE_MS_WHILE_MOVING : PATIENCE_MS };
}

/** Counts the buckets that a replica set owns. Those marked `sent` already belong to the destination. */
export function ownedBy({ counts }: BucketsView): number {
  return (counts.active ?? 0) + (counts.pinned ?? 0) + (counts.sending ?? 0);
}

function isMoving({ counts }: BucketsView): boolean {
  const { sending = 0, sent = 0, receiving = 0, received = 0 } = counts;
  return sending + sent + receiving + received > 0;
}

/**
 * Returns each replica set's bucket count for planning. If some replica sets did not respond, they are assumed to hold
 * the unreported buckets in equal parts. A wrong guess does not change the targets, because those are computed from the
 * group's total and the weights.
 */
export function loadsOf(
  replicaSets: readonly ObservedReplicaSet[],
  bucketCount: number,
): readonly ReplicaSetLoad[] {
  const counted = replicaSets.reduce(
    (sum, { buckets }) => sum + (buckets === undefined ? 0 : ownedBy(buckets)),
    0,
  );
  let silent = replicaSets.filter(({ buckets }) => buckets === undefined).length;
  let rest = Math.max(0, bucketCount - counted);
  return replicaSets.map((replicaSet) => {
    const { uuid, weight, isLocked, buckets, intake, costs } = replicaSet;
    const load = { uuid, weight, isLocked };
    if (buckets !== undefined) {
      const pinned = buckets.counts.pinned ?? 0;
      const measured = costs && { costs: costsOf(costs, intake), free: freeOf(replicaSet) };
      const { totals, copies = 0, copiesNeeded = 0 } = intake ?? {};
      const limits = { totals, lacksCopies: copies < copiesNeeded };
      return {
        ...load,
        ...measured,
        ...limits,
        isSilent: false,
        buckets: ownedBy(buckets),
        pinned,
      };
    }
    const guess = Math.floor(rest / silent);
    rest -= guess;
    silent--;
    return { ...load, isSilent: true, buckets: guess, pinned: 0 };
  });
}

/**
 * Returns the planning rules of a group. Rebalancing begins when the imbalance exceeds a threshold. From then on the
 * threshold is 0, so that it continues until every replica set has its exact share. Otherwise it would stop right at
 * the threshold, where the slightest change in the counts would start it again.
 */
function rulesOf(snapshot: GroupSnapshot): RebalanceRules {
  const { group, balance = 'buckets', skewedMs = 0 } = snapshot;
  const begun = causeBegun(snapshot);
  return {
    balance,
    begun,
    hasSkewLasted: skewedMs >= LASTING_MS,
    thresholdPercent:
      begun !== undefined || countUnderWay(snapshot.replicaSets) > 0
        ? 0
        : (group.rebalancer_disbalance_threshold ?? 1),
    receivingMax: group.rebalancer_max_receiving ?? Number.POSITIVE_INFINITY,
    sourcesMax: SOURCES_AT_ONCE,
    destinationsMax: group.rebalancer_max_sending ?? Number.POSITIVE_INFINITY,
  };
}

/** A new rebalancer does not know the cause of the moves that it finds, and assumes the usual one. */
function causeBegun({ replicaSets, before, balance }: GroupSnapshot): RebalanceCause | undefined {
  if (before?.isUnfinished === true) return before.cause ?? 'counts';
  if (ordersOf(replicaSets).length === 0) return undefined;
  return before?.cause ?? (balance === 'load' ? 'load' : 'counts');
}

export function ordersOf(replicaSets: readonly ObservedReplicaSet[]): readonly BucketOrder[] {
  return replicaSets.flatMap(({ uuid: from, buckets }) =>
    (buckets?.moves ?? [])
      .filter(({ left }) => left > 0)
      .map(({ to, left }) => ({ from, to, buckets: left })),
  );
}

/**
 * Returns the orders (requests to send buckets) that differ from those the sources already have. An order whose
 * destination does not respond is not cancelled, because that replica set may come back soon.
 */
function changedOrders(
  replicaSets: readonly ObservedReplicaSet[],
  moves: readonly Move[],
): readonly BucketOrder[] {
  const given = ordersOf(replicaSets);
  const isSilent = (uuid: string): boolean =>
    replicaSets.some((replicaSet) => replicaSet.uuid === uuid && replicaSet.buckets === undefined);
  const isSame = (a: BucketOrder, b: BucketOrder): boolean => a.from === b.from && a.to === b.to;
  const obsolete = given
    .filter((order) => !isSilent(order.to) && !moves.some((move) => isSame(move, order)))
    .map((order) => ({ ...order, buckets: 0 }));
  const isNamed = ({ from, to, ids }: BucketOrder): boolean => {
    const { ordered = [] } = replicaSets.find(({ uuid }) => uuid === from)?.costs ?? {};
    const named = new Set(ordered.find((order) => order.to === to)?.ids);
    return ids?.every((id) => named.has(id)) ?? true;
  };
  const changed = moves
    .map(
      ({ chosen, ...move }): BucketOrder => ({
        ...move,
        ...(chosen && { ids: chosen.map(({ id }) => id) }),
      }),
    )
    .filter(
      (move) =>
        !given.some((order) => isSame(order, move) && order.buckets === move.buckets) ||
        !isNamed(move),
    );
  return [...obsolete, ...changed];
}

export function describePlan(
  plan: RebalancePlan,
  replicaSets: readonly ObservedReplicaSet[],
  blockers: readonly Blocker[] = [],
): Pick<RebalanceDecision, 'state' | 'reason'> {
  if (plan.kind === 'balanced' || plan.kind === 'unmeasured')
    return { state: 'balanced', reason: 'balanced' };
  if (plan.kind === 'move') return MOVING;
  const names = plan.waitsFor.map((uuid) => nameOf(replicaSets, uuid)).join(', ');
  const reasons = {
    'no-weight': `no-weight: no replica set can take the buckets of ${names}, because all others have weight 0 or are locked`,
    silent: `waits for the leader of ${names}, which does not answer`,
    pinned: `waits for ${names}: weight 0, and buckets that are pinned there until tonearm rebalance unpin is run`,
    locked: `waits for ${names}: weight 0, and locked`,
    allowance: tellBlockers(blockers),
  };
  return { state: 'waiting', reason: reasons[plan.reason] };
}

/** The most blockers that one message describes. */
const BLOCKERS_TOLD = 3;

export function tellBlockers(blockers: readonly Blocker[]): string {
  const told = blockers.slice(0, BLOCKERS_TOLD).map(({ reason }) => reason);
  const more = blockers.length - told.length;
  return [...told, ...(more > 0 ? [`and ${more} more`] : [])].join('; ');
}
