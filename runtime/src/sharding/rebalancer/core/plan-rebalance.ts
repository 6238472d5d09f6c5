/**
 * Plans how many buckets each replica set of a vshard group sends to each other one, so that all get their share.
 *
 * The same bucket counts and weights produce the same plan, on any instance and in any input order. A plan describes
 * only the remaining work. Buckets are counted again before each plan, so no plan needs to survive a failure, and a
 * plan that was based on stale counts is corrected by the next.
 */
import type { PlannedMove } from '../../../contract/sharding.ts';
import { assert } from '../../../foundation/assert.ts';
import { type IdealLoad, idealBuckets } from './ideal-buckets.ts';

export interface ReplicaSetLoad extends IdealLoad {
  /** A locked replica set neither sends nor receives buckets. */
  readonly isLocked: boolean;
  /** True if the replica set's leader did not respond, in which case `buckets` is an estimate. */
  readonly isSilent: boolean;
}

export interface RebalanceRules {
  /** The percentage by which a replica set may deviate from its share before buckets move. 0 allows no deviation. */
  readonly thresholdPercent: number;
  /** The most buckets that one replica set receives in one plan. */
  readonly receivingMax: number;
  /** The most sources from which one replica set receives in one plan. */
  readonly sourcesMax: number;
  /** The most destinations to which one replica set sends in one plan. */
  readonly destinationsMax: number;
  /** The replica sets that may not receive their whole share. If one is listed twice, both entries apply. */
  readonly allowances?: readonly Allowance[];
}

/** Restricts what one replica set receives. */
export interface Allowance {
  readonly uuid: string;
  /** The most buckets that it may receive. */
  readonly buckets: number;
  /** The only replica sets that may send to it. */
  readonly from: readonly string[];
}

/** The limits of a plan that lists all remaining moves at once. */
export const UNLIMITED: Omit<RebalanceRules, 'thresholdPercent'> = {
  receivingMax: Number.POSITIVE_INFINITY,
  sourcesMax: Number.POSITIVE_INFINITY,
  destinationsMax: Number.POSITIVE_INFINITY,
};

export type RebalancePlan =
  | { readonly kind: 'balanced' }
  | {
      readonly kind: 'move';
      readonly moves: readonly PlannedMove[];
      /** The total number of buckets left to move, including those that the limits defer to later plans. */
      readonly left: number;
    }
  | {
      readonly kind: 'blocked';
      readonly reason: BlockedReason;
      /** The UUIDs of the replica sets that prevent balancing. */
      readonly waitsFor: readonly string[];
      /** The number of buckets that would move if nothing blocked them. */
      readonly left: number;
    };

/**
 * Why a group cannot be balanced:
 * - `no-weight`: every replica set that could receive buckets has weight 0.
 * - `silent`: all remaining work involves a replica set whose leader does not respond.
 * - `pinned`: a replica set with weight 0 should be emptied, but its remaining buckets are pinned to it.
 * - `locked`: a replica set with weight 0 should be emptied, but it is locked and so sends no buckets.
 * - `allowance`: the replica sets that lack buckets may not receive any.
 */
export type BlockedReason = 'no-weight' | 'silent' | 'pinned' | 'locked' | 'allowance';

interface Balance {
  readonly uuid: string;
  readonly isSilent: boolean;
  readonly share: number;
  /** How many buckets the replica set has above its share. The value is negative if it has too few. */
  readonly surplus: number;
}

