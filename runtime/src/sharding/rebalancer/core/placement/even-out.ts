/**
 * Improves a placement in two steps. Large buckets are like stones, and small ones like water: first the stones are
 * spread, as far as that is needed, and then the water is levelled around them.
 *
 * Every move, except those of a drain, lowers the sum of the squared amounts per share. So no bucket can circle.
 */
import type { Amounts, Measure } from '../../../../contract/sharding.ts';
import {
  hasRoom,
  type Place,
  type Placed,
  type Placement,
  TOLERANCE,
  tallyOf,
} from './placement.ts';

/** What each replica set should hold: its share, as far as large and pinned buckets allow. */
export type Targets = ReadonlyMap<Place, Amounts>;

/** A large bucket moves only if its destination ends up emptier than its source was, by at least this factor. */
const LARGE_GAIN = 1.02;
/** Small buckets stop flowing between two replica sets when one of them is this near its target. */
const NEAR = 0.005;
/** With one measure, one pass is nearly always enough. With two, each pass corrects the side effects of the last. */
const PASSES = 8;

export function spreadLargeBuckets(placement: Placement): void {
  const { places, takers, measures } = placement;
  const sizeOf = ({ cost }: Placed): number =>
    Math.max(...measures.map((measure) => cost[measure] / placement.total[measure]));
  const largeAt = (place: Place): readonly Placed[] =>
    placement.movableAt(place).filter(({ isLarge }) => isLarge);
  const drained = places.filter(({ weight }) => weight === 0).flatMap(largeAt);
  for (const bucket of drained.sort((a, b) => sizeOf(b) - sizeOf(a)))
    placement.move(bucket, bestPlace(placement, bucket, takers) as Place);
  const large = takers
    .flatMap(largeAt)
    .sort((a, b) => a.cost.reluctance - b.cost.reluctance || sizeOf(a) - sizeOf(b));
  let hasMoved = true;
  while (hasMoved) hasMoved = measures.some((measure) => relieveOne(placement, large, measure));
}

/** Moves the smallest large bucket that helps, from the fullest replica set that has one. Returns whether it did. */
function relieveOne(placement: Placement, large: readonly Placed[], measure: Measure): boolean {
  const level = levelOf(placement, measure);
  const fill = ({ solid, share }: Place): number => solid[measure] / share[measure];
  const full = placement.takers.filter((place) => fill(place) > (1 + TOLERANCE) * level);
  for (const from of full.sort((a, b) => fill(b) - fill(a))) {
    const here = large.filter(({ at, cost }) => at === from && cost[measure] > 0);
    // A bucket that is only heading here costs nothing more if it goes elsewhere.
    here.sort((a, b) => Number(a.owner === from) - Number(b.owner === from));
    for (const bucket of here) {
      const helps = (to: Place): boolean =>
        LARGE_GAIN * (fill(to) + bucket.cost[measure] / to.share[measure]) < fill(from) &&
        placement.fits(bucket, to) &&
        solidChange(placement, bucket, to) < 0;
      const to = bestPlace(placement, bucket, placement.takers.filter(helps));
      if (to === undefined) continue;
      placement.move(bucket, to);
      return true;
    }
  }
  return false;
}

function solidChange({ measures }: Placement, { cost, at: from }: Placed, to: Place): number {
  return measures.reduce((sum, of) => {
    const gained = (2 * to.solid[of] + cost[of]) / to.share[of];
    const lost = (2 * from.solid[of] - cost[of]) / from.share[of];
    return sum + (cost[of] / from.share[of]) * from.weight * (gained - lost);
  }, 0);
}

/**
 * Chooses the replica set for a bucket, if possible one with room. Among those that stay within their share, it takes the emptiest, so that few other
 * buckets have to make way.
 */
function bestPlace(
  { measures }: Placement,
  bucket: Placed,
  places: readonly Place[],
): Place | undefined {
  const fill = (amounts: Amounts, { share }: Place): number =>
    Math.max(0, ...measures.map((of) => (amounts[of] + bucket.cost[of]) / share[of]));
  const excess = (place: Place): number => Math.max(1, fill(place.solid, place));
  const roomy = places.filter((place) => hasRoom(place, bucket));
  return (roomy.length > 0 ? roomy : places).toSorted(
    (a, b) => excess(a) - excess(b) || fill(a.held, a) - fill(b.held, b),
  )[0];
}

