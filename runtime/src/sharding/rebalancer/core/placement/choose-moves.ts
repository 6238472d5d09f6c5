/** Decides whether the costs of the buckets call for moves, and chooses the buckets. */
import type {
  Amounts,
  Measure,
  PlannedMove,
  RebalanceCause,
} from '../../../../contract/sharding.ts';
import { levelSmallBuckets, spreadLargeBuckets, type Targets, targetsOf } from './even-out.ts';
import {
  addTo,
  type ChosenMove,
  orderedFirst,
  type Place,
  type Placed,
  type Placement,
  TOLERANCE,
  TRIGGER,
  tallyOf,
} from './placement.ts';

/** A replica set that is more than `TRIGGER` over its share, and stays so. */
export interface Excess {
  readonly uuid: string;
  readonly measure: Measure;
  /** How far it is over its share, where 1 is twice the share. */
  readonly over: number;
  /**
   * - `bucket`: one bucket is too much for any replica set.
   * - `pinned`: its pinned buckets are too much.
   * - `brief`: the skew of the load has not lasted long enough.
   * - `stuck`: the other sets cannot take the buckets that would help.
   */
  readonly why: 'bucket' | 'pinned' | 'brief' | 'stuck';
  /** Its largest bucket, and that bucket's part of the group's total. */
  readonly largest: { readonly id: number; readonly part: number };
}

/** Two placements that mirror each other differ by no more than noise. */
const GAIN_MIN = (TOLERANCE / 2) ** 2;

type PlanCounts = (countOf: (uuid: string) => number) => readonly PlannedMove[];

/** How far one replica set is from its target in one measure, in units of its share. */
interface Distance {
  readonly place: Place;
  readonly measure: Measure;
  readonly before: number;
  readonly after: number;
  /** How far it was over its share. */
  readonly over: number;
}

/** The outcome of evening out a placement. */
export interface Proposal {
  /** The moves that had been ordered before. */
  readonly ordered: readonly ChosenMove[];
  readonly targets: Targets;
  readonly distances: readonly Distance[];
}

/** `planCounts` returns the moves that would even out the given bucket counts. Without it, the counts do not matter. */
export function propose(placement: Placement, planCounts?: PlanCounts): Proposal {
  const { takers, measures } = placement;
  placement.followOrders();
  const ordered = placement.moves();
  const before = takers.map(({ held }) => ({ ...held }));
  spreadLargeBuckets(placement);
  const targets = targetsOf(placement);
  levelSmallBuckets(placement, targets);
  if (planCounts !== undefined) evenCountsToo(placement, targets, planCounts);
  const distances = takers.flatMap((place, at) =>
    measures.map((measure) => {
      const [had, share] = [(before[at] as Amounts)[measure], place.share[measure]];
      const target = (targets.get(place) as Amounts)[measure];
      const after = (place.held[measure] - target) / share;
      return { place, measure, before: (had - target) / share, after, over: had / share - 1 };
    }),
  );
  return { ordered, targets, distances };
}

/**
 * Returns whether a proposal gains enough. A replica set that must stay over its share would otherwise start a move for
 * every small change of the measurements.
 */
export function isWorthwhile({ distances }: Proposal, cause: RebalanceCause | undefined): boolean {
  // The targets depend on the proposal itself, so only the distances from the shares can tell that it is no step back.
  const change = distances.reduce((sum, { place, measure, over }) => {
    const overAfter = place.held[measure] / place.share[measure] - 1;
    return sum + place.weight * (overAfter ** 2 - over ** 2);
  }, 0);
  const gains = ({ before, after, over }: Distance): boolean => {
    const gain = Math.abs(before) - Math.abs(after);
    if (cause !== undefined) return Math.abs(before) > TOLERANCE && gain >= TOLERANCE / 2;
    return over > TRIGGER && gain >= 2 * TOLERANCE;
  };
  return distances.some(gains) && change < -GAIN_MIN;
}

/** Moves that even out the bucket counts. */
export interface CountMove extends PlannedMove {
  readonly placed: readonly Placed[];
}

/**
 * Chooses the buckets for moves that were planned by counts, among those that `bucketsOf` lists for each source. Returns
 * undefined if a source has too few that may move.
 */
