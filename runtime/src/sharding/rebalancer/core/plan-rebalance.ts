/**
 * Plans which buckets each replica set of a vshard group sends to each other one, so that all get their share.
 *
 * The plan first evens out the bucket counts. While the replica sets hold little, that is all. Beyond that, it keeps those
 * moves only if they leave the sizes even too, and otherwise places the buckets by their costs (`placement/`).
 *
 * The same reports and weights produce the same plan, on any instance and in any input order. A plan describes only the
 * remaining work. Buckets are counted again before each plan, so no plan needs to survive a failure, and a plan that was
 * based on stale reports is corrected by the next.
 */
import type { Amounts, Measure, PlannedMove, RebalanceCause } from '../../../contract/sharding.ts';
import type { Balance } from '../../../contract/vshard-options.ts';
import { assert } from '../../../foundation/assert.ts';
import type { Resource } from '../../core/intake.ts';
import { type IdealLoad, idealBuckets } from './ideal-buckets.ts';
import {
  chooseForCounts,
  type Excess,
  findExcess,
  isWorthwhile,
  keepsEven,
  type Proposal,
  propose,
} from './placement/choose-moves.ts';
import { type Goal, goalOf, withGuesses } from './placement/goal.ts';
import {
  type BucketCost,
  type ChosenMove,
  type CostedSet,
  type Place,
  Placement,
} from './placement/placement.ts';

export interface ReplicaSetLoad extends IdealLoad {
  /** A locked replica set neither sends nor receives buckets. */
  readonly isLocked: boolean;
  /** True if the replica set's leader did not respond, in which case `buckets` is an estimate. */
  readonly isSilent: boolean;
  /** What all its buckets cost. If a leader that responds does not report this, the plan goes by counts. */
  readonly totals?: (Omit<Amounts, 'load'> & { readonly load?: number | undefined }) | undefined;
  /** What each of its buckets costs. It is needed only after a plan of the kind `unmeasured`. */
  readonly costs?: readonly BucketCost[] | undefined;
  readonly free?: CostedSet['free'];
  readonly lacksCopies?: boolean;
}

export interface RebalanceRules {
  /** Default: `buckets`. */
  readonly balance?: Balance;
  /** The cause of a rebalancing that has begun. It continues until the replica sets are near their shares. */
  readonly begun?: RebalanceCause | undefined;
  /** Whether the plans of the last minutes have all found an excess that was only too `brief`. */
  readonly hasSkewLasted?: boolean;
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
  /** The room that it has. This replaces `buckets` for moves whose buckets are chosen. */
  readonly room?: { readonly of: Resource; readonly bytes: number };
}

/** The limits of a plan that lists all remaining moves at once. */
export const UNLIMITED: Omit<RebalanceRules, 'thresholdPercent' | 'balance' | 'begun'> = {
  receivingMax: Number.POSITIVE_INFINITY,
  sourcesMax: Number.POSITIVE_INFINITY,
  destinationsMax: Number.POSITIVE_INFINITY,
  allowances: [],
};

/** Without `chosen`, the source chooses the buckets. */
export type Move = PlannedMove & Partial<ChosenMove>;

export type RebalancePlan = Outcome & {
  /** The measures that the plan evens out. It is absent if the plan goes by counts alone. */
  readonly measures?: readonly Measure[];
  readonly cause?: RebalanceCause;
  /** The replica sets that stay far over their share. */
  readonly excess?: readonly Excess[];
};