export function planRebalance(
  loads: readonly ReplicaSetLoad[],
  rules: RebalanceRules,
): RebalancePlan {
  const sorted = loads.toSorted((a, b) => (a.uuid < b.uuid ? -1 : 1));
  const open = sorted.filter(({ isLocked }) => !isLocked);
  const homeless = open.filter(({ buckets }) => buckets > 0);
  if (homeless.length > 0 && open.every(({ weight }) => weight === 0)) {
    return blocked('no-weight', homeless);
  }
  const ideal = idealBuckets(open);
  const balances = open.map((load): Balance => {
    const share = ideal.get(load.uuid) ?? 0;
    return { uuid: load.uuid, isSilent: load.isSilent, share, surplus: load.buckets - share };
  });
  assert(
    balances.reduce((sum, { surplus }) => sum + surplus, 0) === 0,
    'every bucket that is sent must have a receiver',
  );
  const isDue = balances.some(
    ({ share, surplus }) => Math.abs(surplus) * 100 > rules.thresholdPercent * share,
  );
  const isDraining = open.some(
    ({ uuid, weight, buckets }) => weight === 0 && buckets > (ideal.get(uuid) ?? 0),
  );
  return isDue || isDraining ? planMoves(balances, rules) : settled(sorted);
}

function planMoves(balances: readonly Balance[], rules: RebalanceRules): RebalancePlan {
  const left = balances.reduce((sum, { surplus }) => sum + Math.max(surplus, 0), 0);
  const moves = pairGiversWithTakers(
    balances.filter(({ isSilent }) => !isSilent),
    rules,
  );
  if (moves.length > 0) return { kind: 'move', moves, left };
  const { allowances = [] } = rules;
  if (allowances.length > 0) return { ...blocked('allowance', allowances), left };
  const silent = balances.filter(({ isSilent, surplus }) => isSilent && surplus !== 0);
  return { ...blocked('silent', silent), left };
}

/**
 * Pairs replica sets that have too many buckets with those that have too few. They are matched in UUID order, so that a
 * pair stays the same until its moves are done. An order by surplus would change with every transfer.
 */
function pairGiversWithTakers(
  balances: readonly Balance[],
  { receivingMax, sourcesMax, destinationsMax, allowances = [] }: RebalanceRules,
): readonly PlannedMove[] {
  const missing = balances.map(({ uuid, surplus }) => {
    const own = allowances.filter((allowance) => allowance.uuid === uuid);
    const most = Math.min(receivingMax, ...own.map(({ buckets }) => buckets));
    return { uuid, buckets: Math.min(Math.max(-surplus, 0), most), sources: 0, allowances: own };
  });
  return balances.flatMap(({ uuid: from, surplus }) => {
    const moves: PlannedMove[] = [];
    let left = surplus;
    for (const taker of missing) {
      if (left <= 0 || moves.length === destinationsMax) break;
      const buckets = Math.min(left, taker.buckets);
      if (buckets === 0 || taker.sources === sourcesMax) continue;
      if (taker.allowances.some((allowance) => !allowance.from.includes(from))) continue;
      moves.push({ from, to: taker.uuid, buckets });
      taker.buckets -= buckets;
      taker.sources++;
      left -= buckets;
    }
    return moves;
  });
}

/**
 * Returns the plan when no bucket can move. The group is then balanced, unless a leader does not respond or a replica
 * set with weight 0 still has buckets.
 */
function settled(loads: readonly ReplicaSetLoad[]): RebalancePlan {
  const silent = loads.filter(({ isSilent }) => isSilent);
  if (silent.length > 0) return { ...blocked('silent', silent), left: 0 };
  const kept = loads.filter(({ weight, buckets }) => weight === 0 && buckets > 0);
  const locked = kept.filter(({ isLocked }) => isLocked);
  if (locked.length > 0) return blocked('locked', locked);
  return kept.length > 0 ? blocked('pinned', kept) : { kind: 'balanced' };
}

function blocked(
  reason: BlockedReason,
  by: readonly { readonly uuid: string; readonly buckets?: number }[],
): Extract<RebalancePlan, { kind: 'blocked' }> {
  const left = by.reduce((sum, { buckets = 0 }) => sum + buckets, 0);
  return { kind: 'blocked', reason, waitsFor: by.map(({ uuid }) => uuid), left };
}
