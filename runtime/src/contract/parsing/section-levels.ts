/**
 * The maximum nesting depth of a config section. The code that processes sections recurses once per level, so a deeper
 * section could overflow the stack. The limit applies only to new input, so that a config that is already stored stays
 * readable.
 */
export const SECTION_LEVELS_MAX = 64;

/** Returns whether a value is nested deeper than `max`. This is also true for a circular value. */
export function hasMoreLevels(value: unknown, max: number): boolean {
  if (value === null || typeof value !== 'object') return false;
  return max === 0 || Object.values(value).some((member) => hasMoreLevels(member, max - 1));
}

export function tooManyLevels(what: string): string {
  return `${what} has more than ${SECTION_LEVELS_MAX} levels of maps and lists, or contains itself`;
}
