/**
 * A proposed place for every bucket of a vshard group, and how much each replica set would then hold.
 *
 * A placement starts from where the buckets will be once the sources have followed their present orders. A later plan
 * therefore continues an earlier one, even if its measurements differ or another instance has made it.
 */
import { type Amounts, MEASURES, type Measure } from '../../../../contract/sharding.ts';
import type { Resource } from '../../../core/intake.ts';

export interface BucketCost extends Amounts {
  readonly id: number;
  /** What the bucket takes of a replica set's limits, with its overhead and its part of the snapshots. */
  readonly room: Readonly<Record<Resource, number>>;
  /** Among buckets that would do, the one with the lowest number moves. */
  readonly reluctance: number;
  readonly isPinned: boolean;
  /** Whether the latest rebalancing has brought it here. */
  readonly hasMoved: boolean;
  /** Where its owner has been told to send it. */
  readonly headingTo: string | undefined;
  /** Whether its transfer is running, and cannot be cancelled. */
  readonly isInFlight: boolean;
}

export interface CostedSet {
  readonly uuid: string;
  readonly weight: number;
  readonly costs: readonly BucketCost[];
  /** How much more the replica set may hold. Default: no limit. */
  readonly free?: Readonly<Record<Resource, number>> | undefined;
  /** Whether it has too few in-sync members to receive buckets. Default: false. */
  readonly lacksCopies?: boolean;
}

export type Tally = Record<Measure, number>;

export interface Place {
  readonly uuid: string;
  readonly weight: number;
  readonly lacksCopies: boolean;
  /** Its part of the group's total, by weight. */
  readonly share: Amounts;
  readonly held: Tally;
  /** The part of `held` that cannot be finely divided: large buckets, and those that cannot move. */
  readonly solid: Tally;
  /** What is left of `CostedSet.free`. Buckets that leave add nothing, because others may arrive first. */
  readonly free: Record<Resource, number>;
  /** The buckets that the replica set owns now, in the order in which it would give them away. */
  readonly own: Placed[];
  /** The buckets of other replica sets that are placed here. */
  readonly guests: Set<Placed>;
}

export interface Placed {
  readonly cost: BucketCost;
  readonly owner: Place;
  readonly isFixed: boolean;
  /** Whether it is more than `TOLERANCE` of the smallest share, in a measure that is being evened out. */
  readonly isLarge: boolean;
  /** Whether it is that large in any measure, so that it moves only if that helps. */
  readonly isBulky: boolean;
  at: Place;
}

export interface ChosenMove {
  readonly from: string;
  readonly to: string;
  readonly buckets: number;
  /** The buckets to send. Those that have been ordered before come first. */
  readonly chosen: readonly BucketCost[];
}

/** Rebalancing starts when a replica set is this far over its share, and stops when all are within `TOLERANCE`. */
export const TRIGGER = 0.2;
export const TOLERANCE = 0.05;

export function tallyOf(amountOf: (measure: Measure) => number): Tally {
  return { memory: amountOf('memory'), disk: amountOf('disk'), load: amountOf('load') };
}

export function addTo(tally: Tally, { memory, disk, load }: Amounts, sign: 1 | -1): void {
  tally.memory += sign * memory;
  tally.disk += sign * disk;
  tally.load += sign * load;
}

export class Placement {
  readonly places: readonly Place[];
  /** The replica sets with a weight above 0. */
  readonly takers: readonly Place[];
  readonly measures: readonly Measure[];
  readonly total: Tally = tallyOf(() => 0);
  /** Whether a bucket is placed only where it fits. If not, the plan waits for room, and says how much is missing. */
  heedsRoom = false;
  readonly #isStart: boolean;

