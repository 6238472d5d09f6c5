/** Reads valid decimals and datetimes in their MessagePack encoding, without creating objects or bigints. */
import { readInt32, readSeconds } from '../../../../net/core/values/datetime.ts';
import { EXACT_POWERS, readPairs, SHORT_LIMIT } from '../../../../net/core/values/digits.ts';

/**
 * Converts a *short* decimal, with at most 15 digits and a scale from 0 to 22, to the nearest double. Indexes treat
 * such a decimal as equal to that double. Returns NaN for any other decimal.
 */
export function shortDecimalAt(bytes: Uint8Array, at: number): number {
  const start = contentStart(bytes, at);
  const last = start + contentLength(bytes, at) - 1;
  const scale = bytes[start] as number;
  if (scale >= EXACT_POWERS.length) return Number.NaN;
  const digits = readPairs(bytes, start + 1, last) * 10 + ((bytes[last] as number) >> 4);
  if (digits >= SHORT_LIMIT) return Number.NaN;
  const sign = (bytes[last] as number) & 0x0f;
  // The digits and the power of ten are both exact doubles, so their quotient is the double nearest to the decimal.
  const value = digits / (EXACT_POWERS[scale] as number);
  return sign === 0x0b || sign === 0x0d ? -value : value;
}

/** Returns the seconds since the epoch of a datetime. */
export function secondsAt(bytes: Uint8Array, at: number): number {
  return readSeconds(bytes, contentStart(bytes, at));
}

export function nanosecondsAt(bytes: Uint8Array, at: number): number {
  return contentLength(bytes, at) === 8 ? 0 : readInt32(bytes, contentStart(bytes, at) + 8);
}

/**
 * Returns the offset of a MessagePack extension's payload. Only the ext 8 and fixext encodings are handled, because
 * indexed fields accept no others.
 */
export function contentStart(bytes: Uint8Array, at: number): number {
  return bytes[at] === 0xc7 ? at + 3 : at + 2;
}

export function contentLength(bytes: Uint8Array, at: number): number {
  const head = bytes[at] as number;
  return head === 0xc7 ? (bytes[at + 1] as number) : 1 << (head - 0xd4);
}