type Outcome =
  | { readonly kind: 'balanced' }
  | {
      /** The plan needs the `costs` of the buckets. */
      readonly kind: 'unmeasured';
      /** False if the group counts as balanced meanwhile. */
      readonly isPressing: boolean;
    }
  | {
      readonly kind: 'move';
      readonly moves: readonly Move[];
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

interface Counted {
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
  const goal = goalOf(open, rules);
  return goal === undefined ? planByCounts(sorted, rules) : planByCosts(sorted, rules, goal);
}

function planByCosts(
  loads: readonly ReplicaSetLoad[],
  rules: RebalanceRules,
  goal: Goal,
): RebalancePlan {
  const { measures, isPressing } = goal;
  const open = loads.filter(({ isLocked }) => !isLocked);
  const wanted = goal.evensCounts ? allMovesByCounts(loads, rules.thresholdPercent) : [];
  if (!isPressing && !goal.mayStart && wanted.length === 0) return { ...settled(loads), measures };
  const sets = withGuesses(open, measures);
  if (sets === undefined) return { kind: 'unmeasured', isPressing, measures };
  const placement = new Placement(sets, measures, rules.begun === undefined);
  placement.heedsRoom = goal.cause !== 'scale';
  const planCounts = (countOf: (uuid: string) => number): readonly Move[] =>
    allMovesByCounts(
      open.map((load) => ({ ...load, buckets: countOf(load.uuid) })),
      0,
    );
  const proposal = propose(placement, rules.balance === 'size' ? planCounts : undefined);
  const facts = { loads, rules, goal, placement, proposal };
  return { ...(keepCounts(facts, wanted) ?? followProposal(facts)), measures };
}

interface Weighed {
  readonly loads: readonly ReplicaSetLoad[];
  readonly rules: RebalanceRules;
  readonly goal: Goal;
  readonly placement: Placement;
  readonly proposal: Proposal;
}

function allMovesByCounts(
  loads: readonly ReplicaSetLoad[],
  thresholdPercent: number,
): readonly Move[] {
  const plan = planByCounts(loads, { ...UNLIMITED, thresholdPercent });
  return plan.kind === 'move' ? plan.moves : [];
}

/** Returns the plan by counts, with chosen buckets, unless its moves (`wanted`) would leave the sizes uneven. */
function keepCounts(
  { loads, rules, placement, proposal }: Weighed,
  wanted: readonly Move[],
): RebalancePlan | undefined {
  const owned = ({ own }: Place): Place['own'] => own;
  const all = wanted.length > 0 ? chooseForCounts(placement, wanted, owned) : undefined;
  if (all === undefined || !keepsEven(placement, proposal.targets, all, owned)) return undefined;
  const plan = planByCounts(loads, rules);
  if (plan.kind !== 'move') return { ...plan, cause: 'counts' };
  const moves = (chooseForCounts(placement, plan.moves, owned) ?? []).map(
    ({ placed, ...move }) => ({ ...move, chosen: placed.map(({ cost }) => cost) }),
  );
  return { ...limitMoves(moves, loads, rules), left: plan.left, cause: 'counts' };
}

/** Makes the proposed moves if they are due, and otherwise only finishes those that have been ordered. */
function followProposal(weighed: Weighed): RebalancePlan {
  const { loads, rules, goal, placement, proposal } = weighed;
  const usual = rules.balance === 'load' ? 'load' : 'size';
  const order = (moves: readonly ChosenMove[], cause: RebalanceCause = usual): RebalancePlan => ({
    ...limitMoves(moves, loads, rules),
    cause: goal.cause ?? cause,
  });
  const [due, moves] = [judgeProposal(weighed), placement.moves()];
  const isDraining = count(moves, loads) > count(proposal.ordered, loads);
  if (moves.length > 0 && (due === 'now' || isDraining)) return order(moves);
  if (due !== 'now' && proposal.ordered.length > 0) return order(proposal.ordered, rules.begun);
  const excess = goal.mayStart ? findExcess(placement) : [];
  const isBrief = due === 'if it lasts';
  return {
    ...settled(loads),
    excess: excess.map((one) => (isBrief ? { ...one, why: 'brief' } : one)),
  };
}

function judgeProposal({ rules, goal, proposal }: Weighed): 'now' | 'if it lasts' | 'no' {
  const { cause, mayStart } = goal;
  if ((cause === undefined && !mayStart) || !isWorthwhile(proposal, cause)) return 'no';
  const isBrief = cause === undefined && rules.balance === 'load' && rules.hasSkewLasted !== true;
  return isBrief ? 'if it lasts' : 'now';
}

/** Counts the buckets that these moves take from replica sets with weight 0. */
function count(moves: readonly Move[], loads: readonly ReplicaSetLoad[]): number {
  const drained = new Set(loads.filter(({ weight }) => weight === 0).map(({ uuid }) => uuid));
  return moves.reduce((sum, { from, buckets }) => sum + (drained.has(from) ? buckets : 0), 0);
}

/** Returns the part of the moves that may be ordered now. */
function limitMoves(
  all: readonly ChosenMove[],
  loads: readonly ReplicaSetLoad[],
  { receivingMax, sourcesMax, destinationsMax, allowances = [] }: RebalanceRules,
): Extract<Outcome, { left: number }> {
  const silent = loads.filter(({ isSilent }) => isSilent);
  const moves: ChosenMove[] = [];
  // Under a limit, a pair that has begun goes on, and a few stragglers do not hold up the main flow.
  const hasBegun = ({ to, chosen }: ChosenMove): number => Number(chosen[0]?.headingTo === to);
  const ranked = all.toSorted((a, b) => hasBegun(b) - hasBegun(a) || b.buckets - a.buckets);
  for (const { from, to, chosen: wanted } of ranked) {
    const own = allowances.filter(({ uuid }) => uuid === to);
    const earlier = moves.filter((move) => move.to === to);
    const mayMove =
      !silent.some(({ uuid }) => uuid === from || uuid === to) &&
      earlier.length < sourcesMax &&
      moves.filter((move) => move.from === from).length < destinationsMax &&
      own.every((allowance) => allowance.from.includes(from));
    if (!mayMove) continue;
    const coming = earlier.flatMap(({ chosen }) => chosen);
    const chosen = own
      .reduce((some, { room }) => withinRoom(some, coming, room), wanted)
      .slice(0, Math.max(0, receivingMax - coming.length));
    if (chosen.length > 0) moves.push({ from, to, buckets: chosen.length, chosen });
  }
  const left = all.reduce((sum, { buckets }) => sum + buckets, 0);
  const pairOf = ({ from, to }: Move): string => `${from} ${to}`;
  moves.sort((a, b) => (pairOf(a) < pairOf(b) ? -1 : 1));
  if (moves.length > 0) return { kind: 'move', moves, left };
  const waits =
    allowances.length > 0 ? blocked('allowance', allowances) : blocked('silent', silent);
  return { ...waits, left };
}

function withinRoom(
  wanted: readonly BucketCost[],
  coming: readonly BucketCost[],
  room: Allowance['room'],
): readonly BucketCost[] {
  if (room === undefined) return [];
  let leftBytes = coming.reduce((bytes, cost) => bytes - cost.room[room.of], room.bytes);
  return wanted.filter((cost) => {
    if (cost.room[room.of] > leftBytes) return false;
    leftBytes -= cost.room[room.of];
    return true;
  });
}

function planByCounts(loads: readonly ReplicaSetLoad[], rules: RebalanceRules): RebalancePlan {
  const open = loads.filter(({ isLocked }) => !isLocked);
  const ideal = idealBuckets(open);
  const balances = open.map((load): Counted => {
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
  return isDue || isDraining ? planMoves(balances, rules) : settled(loads);
}

function planMoves(balances: readonly Counted[], rules: RebalanceRules): RebalancePlan {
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
  balances: readonly Counted[],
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
): Extract<Outcome, { kind: 'blocked' }> {
  const left = by.reduce((sum, { buckets = 0 }) => sum + buckets, 0);
  return { kind: 'blocked', reason, waitsFor: by.map(({ uuid }) => uuid), left };
}
