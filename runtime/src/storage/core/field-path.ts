/**
 * Places of values within fields, as Tarantool writes them: `address.city`, `lines[2].count`, `prices["per kg"]`. Places in
 * a list count from 1.
 */

/** Keys of maps, and places in lists from 0. */
export type PathStep = string | number;

const STEP = /\.([\p{L}_][\p{L}\p{M}\p{N}_]*)|\[(?:([1-9]\d{0,8})|"([^"]*)"|'([^']*)')\]/uy;

/** The first step is a field; undefined where the text is no path. */
export function parseFieldPath(text: string): readonly PathStep[] | undefined {
  const path = /^[.[]/.test(text) ? text : `.${text}`;
  const steps: PathStep[] = [];
  STEP.lastIndex = 0;
  while (STEP.lastIndex < path.length) {
    const match = STEP.exec(path);
    if (match === null) return undefined;
    const [, name, place, inDouble, inSingle] = match;
    steps.push(place === undefined ? (name ?? inDouble ?? inSingle ?? '') : Number(place) - 1);
  }
  return steps;
}
