/** The share of a weight among others, as a fraction of buckets: finite, however large the weights are. */

/** Beyond this, sums and products of weights could overflow. A power of two, so that dividing by it rounds nothing. */
const HUGE_WEIGHT = 2 ** 512;

/** What one of these weights gets of `total`. */
export function fairShareAmong(
  all: readonly { readonly weight: number }[],
  total: number,
): (weight: number) => number {
  const unit = all.some(({ weight }) => weight > HUGE_WEIGHT) ? HUGE_WEIGHT : 1;
  const weightTotal = all.reduce((sum, { weight }) => sum + weight / unit, 0);
  return (weight) => (weight === 0 ? 0 : (total * (weight / unit)) / weightTotal);
}
