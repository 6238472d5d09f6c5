/**
 * Decides how many buckets each replica set of a group gives to which other.
 *
 * Pure: the same loads give the same plan, whichever instance computes it and in whatever order they arrive. A plan
 * says what is left to do from here on. Loads are counted afresh before the next one, so no plan has to survive a
 * failure, and one that was made from old counts is mended by the next.
 */
import type { PlannedMove } from '../../../contract/sharding.ts';
import { assert } from '../../../foundation/assert.ts';
import { type IdealLoad, idealBuckets } from './ideal-buckets.ts';

export interface ReplicaSetLoad extends IdealLoad {
  /** Neither gives nor takes. */
  readonly isLocked: boolean;
  /** Its leader has not answered: `buckets` is what it had when it last did. */
  readonly isSilent: boolean;
}

export interface RebalanceRules {
  /** By how many percent a replica set may be off its share before buckets move; 0: as soon as one is too many. */
  readonly thresholdPercent: number;
  /** Buckets that one replica set is to receive by this plan. */
  readonly receivingMax: number;
  /** Replica sets from which one is to receive by this plan. */
  readonly sourcesMax: number;
  /** Replica sets to which one is to send by this plan. */
  readonly destinationsMax: number;
}

export type RebalancePlan =
  | { readonly kind: 'balanced' }
  | {
      readonly kind: 'move';
      readonly moves: readonly PlannedMove[];
      /** All that is left to move, also what the limits keep for later plans. */
      readonly left: number;
    }
  | {
      readonly kind: 'blocked';
      readonly reason: BlockedReason;
      /** UUIDs of the replica sets that keep it from being balanced. */
      readonly waitsFor: readonly string[];
      /** Buckets that would move if they could. */
      readonly left: number;
    };

/**
 * `no-weight`: who would take buckets has weight 0. `silent`: nothing is left to do without those whose leader does not
 * answer. `pinned`, `locked`: these are to give all they have, and have buckets that must stay.
 */
export type BlockedReason = 'no-weight' | 'silent' | 'pinned' | 'locked';

interface Balance {
  readonly uuid: string;
  readonly isSilent: boolean;
  readonly share: number;
  /** Buckets that it has beyond its share; what is missing is negative. */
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
    'every bucket that is given is taken',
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
  const silent = balances.filter(({ isSilent, surplus }) => isSilent && surplus !== 0);
  return { ...blocked('silent', silent), left };
}

/** By UUID and not by need, which changes with every bucket that has moved: who gives to whom stays until it is done. */
function pairGiversWithTakers(
  balances: readonly Balance[],
  { receivingMax, sourcesMax, destinationsMax }: RebalanceRules,
): readonly PlannedMove[] {
  const missing = balances.map(({ uuid, surplus }) => ({
    uuid,
    buckets: Math.min(Math.max(-surplus, 0), receivingMax),
    sources: 0,
  }));
  return balances.flatMap(({ uuid: from, surplus }) => {
    const moves: PlannedMove[] = [];
    let left = surplus;
    for (const taker of missing) {
      if (left <= 0 || moves.length === destinationsMax) break;
      const buckets = Math.min(left, taker.buckets);
      if (buckets === 0 || taker.sources === sourcesMax) continue;
      moves.push({ from, to: taker.uuid, buckets });
      taker.buckets -= buckets;
      taker.sources++;
      left -= buckets;
    }
    return moves;
  });
}

/** Nothing more can move. It is balanced, unless who should be empty is not, or nobody knows what a silent one has. */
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
