/**
 * Exact decimal numbers of up to 38 digits.
 *
 * A value is an integer and a scale, as in Tarantool's MessagePack extension 1. Trailing zeros in the fraction are
 * preserved and displayed, but do not affect comparison.
 */
import { assert } from '../../../foundation/assert.ts';
import {
  bigintOf,
  EXACT_POWERS,
  isPacked,
  readPacked,
  SHORT_LIMIT,
  spellDigits,
  tenTo,
  writePacked,
} from './digits.ts';
import { sortableText } from './sortable-text.ts';

const DIGITS = 38;
const LIMIT = tenTo(DIGITS);
const NEGATIVE_LIMIT = -LIMIT;
const TEXT = /^([+-]?)(\d*)(?:\.(\d*))?(?:e([+-]?\d{1,4}))?$/i;

/** The longest result of `writeDecimal`. */
export const DECIMAL_BYTES_MAX = 22;

/** An operand of decimal arithmetic. A number counts as the digits that JavaScript prints for it. */
type Operand = Decimal | number | bigint;

/**
 * `half-up` rounds a tie away from zero, and `half-even` to the even neighbour. `down` rounds towards zero, `up` away
 * from it, `floor` towards minus infinity and `ceiling` towards plus infinity.
 */
export type Rounding = 'half-up' | 'half-even' | 'down' | 'up' | 'floor' | 'ceiling';

export class Decimal {
  /** All digits as one integer, without the decimal point. */
  readonly unscaled: bigint;
  /** The number of digits after the decimal point. A negative scale appends that many zeros to the integer. */
  readonly scale: number;

  private constructor(unscaled: bigint, scale: number) {
    this.unscaled = unscaled;
    this.scale = scale;
    Object.freeze(this);
  }

  /** Creates the decimal `unscaled / 10^scale`. Returns undefined if it has more than 38 digits in total. */
  static of(unscaled: bigint, scale = 0): Decimal | undefined {
    if (!Number.isInteger(scale) || scale > DIGITS || scale < -DIGITS) return undefined;
    const whole = scale < 0 ? unscaled * tenTo(-scale) : unscaled;
    return whole < LIMIT && whole > NEGATIVE_LIMIT ? new Decimal(unscaled, scale) : undefined;
  }

  /** Parses a string such as `-1.50` or `2e3`. Returns undefined if it is not a number, or has too many digits. */
  static parse(text: string): Decimal | undefined {
    const match = TEXT.exec(text);
    if (match === null) return undefined;
    const [, sign = '', whole = '', fraction = '', exponent = '0'] = match;
    if (whole === '' && fraction === '') return undefined;
    const digits = BigInt(whole + fraction);
    return Decimal.of(sign === '-' ? -digits : digits, fraction.length - Number(exponent));
  }

  /** Converts a number as Tarantool does, by rounding to 15 significant digits. Safe integers are exact. */
  static fromNumber(value: number): Decimal | undefined {
    if (!Number.isFinite(value)) return undefined;
    const short = shortDigitsOf(value);
    if (short !== undefined) return Decimal.of(short.unscaled, short.scale);
    return Decimal.parse(String(Number(value.toPrecision(15))));
  }

