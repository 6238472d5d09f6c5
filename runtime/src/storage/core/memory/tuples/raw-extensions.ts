/** Reads valid decimals and datetimes in their MessagePack encoding, without creating objects or bigints. */

/**
 * The smallest integer with 16 digits. Decimals with fewer digits can be compared as doubles, because two different
 * ones never round to the same double.
 */
const SHORT_LIMIT = 1e15;
/** These are the powers of ten that a double holds exactly. */
const POWERS_OF_TEN = Float64Array.from({ length: 23 }, (_, power) => Number(`1e${power}`));

/**
 * Converts a *short* decimal, with at most 15 digits and a scale from 0 to 22, to the nearest double. Indexes treat
 * such a decimal as equal to that double. Returns NaN for any other decimal.
 */
export function shortDecimalAt(bytes: Uint8Array, at: number): number {
  const start = contentStart(bytes, at);
  const last = start + contentLength(bytes, at) - 1;
  const scale = bytes[start] as number;
  if (scale >= POWERS_OF_TEN.length) return Number.NaN;
  let digits = 0;
  for (let i = start + 1; i < last; i++) {
    const pair = bytes[i] as number;
    digits = digits * 100 + (pair >> 4) * 10 + (pair & 0x0f);
  }
  digits = digits * 10 + ((bytes[last] as number) >> 4);
  if (digits >= SHORT_LIMIT) return Number.NaN;
  const sign = (bytes[last] as number) & 0x0f;
  // The digits and the power of ten are both exact doubles, so their quotient is the double nearest to the decimal.
  const value = digits / (POWERS_OF_TEN[scale] as number);
  return sign === 0x0b || sign === 0x0d ? -value : value;
}

/** Returns the seconds since the epoch of a datetime. */
export function secondsAt(bytes: Uint8Array, at: number): number {
  const start = contentStart(bytes, at);
  return littleEndian(bytes, start + 4) * 0x1_0000_0000 + (littleEndian(bytes, start) >>> 0);
}

export function nanosecondsAt(bytes: Uint8Array, at: number): number {
  return contentLength(bytes, at) === 8 ? 0 : littleEndian(bytes, contentStart(bytes, at) + 8);
}

/**
 * Returns the offset of a MessagePack extension's payload. Only the ext 8 and fixext encodings are handled, because
 * indexed fields accept no others.
 */
function contentStart(bytes: Uint8Array, at: number): number {
  return bytes[at] === 0xc7 ? at + 3 : at + 2;
}

function contentLength(bytes: Uint8Array, at: number): number {
  const head = bytes[at] as number;
  return head === 0xc7 ? (bytes[at + 1] as number) : 1 << (head - 0xd4);
}

function littleEndian(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)
  );
}
