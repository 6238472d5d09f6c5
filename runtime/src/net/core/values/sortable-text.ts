/**
 * Builds the primitive of a decimal for the operators `<` and `>`: a sort key that is written in whitespace, followed by
 * the value. Two such strings compare by their keys, and a conversion to a number skips the whitespace.
 *
 * The key has the sign, two digits for the position of the point, the significant digits, and an end mark. For a negative
 * value, all but the sign sort in reverse.
 */
import { spellDigits, spelled } from './digits.ts';

/** The first of ten consecutive Unicode spaces, U+2000 to U+2009, which stand for the digits of the key. */
const FIRST_SPACE = 0x2000;
/** These whitespace characters sort before and after those ten. */
const LOW = 0x20;
const HIGH = 0x3000;
/** Adding this gives every position of the point two digits. */
const POINT_BIAS = 50;
const ZERO = String.fromCharCode(FIRST_SPACE, 0x30);

/** Equal values get equal strings, whatever their scales. */
export function sortableText(unscaled: bigint, scale: number): string {
  if (unscaled === 0n) return ZERO;
  const isNegative = unscaled < 0n;
  const count = spellDigits(unscaled);
  let zeros = 0;
  while (spelled[zeros] === 0) zeros++;
  const first = isNegative ? FIRST_SPACE + 9 : FIRST_SPACE;
  const step = isNegative ? -1 : 1;
  const point = count - scale + POINT_BIAS;
  const units = [
    isNegative ? LOW : HIGH,
    first + step * Math.trunc(point / 10),
    first + step * (point % 10),
  ];
  for (let at = count - 1; at >= zeros; at--) units.push(first + step * (spelled[at] as number));
  if (isNegative) units.push(HIGH, 0x2d);
  else units.push(LOW);
  for (let at = Math.max(count - 1, scale); at >= Math.min(zeros, scale); at--) {
    if (at === scale - 1) units.push(0x2e);
    units.push(at >= 0 && at < count ? 0x30 + (spelled[at] as number) : 0x30);
  }
  return String.fromCharCode(...units);
}