export function chooseForCounts(
  { places }: Placement,
  moves: readonly PlannedMove[],
  bucketsOf: (place: Place) => readonly Placed[],
): readonly CountMove[] | undefined {
  const taken = new Set<Placed>();
  const chosen = moves.map((move) => {
    const source = places.find(({ uuid }) => uuid === move.from) as Place;
    const mayGo = (bucket: Placed): boolean =>
      !bucket.cost.isPinned && !taken.has(bucket) && (!bucket.cost.hasMoved || source.weight === 0);
    const placed = orderedFirst(bucketsOf(source).filter(mayGo), move.to).slice(0, move.buckets);
    for (const bucket of placed) taken.add(bucket);
    return { ...move, placed };
  });
  return chosen.every(({ buckets, placed }) => placed.length === buckets) ? chosen : undefined;
}

/**
 * Returns whether these moves would leave every replica set near its target. If the buckets are few and all alike, the
 * tolerance is one of them, because no placement can be more exact.
 */
export function keepsEven(
  { places, takers, measures }: Placement,
  targets: Targets,
  moves: readonly CountMove[],
  bucketsOf: (place: Place) => readonly Placed[],
): boolean {
  const alike = tallyOf((of) => {
    let [least, most] = [Infinity, 0];
    for (const { own } of places)
      for (const { cost } of own)
        [least, most] = [Math.min(least, cost[of]), Math.max(most, cost[of])];
    return most <= (1 + TOLERANCE) * least ? most : 0;
  });
  return takers.every((place) => {
    const held = tallyOf(() => 0);
    for (const { cost } of bucketsOf(place)) addTo(held, cost, 1);
    for (const { from, to, placed } of moves) {
      if (from !== place.uuid && to !== place.uuid) continue;
      for (const { cost } of placed) addTo(held, cost, to === place.uuid ? 1 : -1);
    }
    return measures.every((of) => {
      const toleranceBytes = Math.max(TOLERANCE * place.share[of], alike[of]);
      return Math.abs(held[of] - (targets.get(place) as Amounts)[of]) <= toleranceBytes;
    });
  });
}

/**
 * Adds the moves that even out the counts of a placement, if they keep it even. A later plan would make them anyway, and
 * might then send back what this one has moved.
 */
function evenCountsToo(placement: Placement, targets: Targets, planCounts: PlanCounts): void {
  const placeOf = (wanted: string): Place =>
    placement.places.find(({ uuid }) => uuid === wanted) as Place;
  const placedAt = (place: Place): readonly Placed[] =>
    [...place.own, ...place.guests].filter(({ at }) => at === place);
  const movableAt = (place: Place): readonly Placed[] =>
    placedAt(place).filter(({ isFixed }) => !isFixed);
  const counted = planCounts((uuid) => placedAt(placeOf(uuid)).length);
  const moves = chooseForCounts(placement, counted, movableAt);
  if (moves === undefined || !keepsEven(placement, targets, moves, placedAt)) return;
  for (const { to, placed } of moves)
    for (const bucket of placed)
      if (placement.fits(bucket, placeOf(to))) placement.move(bucket, placeOf(to));
}

/** Lists the replica sets that are far over their share with the buckets that they own now. */
export function findExcess({ takers, measures, total }: Placement): readonly Excess[] {
  return measures.flatMap((measure) => {
    const most = (1 + TRIGGER) * Math.max(...takers.map(({ share }) => share[measure]));
    return takers.flatMap(({ uuid, own, share }): Excess[] => {
      const sum = (some: readonly Placed[]): number =>
        some.reduce((all, { cost }) => all + cost[measure], 0);
      const over = sum(own) / share[measure] - 1;
      if (over <= TRIGGER) return [];
      const { cost } = own.reduce((a, b) => (b.cost[measure] > a.cost[measure] ? b : a));
      const pinned = sum(own.filter((bucket) => bucket.cost.isPinned));
      const isPinned = pinned > share[measure];
      const why = cost[measure] > most ? 'bucket' : isPinned ? 'pinned' : 'stuck';
      const largest = { id: cost.id, part: cost[measure] / total[measure] };
      return [{ uuid, measure, over, why, largest }];
    });
  });
}
