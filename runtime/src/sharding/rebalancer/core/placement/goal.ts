/** Decides from the replica sets' totals what a plan evens out, and whether it has to look at single buckets. */
import type { Amounts, Measure, RebalanceCause } from '../../../../contract/sharding.ts';
import type { Balance } from '../../../../contract/vshard-options.ts';
import { type IdealLoad, idealBuckets } from '../ideal-buckets.ts';
import { type BucketCost, type CostedSet, TRIGGER, tallyOf } from './placement.ts';

interface Reported extends IdealLoad, Partial<Pick<CostedSet, 'free'>> {
  readonly isSilent: boolean;
  readonly totals?: (Omit<Amounts, 'load'> & { readonly load?: number | undefined }) | undefined;
  readonly costs?: readonly BucketCost[] | undefined;
}

export interface Goal {
  readonly measures: readonly Measure[];
  /** Why the replica sets must come near their targets now. It is undefined if only a large excess starts moves. */
  readonly cause: RebalanceCause | undefined;
  /** Whether a replica set is far enough over its share to start a rebalancing. */
  readonly mayStart: boolean;
  /** Whether the group cannot be called balanced before its buckets have been measured. */
  readonly isPressing: boolean;
  /** Whether the plan prefers even bucket counts, provided that the sizes stay even. */
  readonly evensCounts: boolean;
}

const MIB = 1024 ** 2;
/**
 * Sizes matter once the average replica set holds `counts`, but start moves only from `starts`. With one figure, a group
 * of about that size would be balanced by size and by counts in turns.
 */
const SMALL_BYTES = { counts: 4 * MIB, starts: 5 * MIB };
/** The load matters once the calls of the whole group take 1 % of a CPU core. */
const IDLE_LOAD = 10_000;

const NO_GOAL: Goal = {
  measures: [],
  cause: undefined,
  mayStart: false,
  isPressing: false,
  evensCounts: false,
};

/** Returns undefined if the plan goes by counts alone. `sets` are the unlocked replica sets. */
export function goalOf(
  sets: readonly Reported[],
  rules: { readonly balance?: Balance; readonly begun?: RebalanceCause | undefined },
): Goal | undefined {
  const { balance = 'buckets', begun } = rules;
  const isBlind = sets.some(({ isSilent, totals }) => !isSilent && totals === undefined);
  if (balance === 'buckets' || isBlind || sets.every(({ weight }) => weight === 0))
    return undefined;
  const totals = new Totals(sets);
  const isScaling = begun === 'scale' || totals.hasEmptyOrDrainedSet;
  if (balance === 'size') return sizeGoal(totals, isScaling, begun);
  if (!totals.isIdle) return loadGoal(totals, isScaling, begun);
  // An idle group keeps the placement of its busy hours.
  return isScaling || begun === 'counts' ? sizeGoal(totals, isScaling, begun) : NO_GOAL;
}

function loadGoal(totals: Totals, isScaling: boolean, begun: RebalanceCause | undefined): Goal {
  const cause = isScaling ? 'scale' : begun && 'load';
  const mayStart = totals.isLoadKnown && totals.hasExcess('load');
  return { ...NO_GOAL, measures: ['load'], cause, mayStart, isPressing: cause !== undefined };
}

function sizeGoal(
  totals: Totals,
  isScaling: boolean,
  begun: RebalanceCause | undefined,
): Goal | undefined {
  const measures = totals.sizesFrom(SMALL_BYTES.counts);
  if (measures.length === 0) return undefined;
  const continues = begun !== undefined && begun !== 'counts';
  const cause = isScaling || totals.hasNewSet(measures) ? 'scale' : continues ? 'size' : undefined;
  const mayStart = totals.sizesFrom(SMALL_BYTES.starts).some((of) => totals.hasExcess(of));
  const isPressing = (cause ?? begun) !== undefined || mayStart;
  return { measures, cause, mayStart, isPressing, evensCounts: !continues || !totals.hasOrders };
}