  /**
   * `sets` are the unlocked replica sets, of which at least one has a weight. Only the start of a rebalancing may choose
   * buckets that have moved before. So one rebalancing moves each bucket once at most, and must end.
   */
  constructor(sets: readonly CostedSet[], measures: readonly Measure[], isStart: boolean) {
    this.#isStart = isStart;
    for (const { costs } of sets) for (const cost of costs) addTo(this.total, cost, 1);
    const weights = sets.reduce((sum, { weight }) => sum + weight, 0);
    this.places = sets.map(({ uuid, weight, free, lacksCopies = false }) => ({
      uuid,
      weight,
      lacksCopies,
      share: tallyOf((measure) => (this.total[measure] * weight) / weights),
      held: tallyOf(() => 0),
      solid: tallyOf(() => 0),
      free: { memory: free?.memory ?? Infinity, disk: free?.disk ?? Infinity },
      own: [],
      guests: new Set(),
    }));
    this.takers = this.places.filter(({ weight }) => weight > 0);
    this.measures = measures.filter((measure) => this.total[measure] > 0);
    const large = tallyOf(
      (of) => TOLERANCE * Math.min(...this.takers.map(({ share }) => share[of])),
    );
    for (const [at, { costs }] of sets.entries())
      this.#fill(this.places[at] as Place, costs, large);
  }

  /** Places the buckets where their owners have been told to send them, unless that set no longer takes them. */
  followOrders(): void {
    const takers = new Map(this.takers.map((place) => [place.uuid, place]));
    for (const { own } of this.places) {
      for (const bucket of own) {
        const { headingTo, isInFlight } = bucket.cost;
        const to = headingTo === undefined ? undefined : takers.get(headingTo);
        if (to !== undefined && (isInFlight || this.fits(bucket, to))) this.move(bucket, to);
      }
    }
  }

  fits(bucket: Placed, to: Place): boolean {
    return !this.heedsRoom || to === bucket.owner || (!to.lacksCopies && hasRoom(to, bucket));
  }

  move(bucket: Placed, to: Place): void {
    this.#count(bucket, -1);
    bucket.at = to;
    this.#count(bucket, 1);
  }

  /** Returns the buckets that are placed on a replica set and can move. Guests come first, because they are not there yet. */
  movableAt(place: Place): readonly Placed[] {
    return [...place.guests, ...place.own].filter(({ at, isFixed }) => at === place && !isFixed);
  }

  moves(): readonly ChosenMove[] {
    return this.places.flatMap(({ uuid: from, own }) => {
      const leaving = Map.groupBy(
        own.filter(({ at, owner }) => at !== owner),
        ({ at }) => at.uuid,
      );
      return [...leaving.keys()].sort().map((to) => {
        const chosen = orderedFirst(leaving.get(to) ?? [], to).map(({ cost }) => cost);
        return { from, to, buckets: chosen.length, chosen };
      });
    });
  }

  #fill(owner: Place, costs: readonly BucketCost[], large: Amounts): void {
    for (const cost of costs) {
      const exceeds = (measure: Measure): boolean => cost[measure] > large[measure];
      const isSettled = cost.hasMoved && !this.#isStart && owner.weight > 0;
      const isFixed = cost.isPinned || cost.isInFlight || isSettled;
      const isLarge = this.measures.some(exceeds);
      const bucket = { cost, owner, at: owner, isFixed, isLarge, isBulky: MEASURES.some(exceeds) };
      owner.own.push(bucket);
      this.#count(bucket, 1);
    }
    // High ids go first, so that the remaining range stays contiguous.
    owner.own.sort(
      (a, b) =>
        Number(a.isBulky) - Number(b.isBulky) ||
        a.cost.reluctance - b.cost.reluctance ||
        b.cost.id - a.cost.id,
    );
  }

  #count(bucket: Placed, sign: 1 | -1): void {
    const { cost, at, owner, isFixed, isLarge } = bucket;
    addTo(at.held, cost, sign);
    if (isFixed || isLarge) addTo(at.solid, cost, sign);
    if (at === owner) return;
    at.free.memory -= sign * cost.room.memory;
    at.free.disk -= sign * cost.room.disk;
    if (sign === 1) at.guests.add(bucket);
    else at.guests.delete(bucket);
  }
}

export function hasRoom(place: Place, { cost: { room }, owner }: Placed): boolean {
  return place === owner || (room.memory <= place.free.memory && room.disk <= place.free.disk);
}

/** Puts the buckets that are already heading to a replica set first, beginning with those in flight. */
export function orderedFirst(buckets: readonly Placed[], to: string): readonly Placed[] {
  const rank = ({ cost }: Placed): number =>
    cost.headingTo === to ? -1 - Number(cost.isInFlight) : Number(cost.headingTo !== undefined);
  return buckets.toSorted((a, b) => rank(a) - rank(b));
}