/** Returns the part of its share that each replica set gets, except those whose solid buckets are more than that. */
function levelOf({ places, takers, total }: Placement, measure: Measure): number {
  let sharing = takers;
  for (;;) {
    const open = new Set(sharing);
    const kept = places.reduce((sum, one) => sum + (open.has(one) ? 0 : one.solid[measure]), 0);
    const shares = sharing.reduce((sum, { share }) => sum + share[measure], 0);
    const level = (total[measure] - kept) / shares;
    const below = sharing.filter(({ solid, share }) => solid[measure] <= level * share[measure]);
    if (below.length === sharing.length || below.length === 0) return level;
    sharing = below;
  }
}

export function targetsOf(placement: Placement): Targets {
  const level = tallyOf((of) => (placement.measures.includes(of) ? levelOf(placement, of) : 0));
  return new Map(
    placement.places.map((place) => [
      place,
      tallyOf((of) => Math.max(place.solid[of], level[of] * place.share[of])),
    ]),
  );
}

export function levelSmallBuckets(placement: Placement, targets: Targets): void {
  const { places, takers } = placement;
  const leveller = new Leveller(placement, targets);
  for (const from of places.filter(({ weight }) => weight === 0)) {
    for (const to of takers) leveller.pour(from, to, false);
    for (const bucket of placement.movableAt(from))
      placement.move(bucket, bestPlace(placement, bucket, takers) as Place);
  }
  for (let pass = 0; pass < PASSES; pass++) {
    let moved = 0;
    for (const from of takers) for (const to of takers) moved += leveller.pour(from, to, pass > 0);
    if (pass > 0 && moved === 0) return;
  }
}

class Leveller {
  readonly #placement: Placement;
  readonly #targets: Targets;

  constructor(placement: Placement, targets: Targets) {
    this.#placement = placement;
    this.#targets = targets;
  }

  /**
   * Moves small buckets from one replica set to another while that brings both nearer to their targets, and returns their
   * number. With `mayTrade`, one set may lose a little if the other is out of tolerance and gains more.
   */
  pour(from: Place, to: Place, mayTrade: boolean): number {
    if (from === to || !this.#flows(from, to, mayTrade)) return 0;
    const small = this.#placement.movableAt(from).filter(({ isLarge }) => !isLarge);
    const returning = small.filter(({ owner }) => owner === to);
    let moved = 0;
    let hasSkipped = false;
    for (const bucket of [...returning, ...small.filter(({ owner }) => owner !== to)]) {
      if (!this.#flows(from, to, mayTrade)) break;
      const effect = this.#effect(bucket, to, mayTrade);
      // Buckets without rows or calls go along with their neighbours, so that later ones are spread in the same way.
      const goesAlong = effect === 'none' && !hasSkipped && !bucket.isBulky;
      if ((effect === 'helps' || goesAlong) && this.#placement.fits(bucket, to)) {
        this.#placement.move(bucket, to);
        moved++;
      } else hasSkipped = true;
    }
    return moved;
  }

  #effect(bucket: Placed, to: Place, mayTrade: boolean): 'helps' | 'none' | 'harms' {
    const lost = bucket.at.weight === 0 ? -1 : this.#change(bucket.at, bucket, -1);
    const gained = this.#change(to, bucket, 1);
    if (mayTrade) return lost + gained < 0 ? 'helps' : 'harms';
    if (gained === 0 && lost <= 0) return 'none';
    return lost < 0 && gained < 0 ? 'helps' : 'harms';
  }

  #flows(from: Place, to: Place, mayTrade: boolean): boolean {
    return this.#placement.measures.some((measure) => {
      const over = from.weight === 0 ? Infinity : this.#offBy(from, measure);
      const under = -this.#offBy(to, measure);
      if (!mayTrade) return over > NEAR && under > NEAR;
      return Math.max(over, under) > TOLERANCE / 2 && over + under > TOLERANCE / 2;
    });
  }

  #offBy(place: Place, measure: Measure): number {
    const target = this.#targets.get(place) as Amounts;
    return (place.held[measure] - target[measure]) / place.share[measure];
  }

  /** Returns how a replica set's squared distance from its target changes if it gains or loses the bucket. */
  #change(place: Place, { cost }: Placed, sign: 1 | -1): number {
    let change = 0;
    for (const measure of this.#placement.measures) {
      const step = (sign * cost[measure]) / place.share[measure];
      change += place.weight * step * (2 * this.#offBy(place, measure) + step);
    }
    return change;
  }
}
