/** Whether the tests run with `--soak`, which adds the repeated rounds and long waits that CI leaves out. */
export const isSoak = process.env['TONEARM_SOAK'] === 'true';

export const SOAK_ONLY = 'runs with --soak';

/** Pass these options to a test or suite to skip it outside a soak. */
export const onlyInSoak = { skip: !isSoak && SOAK_ONLY };

/** Returns all variants in a soak, and otherwise only the first. */
export function sampleOf<T>(variants: readonly T[]): readonly T[] {
  return isSoak ? variants : variants.slice(0, 1);
}
