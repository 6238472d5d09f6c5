/** Combines repeated runs of a measurement. */

export function median(numbers: readonly number[]): number {
  const sorted = numbers.toSorted((a, b) => a - b);
  const middle = Math.floor(sorted.length / 2);
  const [low = Number.NaN, high = low] = sorted.slice(
    sorted.length % 2 === 1 ? middle : middle - 1,
  );
  return sorted.length % 2 === 1 ? low : (low + high) / 2;
}

/** A gain of less than 5% is within the noise between rounds. */
const NO_GAIN = 0.95;

/** Returns whether the last `rounds` costs are no lower than those before them, which means that a warm-up is over. */
export function hasSettled(costs: readonly number[], rounds: number): boolean {
  if (costs.length < 2 * rounds) return false;
  return median(costs.slice(-rounds)) >= NO_GAIN * median(costs.slice(-2 * rounds, -rounds));
}

/**
 * Returns the order in which a round measures the items. Each round starts with a different item, to reduce the effect
 * of the order on the results.
 */
export function orderOfRound<T>(items: readonly T[], round: number): readonly T[] {
  const first = items.length === 0 ? 0 : round % items.length;
  return [...items.slice(first), ...items.slice(0, first)];
}
