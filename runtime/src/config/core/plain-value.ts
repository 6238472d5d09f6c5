/**
 * Values that YAML gives back for certain: names, addresses and numbers, as in a topology. They are not read back to see
 * whether it does: requests would wait for that at every change of the config.
 */
import type { Json } from '../../contract/json.ts';

const WORD = /^(?:[A-Za-z0-9/][\w.:/@-]{0,254})?$/;
const LEVELS_MAX = 16;

/** False says nothing: most other values come back as well. */
export function isPlainValue(value: Json, levels = LEVELS_MAX): boolean {
  if (typeof value === 'string') return WORD.test(value);
  if (typeof value === 'number') return Number.isFinite(value);
  if (typeof value !== 'object' || value === null) return true;
  return (
    levels > 0 &&
    Object.entries(value).every(([key, inner]) => WORD.test(key) && isPlainValue(inner, levels - 1))
  );
}