  toString(): string {
    const { unscaled, scale } = this;
    if (scale <= 0) return atScale(this, 0).toString();
    const sign = unscaled < 0n ? '-' : '';
    const digits = (unscaled < 0n ? -unscaled : unscaled).toString().padStart(scale + 1, '0');
    return `${sign}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
  }

  toJSON(): string {
    return this.toString();
  }

  /**
   * Makes `<`, `>`, `<=` and `>=` exact between decimals. JavaScript asks for the same primitive for those operators as
   * for `Number(value)`. A number would lose digits and a bigint the fraction, so only a string can serve both.
   */
  [Symbol.toPrimitive](hint: string): string {
    return hint === 'number' ? sortableText(this.unscaled, this.scale) : this.toString();
  }

  /** Returns the nearest JavaScript number, which may lose precision. */
  toNumber(): number {
    const digits = Number(this.unscaled);
    const unit = EXACT_POWERS[this.scale];
    // The quotient of two exact doubles is rounded only once.
    const isExact = unit !== undefined && Number.isSafeInteger(digits);
    return isExact ? digits / unit : Number(this.toString());
  }

  /** Compares exactly with any kind of number. `other` must not be NaN. */
  compare(other: Decimal | number | bigint): number {
    if (typeof other === 'bigint') return compareDigits(this, other, 0);
    if (typeof other !== 'number') return compareDigits(this, other.unscaled, other.scale);
    if (!Number.isFinite(other)) return other > 0 ? -1 : 1;
    if (Number.isInteger(other)) return compareDigits(this, BigInt(other), 0);
    // `other` is exactly `numerator / 2^power`, and this decimal is `unscaled / 10^scale`. Cross-multiplying compares
    // the two fractions without rounding.
    const { numerator, power } = fractionOf(other);
    return sign(
      this.unscaled * 2n ** BigInt(power) * tenTo(-this.scale) - numerator * tenTo(this.scale),
    );
  }

  /** Whether the values are equal, as 1.5 and 1.50 are. */
  equals(other: Operand): boolean {
    const isComparable = typeof other !== 'number' || Number.isFinite(other);
    if (!isComparable) return false;
    const { unscaled, scale } = digitsOf(other);
    return compareDigits(this, unscaled, scale) === 0;
  }

  /** Returns the exact sum. Throws a `RangeError` if it has more than 38 digits. */
  add(other: Operand): Decimal {
    const added = digitsOf(other);
    const scale = Math.max(this.scale, added.scale);
    return exactly(atScale(this, scale) + atScale(added, scale), scale);
  }

  /** Returns the exact difference. Throws a `RangeError` if it has more than 38 digits. */
  subtract(other: Operand): Decimal {
    return this.add(other instanceof Decimal ? other.negated() : -other);
  }

  /** Returns the exact product. Throws a `RangeError` if it has more than 38 digits. */
  multiply(other: Operand): Decimal {
    const { unscaled, scale } = digitsOf(other);
    return exactly(this.unscaled * unscaled, this.scale + scale);
  }

  /** Returns the quotient with `places` digits after the point. Throws a `RangeError` if `other` is zero. */
  divide(other: Operand, places: number, rounding: Rounding = 'half-up'): Decimal {
    if (!Number.isInteger(places) || Math.abs(places) > DIGITS)
      throw new RangeError(
        `places must be an integer from -${DIGITS} to ${DIGITS}, not ${places}.`,
      );
    const { unscaled, scale } = digitsOf(other);
    const shift = places + scale - this.scale;
    const whole = quotient(this.unscaled * tenTo(shift), unscaled * tenTo(-shift), rounding);
    return exactly(whole, places);
  }

  /** Rounds or pads the value to `places` digits after the point. */
  round(places = 0, rounding: Rounding = 'half-up'): Decimal {
    return this.divide(1n, places, rounding);
  }

  /** Returns the value without trailing zeros in its fraction. Equal values then have the same digits and scale. */
  trimmed(): Decimal {
    let scale = Math.max(this.scale, 0);
    let unscaled = atScale(this, scale);
    for (; scale > 0 && unscaled % 10n === 0n; scale--) unscaled /= 10n;
    return new Decimal(unscaled, scale);
  }

  /** Returns the greatest integer that is not above this value. */
  floor(): bigint {
    const unit = tenTo(this.scale);
    const fraction = ((this.unscaled % unit) + unit) % unit;
    return ((this.unscaled - fraction) / unit) * tenTo(-this.scale);
  }

  negated(): Decimal {
    return new Decimal(-this.unscaled, this.scale);
  }

  /** Adds, rounding the fraction to fit in 38 digits. Returns undefined if the integer part does not fit. */
  plus(other: Decimal): Decimal | undefined {
    const scale = Math.max(this.scale, other.scale);
    return rounded(atScale(this, scale) + atScale(other, scale), scale);
  }
}

type Digits = Pick<Decimal, 'unscaled' | 'scale'>;

/** A private method would keep TypeScript from taking the `Decimal` of one package for that of the other. */
function compareDigits(value: Digits, unscaled: bigint, scale: number): number {
  const common = Math.max(value.scale, scale);
  const left = atScale(value, common);
  const right = atScale({ unscaled, scale }, common);
  return left < right ? -1 : Number(left > right);
}

function digitsOf(value: Operand): Digits {
  if (value instanceof Decimal) return value;
  if (typeof value === 'bigint') return { unscaled: value, scale: 0 };
  if (!Number.isFinite(value))
    throw new RangeError(`${String(value)} is not a Decimal, a bigint or a finite number.`);
  const short = shortDigitsOf(value);
  if (short !== undefined) return short;
  const [digits = '', power = '0'] = value.toExponential().split('e');
  const [whole = '', fraction = ''] = digits.split('.');
  const scale = fraction.length - Number(power);
  return { unscaled: BigInt(whole + fraction) * tenTo(-scale), scale: Math.max(scale, 0) };
}

/** Returns the digits that JavaScript prints for a safe integer, or for a number of up to 15 digits and 22 places. */
function shortDigitsOf(value: number): Digits | undefined {
  if (Number.isSafeInteger(value)) return { unscaled: bigintOf(value), scale: 0 };
  for (let scale = 1; scale < EXACT_POWERS.length; scale++) {
    const unit = EXACT_POWERS[scale] as number;
    const digits = Math.round(value * unit);
    if (Math.abs(digits) >= SHORT_LIMIT) break;
    if (digits / unit === value) return { unscaled: bigintOf(digits), scale };
  }
  return undefined;
}

/** Creates a decimal, and drops only as many trailing zeros of its fraction as it takes to fit. */
function exactly(unscaled: bigint, scale: number): Decimal {
  const value = Decimal.of(unscaled, scale);
  if (value !== undefined) return value;
  if (scale > 0 && unscaled % 10n === 0n) return exactly(unscaled / 10n, scale - 1);
  throw new RangeError(`The result has more than ${DIGITS} digits. Round the operands first.`);
}

function quotient(dividend: bigint, divisor: bigint, rounding: Rounding): bigint {
  const whole = dividend / divisor;
  const rest = dividend % divisor;
  const direction = sign(rest) * sign(divisor);
  // Squaring compares twice the remainder with the divisor regardless of their signs.
  const half = sign(4n * rest * rest - divisor * divisor);
  const isAway: Readonly<Record<Rounding, boolean>> = {
    'half-up': half >= 0,
    'half-even': half > 0 || (half === 0 && whole % 2n !== 0n),
    down: false,
    up: true,
    floor: direction < 0,
    ceiling: direction > 0,
  };
  if (!Object.hasOwn(isAway, rounding))
    throw new RangeError(`rounding must be one of ${Object.keys(isAway).join(', ')}.`);
  return isAway[rounding] ? whole + BigInt(direction) : whole;
}

function atScale(value: Digits, scale: number): bigint {
  return scale > value.scale ? value.unscaled * tenTo(scale - value.scale) : value.unscaled;
}

function sign(value: bigint): number {
  if (value === 0n) return 0;
  return value < 0n ? -1 : 1;
}

function rounded(unscaled: bigint, scale: number): Decimal | undefined {
  const surplus = Math.min(spellDigits(unscaled) - DIGITS, scale);
  if (surplus <= 0) return Decimal.of(unscaled, scale);
  const unit = tenTo(surplus);
  const half = unscaled < 0n ? -unit / 2n : unit / 2n;
  // Rounding can add a digit, as when 9.99… becomes 10.0…, so the result is checked again.
  return rounded((unscaled + half) / unit, scale - surplus);
}

/** Expresses a non-integer as `numerator / 2^power`. */
function fractionOf(value: number): { readonly numerator: bigint; readonly power: number } {
  let numerator = value;
  let power = 0;
  while (!Number.isInteger(numerator)) {
    numerator *= 2;
    power++;
  }
  return { numerator: BigInt(numerator), power };
}

/** Writes the content of extension 1, which is the scale and then the packed digits. Returns the end of what it wrote. */
export function writeDecimal(
  { unscaled, scale }: Decimal,
  bytes: Uint8Array,
  start: number,
): number {
  let at = start;
  if (scale < -32) bytes[at++] = 0xd0;
  bytes[at] = scale;
  return writePacked(unscaled, bytes, at + 1);
}

export function decimalBytes(value: Decimal): Uint8Array {
  const bytes = new Uint8Array(DECIMAL_BYTES_MAX);
  return bytes.slice(0, writeDecimal(value, bytes, 0));
}

/** Returns undefined if the bytes are not a valid decimal. */
export function decimalFromBytes(
  bytes: Uint8Array,
  start: number,
  end: number,
): Decimal | undefined {
  const scale = scaleAt(bytes, start, end);
  const digitsAt = start + scaleLength(bytes[start] ?? 0);
  if (scale === undefined || end - digitsAt > DIGITS || !isPacked(bytes, digitsAt, end))
    return undefined;
  return Decimal.of(readPacked(bytes, digitsAt, end), scale);
}

/**
 * Returns whether `decimalFromBytes` would accept the bytes. This runs for every request, so common values are checked
 * without decoding them.
 */
export function isValidDecimal(bytes: Uint8Array, start: number, end: number): boolean {
  const digitBytes = end - start - 1;
  const isUsual = digitBytes >= 1 && 2 * digitBytes <= DIGITS && (bytes[start] as number) <= DIGITS;
  return isUsual
    ? isPacked(bytes, start + 1, end)
    : decimalFromBytes(bytes, start, end) !== undefined;
}

function scaleLength(first: number): number {
  if (first < 0x80 || first >= 0xe0) return 1;
  if (first === 0xcc || first === 0xd0) return 2;
  if (first === 0xcd || first === 0xd1) return 3;
  return first === 0xce || first === 0xd2 ? 5 : 0;
}

/** Reads the scale, which is a MessagePack integer of up to 32 bits. */
function scaleAt(bytes: Uint8Array, start: number, end: number): number | undefined {
  const first = bytes[start] ?? 0;
  const length = scaleLength(first);
  if (length === 0 || start + length >= end) return undefined;
  if (length === 1) return first < 0x80 ? first : first - 0x100;
  let value = 0;
  for (let index = 1; index < length; index++) value = value * 0x100 + (bytes[start + index] ?? 0);
  const isNegative = first >= 0xd0 && (bytes[start + 1] ?? 0) >= 0x80;
  return isNegative ? value - 2 ** (8 * (length - 1)) : value;
}

/** Parses a decimal constant, and throws if it is invalid. */
export function decimal(text: string): Decimal {
  const value = Decimal.parse(text);
  assert(value !== undefined, `"${text}" is not a decimal number of at most ${DIGITS} digits`);
  return value;
}