/** Compares the replica sets whose leaders respond with their shares. */
class Totals {
  readonly #sets: readonly Reported[];
  readonly #heard: readonly Reported[];
  readonly #total: Amounts;
  readonly #weights: number;
  readonly #ideal: ReadonlyMap<string, number>;

  constructor(sets: readonly Reported[]) {
    const heard = sets.filter(({ isSilent }) => !isSilent);
    this.#sets = sets;
    this.#heard = heard;
    this.#total = tallyOf((of) => heard.reduce((sum, { totals }) => sum + (totals?.[of] ?? 0), 0));
    this.#weights = heard.reduce((sum, { weight }) => sum + weight, 0);
    this.#ideal = idealBuckets(sets);
  }

  get isLoadKnown(): boolean {
    return this.#heard.every(({ totals }) => totals?.load !== undefined);
  }

  get isIdle(): boolean {
    return this.isLoadKnown && this.#total.load < IDLE_LOAD;
  }

  get hasOrders(): boolean {
    return this.#heard.some(({ costs }) => costs?.some(({ headingTo }) => headingTo));
  }

  get hasEmptyOrDrainedSet(): boolean {
    return (
      this.#sets.some(({ weight, buckets, pinned }) => weight === 0 && buckets > pinned) ||
      this.#heard.some((set) => set.buckets === 0 && this.#lacksBuckets(set, 1))
    );
  }

  /** Whether a replica set is far below its share in every respect, as after a scale-out or a raised weight. */
  hasNewSet(measures: readonly Measure[]): boolean {
    return this.#heard.some(
      (set) =>
        this.#lacksBuckets(set, 1 - TRIGGER) &&
        measures.every((of) => this.#fillOf(set, of) < 1 - TRIGGER),
    );
  }

  /** The shares are unknown while a leader is silent. */
  hasExcess(measure: Measure): boolean {
    return (
      this.#heard.length === this.#sets.length &&
      this.#heard.some((set) => set.weight > 0 && this.#fillOf(set, measure) > 1 + TRIGGER)
    );
  }

  /** Returns the kinds of storage of which the average replica set holds this much. */
  sizesFrom(bytes: number): readonly Measure[] {
    const leastBytes = bytes * Math.max(1, this.#heard.length);
    return (['memory', 'disk'] as const).filter((of) => this.#total[of] >= leastBytes);
  }

  #fillOf({ totals, weight }: Reported, measure: Measure): number {
    return ((totals?.[measure] ?? 0) * this.#weights) / (this.#total[measure] * weight);
  }

  #lacksBuckets({ uuid, buckets }: Reported, part: number): boolean {
    return buckets < part * (this.#ideal.get(uuid) ?? 0);
  }
}

/**
 * Returns the costs of all buckets, or undefined if a leader that responds has not measured them. A silent replica set
 * is assumed to have average buckets, so that the others stop at the shares that they would have beside it.
 */
export function withGuesses(
  sets: readonly Reported[],
  measures: readonly Measure[],
): readonly CostedSet[] | undefined {
  const heard = sets.filter(({ isSilent }) => !isSilent);
  const isMeasured = ({ costs, totals }: Reported): boolean =>
    costs !== undefined && measures.every((measure) => totals?.[measure] !== undefined);
  if (!heard.every(isMeasured)) return undefined;
  const known = heard.length === sets.length ? [] : heard.flatMap(({ costs = [] }) => costs);
  const average: BucketCost = {
    ...tallyOf((of) => known.reduce((sum, cost) => sum + cost[of], 0) / Math.max(1, known.length)),
    id: 0,
    room: { memory: 0, disk: 0 },
    reluctance: 0,
    isPinned: false,
    hasMoved: false,
    headingTo: undefined,
    isInFlight: false,
  };
  return sets.map((set) => ({
    ...set,
    costs: set.costs ?? Array.from({ length: set.buckets }, () => average),
  }));
}
