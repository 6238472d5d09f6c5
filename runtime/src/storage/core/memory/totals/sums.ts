/**
 * Adds and subtracts encoded integers and decimals exactly. It uses a double while that is exact, and a bigint beyond.
 *
 * A sum of integers is written as an integer, or beyond 64 bits as a decimal. A sum of decimals has the greatest scale
 * that any of its summands has had.
 */
import { decode } from '../../../../net/core/msgpack/decode.ts';
import type { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { extensionType, isShortExtension } from '../../../../net/core/msgpack/extension.ts';
import { Decimal } from '../../../../net/core/values/decimal.ts';
import { EXACT_POWERS, readPairs, tenTo } from '../../../../net/core/values/digits.ts';
import { contentLength, contentStart } from '../tuples/raw-extensions.ts';
import { integerAt, isNil } from '../tuples/raw-values.ts';

/** The number `unscaled / 10^scale`, of any size. */
export interface Digits {
  readonly unscaled: bigint;
  readonly scale: number;
}

/** The head of a fixext for each size of its content. Other sizes are written as ext 8. */
const FIXED_HEADS: Readonly<Record<number, number>> = { 2: 0xd5, 4: 0xd6, 8: 0xd7 };

export function fitsInteger(value: bigint): boolean {
  return value >= -(2n ** 63n) && value < 2n ** 64n;
}

export class Sum {
  /** The digits while they are a safe integer, and while `#wide` is undefined. */
  #short = 0;
  #scale = 0;
  #wide: bigint | undefined;

  /** Starts from the value that `write` has returned, or else from the one that it has written at `at`. */
  reset(exact: Digits | undefined, bytes: Uint8Array, at: number): void {
    this.#short = 0;
    this.#scale = exact?.scale ?? 0;
    this.#wide = exact?.unscaled;
    if (exact === undefined) this.add(bytes, at, 1);
  }

  /** Adds an integer or a decimal, or subtracts it if `sign` is -1. Nil counts as nothing. */
  add(bytes: Uint8Array, at: number, sign: number): void {
    if (isNil(bytes, at)) return;
    if (this.#wide === undefined && this.#addShort(bytes, at, sign)) return;
    const value = decode(bytes, at) as number | bigint | Decimal;
    const added = value instanceof Decimal ? value : { unscaled: BigInt(value), scale: 0 };
    const scale = Math.max(this.#scale, added.scale);
    this.#wide =
      (this.#wide ?? BigInt(this.#short)) * tenTo(scale - this.#scale) +
      BigInt(sign) * added.unscaled * tenTo(scale - added.scale);
    this.#scale = scale;
  }

  /** Writes the sum. If it has more digits than a decimal holds, this writes the nearest value and returns the exact one. */
  write(writer: MsgpackWriter, isDecimal: boolean): Digits | undefined {
    const unscaled = this.#wide;
    if (unscaled === undefined) {
      if (isDecimal) writeShortDecimal(this.#short, this.#scale, writer);
      else writer.integer(this.#short);
      return undefined;
    }
    if (!isDecimal && fitsInteger(unscaled)) {
      writer.value(unscaled);
      return undefined;
    }
    const exact = { unscaled, scale: this.#scale };
    const shown = nearest(exact);
    writer.value(shown);
    const isExact =
      shown instanceof Decimal && shown.unscaled * tenTo(exact.scale - shown.scale) === unscaled;
    return isExact ? undefined : exact;
  }

  /** Returns false, and changes nothing, unless every step is exact in doubles. */
  #addShort(bytes: Uint8Array, at: number, sign: number): boolean {
    let digits: number;
    let scale = 0;
    if (isShortExtension(bytes[at] as number)) {
      const start = contentStart(bytes, at);
      const last = start + contentLength(bytes, at) - 1;
      const tail = bytes[last] as number;
      scale = bytes[start] as number;
      if (scale >= EXACT_POWERS.length) return false;
      digits = readPairs(bytes, start + 1, last) * 10 + (tail >> 4);
      if ((tail & 0x0f) === 0x0b || (tail & 0x0f) === 0x0d) digits = -digits;
    } else digits = integerAt(bytes, at);
    let own = this.#short;
    if (scale > this.#scale) own *= EXACT_POWERS[scale - this.#scale] as number;
    else digits *= EXACT_POWERS[this.#scale - scale] as number;
    if (Math.abs(own) + Math.abs(digits) > Number.MAX_SAFE_INTEGER) return false;
    this.#short = own + sign * digits;
    this.#scale = Math.max(scale, this.#scale);
    return true;
  }
}

/** Rounds the fraction until the value is a decimal. If its integer part alone is too long, returns a double. */
function nearest({ unscaled, scale }: Digits): Decimal | number {
  for (let dropped = 0; dropped <= scale; dropped++) {
    const unit = tenTo(dropped);
    const half = unscaled < 0n ? -unit / 2n : unit / 2n;
    const value = Decimal.of((unscaled + half) / unit, scale - dropped);
    if (value !== undefined) return value;
  }
  return Number(`${unscaled}e-${scale}`);
}

/** Writes the same bytes as `MsgpackWriter.decimal`, without creating a bigint. */
function writeShortDecimal(digits: number, scale: number, writer: MsgpackWriter): void {
  let rest = Math.abs(digits);
  let count = 1;
  while (rest >= (EXACT_POWERS[count] as number)) count++;
  const size = 2 + (count >> 1);
  writer.reserve(size + 3);
  const { bytes } = writer;
  let at = writer.length;
  const head = FIXED_HEADS[size];
  bytes[at++] = head ?? 0xc7;
  if (head === undefined) bytes[at++] = size;
  bytes[at++] = extensionType.decimal;
  bytes[at] = scale;
  writer.length = at + size;
  let low = digits < 0 ? 0x0d : 0x0c;
  for (let to = at + size - 1; to > at; to--) {
    const next = Math.floor(rest / 100);
    const pair = (rest - next * 100) | 0;
    bytes[to] = ((pair % 10) << 4) | low;
    low = (pair / 10) | 0;
    rest = next;
  }
}
