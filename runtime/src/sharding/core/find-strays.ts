/** Finds the buckets of a vshard group that no replica set owns, or that more than one owns. */

export interface OwnedBuckets {
  readonly name: string;
  /** The ranges of bucket ids that the replica set owns. Both ends of a range are inclusive. */
  readonly ranges: readonly { readonly first: number; readonly last: number }[];
}

/** The most buckets that a problem message lists. A user can find the rest in the `_bucket` spaces. */
const NAMED_MAX = 10;

/** Returns one sentence for each kind of problem, or an empty string if every bucket has exactly one owner. */
export function findStrays(
  owned: readonly OwnedBuckets[],
  bucketCount: number,
  group = 'default',
): string {
  const option = group === 'default' ? '' : ` --group ${group}`;
  const lost: number[] = [];
  const doubled: string[] = [];
  const owners = ownersOf(owned);
  for (let id = 1; id <= bucketCount; id++) {
    const names = owners.get(id) ?? [];
    if (names.length === 0) lost.push(id);
    if (names.length > 1) doubled.push(`${id} (${names.join(', ')})`);
  }
  const choices = [...new Set([...owners.values()].filter((names) => names.length > 1).flat())]
    .slice(0, NAMED_MAX)
    .map((name) => `"tonearm repair buckets${option} --keep ${name} --save ./rows"`);
  return [
    ...(lost.length === 0
      ? []
      : [
          `No replica set has ${listed(lost)}: "tonearm rebalance remake${option}" recreates them, empty.`,
        ]),
    ...(doubled.length === 0
      ? []
      : [
          `More than one replica set has ${listed(doubled)}.`,
          `Choose the one that received them last: ${choices.join(' or ')} keeps its copies, and saves the others as files.`,
        ]),
  ].join(' ');
}

/** Returns the names of the replica sets that own each bucket. */
export function ownersOf(owned: readonly OwnedBuckets[]): ReadonlyMap<number, readonly string[]> {
  const owners = new Map<number, readonly string[]>();
  for (const { name, ranges } of owned) {
    for (const { first, last } of ranges) {
      for (let id = first; id <= last; id++) owners.set(id, [...(owners.get(id) ?? []), name]);
    }
  }
  return owners;
}

function listed(buckets: readonly (number | string)[]): string {
  const named = buckets.slice(0, NAMED_MAX).join(', ');
  return buckets.length > NAMED_MAX ? `${named} and ${buckets.length - NAMED_MAX} more` : named;
}
