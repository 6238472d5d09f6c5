/**
 * Converts between bigints and decimal digits without building strings. The digits are handled in groups that fit in a
 * number, so a common value needs no arithmetic on bigints.
 */

const WORD = 0x1_0000_0000;
const GROUP_DIGITS = 9;
const GROUP = 10n ** BigInt(GROUP_DIGITS);
/** A number holds the 14 digits of this many packed bytes exactly, and one digit more. */
const PACKED_GROUP_BYTES = 7;

const powersOfTen = Array.from({ length: 80 }, (_, power) => 10n ** BigInt(power));
/** These are the powers of ten that a double holds exactly. */
export const EXACT_POWERS: Float64Array = Float64Array.from(powersOfTen.slice(0, 23), Number);
/** Two different decimals whose digits are below this never round to the same double. */
export const SHORT_LIMIT = 1e15;
const word = new DataView(new ArrayBuffer(8));

/** The result of the last `spellDigits`, with the least significant digit first. */
export const spelled: Uint8Array = new Uint8Array(powersOfTen.length);

/** Returns 10 to the given power, or 1 if the power is negative. */
export function tenTo(power: number): bigint {
  return power > 0 ? (powersOfTen[power] ?? 10n ** BigInt(power)) : 1n;
}

/** Like `BigInt` for a safe integer. V8 compiles this inline, whereas `BigInt` calls into its runtime. */
export function bigintOf(integer: number): bigint {
  word.setInt32(0, integer, true);
  word.setInt32(4, Math.floor(integer / WORD), true);
  return word.getBigInt64(0, true);
}

/** Puts the digits of an integer into `spelled`, and returns their number. Zero has one digit. */
export function spellDigits(integer: bigint): number {
  let rest = integer < 0n ? -integer : integer;
  let count = 0;
  for (; rest >= GROUP; rest /= GROUP)
    count = spellGroup(Number(rest % GROUP), count, GROUP_DIGITS);
  return spellGroup(Number(rest), count, 1);
}

function spellGroup(group: number, start: number, leastDigits: number): number {
  let at = start;
  for (let rest = group | 0; rest > 0 || at < start + leastDigits; rest = (rest / 10) | 0)
    spelled[at++] = rest % 10;
  return at;
}

/** Writes packed decimal: two digits per byte, with the sign in the last nibble. Returns the end of what it wrote. */
export function writePacked(integer: bigint, bytes: Uint8Array, start: number): number {
  const count = spellDigits(integer);
  spelled[count] = 0;
  let at = start;
  for (let digit = count & ~1; digit > 0; digit -= 2)
    bytes[at++] = ((spelled[digit] as number) << 4) | (spelled[digit - 1] as number);
  bytes[at] = ((spelled[0] as number) << 4) | (integer < 0n ? 0xd : 0xc);
  return at + 1;
}

/** Returns whether the last nibble of a non-empty range is a sign, and all others are digits. */
export function isPacked(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) {
    const pair = bytes[at] as number;
    const endsWithSign = (pair & 0x0f) > 9;
    if (pair >> 4 > 9 || endsWithSign !== (at === end - 1)) return false;
  }
  return true;
}

/** Reads bytes that `isPacked` has accepted. */
export function readPacked(bytes: Uint8Array, start: number, end: number): bigint {
  const last = bytes[end - 1] as number;
  const sign = (last & 0x0f) === 0xb || (last & 0x0f) === 0xd ? -1 : 1;
  let from = Math.max(start, end - 1 - PACKED_GROUP_BYTES);
  let integer = bigintOf(sign * (10 * readPairs(bytes, from, end - 1) + (last >> 4)));
  while (from > start) {
    const to = from;
    from = Math.max(start, to - PACKED_GROUP_BYTES);
    integer += bigintOf(sign * readPairs(bytes, from, to)) * tenTo(2 * (end - to) - 1);
  }
  return integer;
}

/** Returns the digits of whole bytes, which are exact below 2^53. */
export function readPairs(bytes: Uint8Array, start: number, end: number): number {
  let digits = 0;
  for (let at = start; at < end; at++) {
    const pair = bytes[at] as number;
    digits = digits * 100 + (pair >> 4) * 10 + (pair & 0x0f);
  }
  return digits;
}
