/** With `--soak`, a tier also runs the repeated rounds and long waits that CI leaves out. */
export const isSoak = process.env['TONEARM_SOAK'] === 'true';

/** Options of a test or suite. */
export const onlyInSoak = { skip: !isSoak && 'runs with --soak' };

/** All variants in a soak, otherwise the first. */
export function sampleOf<T>(variants: readonly T[]): readonly T[] {
  return isSoak ? variants : variants.slice(0, 1);
}
