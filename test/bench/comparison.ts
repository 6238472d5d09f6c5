/**
 * Compares our figures with those of another server, as ratios with goals.
 *
 * The main ratio is our median divided by theirs. A ratio is also kept for each round. Within a round, the two servers
 * are measured seconds apart, so the variation between the rounds' ratios shows how much noise the machine adds.
 */
import { median } from './statistics.ts';

export type Unit =
  'per-second' | 'microseconds' | 'ms' | 'seconds' | 'cpu-seconds' | 'bytes' | 'count' | 'percent';

export interface Goal {
  readonly bound: 'at-least' | 'at-most';
  readonly value: number;
  /** Whether the goal applies to the ratio or to our own figure. */
  readonly of: 'ratio' | 'ours';
}

export function atMost(value: number, of: Goal['of'] = 'ratio'): Goal {
  return { bound: 'at-most', value, of };
}

export interface Comparison {
  /** Identifies the comparison. It is the same in every run, so that the results of two runs can be matched. */
  readonly id: string;
  readonly title: string;
  readonly against: string;
  readonly unit: Unit;
  /** `ours` and `theirs` are the medians of Tonearm and of the other server, or null if not measured. */
  readonly ours: number | null;
  readonly theirs: number | null;
  readonly ratio: number | null;
  readonly roundRatios: readonly number[];
  readonly goal: Goal | null;
  readonly isMet: boolean | null;
}

export interface ComparisonInput {
  readonly id: string;
  readonly title: string;
  readonly against: string;
  readonly unit: Unit;
  readonly goal: Goal | null;
  /** `ours` and `theirs` hold one figure per round, for Tonearm and for the other server. */
  readonly ours: readonly number[];
  readonly theirs: readonly number[];
}

export function buildComparison(input: ComparisonInput): Comparison {
  const { ours: oursOfRounds, theirs: theirsOfRounds, ...described } = input;
  const ours = oursOfRounds.length === 0 ? null : median(oursOfRounds);
  const theirs = theirsOfRounds.length === 0 ? null : median(theirsOfRounds);
  const ratio = ours === null || theirs === null ? null : ours / theirs;
  const roundRatios = oursOfRounds.flatMap((figure, round) => {
    const other = theirsOfRounds[round];
    return other === undefined ? [] : [figure / other];
  });
  const isMet = judge(described.goal, { ours, ratio });
  return { ...described, ours, theirs, ratio, roundRatios, isMet };
}

function judge(
  goal: Goal | null,
  figures: { readonly ours: number | null; readonly ratio: number | null },
): boolean | null {
  const figure = goal === null ? null : figures[goal.of];
  if (goal === null || figure === null) return null;
  return goal.bound === 'at-least' ? figure >= goal.value : figure <= goal.value;
}

/** Shows how the processes of one server share the CPU time of a call. */
export interface ProcessCpu {
  readonly title: string;
  readonly server: string;
  /** The median CPU time per call, by the name of the process. */
  readonly micros: Readonly<Record<string, number>>;
}

export interface SuiteResult {
  readonly comparisons: readonly Comparison[];
  readonly processCpu?: readonly ProcessCpu[];
  /** Every raw figure, by measurement and server, with one value per round. */
  readonly samples: unknown;
}

export type EarlierRatio = Pick<Comparison, 'id' | 'ratio'>;

export interface RatioChange {
  readonly id: string;
  readonly title: string;
  readonly before: number;
  readonly now: number;
  /** The factor by which the ratio has improved. Above 1 is always better: a higher rate, or a lower time or size. */
  readonly gain: number;
}

/** Compares the ratios of two runs. Unlike absolute figures, ratios are comparable across days and machines. */
export function compareRuns(
  before: readonly EarlierRatio[],
  now: readonly Comparison[],
): readonly RatioChange[] {
  const earlier = new Map(before.map((comparison) => [comparison.id, comparison.ratio]));
  return now.flatMap(({ id, title, against, unit, ratio }) => {
    const old = earlier.get(id);
    if (ratio === null || old === null || old === undefined) return [];
    const gain = unit === 'per-second' ? ratio / old : old / ratio;
    return [{ id, title: `${title} / ${against}`, before: old, now: ratio, gain }];
  });
}
