/**
 * A timestamp with nanosecond precision and a UTC offset, as in Tarantool's MessagePack extension 4.
 *
 * Comparison uses only the instant. The offset and the zone are for display.
 */
import { assert } from '../../../foundation/assert.ts';
import { parseTimestamp, shownOffset } from '../../../foundation/timestamps.ts';
import { bigintOf } from './digits.ts';

/** The greatest distance from the Unix epoch, in seconds, that a JavaScript `Date` can represent. */
const MAX_SECONDS = 8.64e12;
const NANOSECONDS = 1_000_000_000;
const DAY_MINUTES = 24 * 60;
const INT16 = 0x7fff;
const WORD = 0x1_0000_0000;

export interface Zone {
  /** The offset from UTC in minutes, positive to the east. It must be less than 24 hours. */
  readonly tzoffset?: number;
  /** Tarantool's index of a named time zone, or 0 for none. */
  readonly tzindex?: number;
}

export class DateTime {
  /** Seconds since the Unix epoch, rounded down. */
  readonly seconds: number;
  readonly nanoseconds: number;
  readonly tzoffset: number;
  readonly tzindex: number;

  private constructor(seconds: number, nanoseconds: number, zone: Zone) {
    this.seconds = seconds;
    this.nanoseconds = nanoseconds;
    this.tzoffset = zone.tzoffset ?? 0;
    this.tzindex = zone.tzindex ?? 0;
    Object.freeze(this);
  }

  /** Creates a timestamp from seconds since the Unix epoch. Returns undefined if any argument is out of range. */
  static of(seconds: number, nanoseconds = 0, zone: Zone = {}): DateTime | undefined {
    return isOffset(zone.tzoffset ?? 0) ? withAnyOffset(seconds, nanoseconds, zone) : undefined;
  }

  /** Converts a `Date` to a timestamp in UTC. Throws if the date is invalid. */
  static fromDate(date: Date): DateTime {
    const milliseconds = date.getTime();
    const seconds = Math.floor(milliseconds / 1000);
    const value = DateTime.of(seconds, (milliseconds - seconds * 1000) * 1_000_000);
    assert(value !== undefined, 'the date is invalid');
    return value;
  }

  /**
   * Parses an ISO 8601 date, or a date and time with an optional zone such as `Z`, `UTC`, `+01` or `+01:00` (default:
   * UTC). Returns undefined if invalid.
   */
  static parse(text: string): DateTime | undefined {
    const read = parseTimestamp(text);
    if (read === undefined || read.fraction.length > 9) return undefined;
    const { localMs, fraction, tzoffset = 0 } = read;
    return DateTime.of(localMs / 1000 - tzoffset * 60, Number(fraction.padEnd(9, '0')), {
      tzoffset,
    });
  }

  /** Converts to a `Date`, truncating to milliseconds and clamping to the latest possible `Date`. */
  toDate(): Date {
    const milliseconds = this.seconds * 1000 + Math.floor(this.nanoseconds / 1_000_000);
    return new Date(Math.min(milliseconds, MAX_SECONDS * 1000));
  }

  toString(): string {
    const local = new Date((this.seconds + this.tzoffset * 60) * 1000);
    // At the limits of the range, the local time may not fit in a `Date`. UTC is shown then, and also for an
    // impossible offset, so that `parse` accepts the result.
    const isShown = isOffset(this.tzoffset) && !Number.isNaN(local.getTime());
    const text = secondsText(isShown ? local : new Date(this.seconds * 1000));
    const { nanoseconds } = this;
    const fraction =
      nanoseconds === 0 ? '' : `.${nanoseconds.toString().padStart(9, '0').replace(/0+$/, '')}`;
    return `${text}${fraction}${shownOffset(isShown ? this.tzoffset : 0)}`;
  }

  toJSON(): string {
    return this.toString();
  }

  /** Makes `<`, `>`, `<=` and `>=` exact between timestamps. They get the nanoseconds since the Unix epoch. */
  [Symbol.toPrimitive](hint: string): string | bigint {
    if (hint !== 'number') return this.toString();
    return bigintOf(this.seconds) * 1_000_000_000n + bigintOf(this.nanoseconds);
  }

  /** Returns a negative number, zero or a positive number as this instant is before, at or after `other`. */
  compare(other: DateTime): number {
    return this.seconds - other.seconds || this.nanoseconds - other.nanoseconds;
  }

  /** Whether both are the same instant, whatever their offsets. */
  equals(other: DateTime): boolean {
    return this.compare(other) === 0;
  }

  /** Returns a later instant with the same offset, or an earlier one for a negative duration. */
  addMilliseconds(duration: number): DateTime {
    const whole = Math.floor(duration / 1000);
    const nanoseconds = this.nanoseconds + Math.round((duration - whole * 1000) * 1_000_000);
    const seconds = this.seconds + whole + Math.floor(nanoseconds / NANOSECONDS);
    // A named zone is dropped, because its offset may be another one at the new instant.
    const value = withAnyOffset(seconds, nanoseconds % NANOSECONDS, { tzoffset: this.tzoffset });
    if (value !== undefined) return value;
    throw new RangeError(`${this.toString()} plus ${duration} ms is not a valid datetime.`);
  }

  /** Returns the time from `other` to this instant. It is negative if `other` is later. */
  millisecondsSince(other: DateTime): number {
    return (this.seconds - other.seconds) * 1000 + (this.nanoseconds - other.nanoseconds) / 1e6;
  }
}

type Constructor = new (seconds: number, nanoseconds: number, zone: Zone) => DateTime;

/**
 * Like `DateTime.of`, but accepts every offset that can be encoded. Releases up to 0.4.0 stored impossible ones. It calls
 * the private constructor from outside, because in a bundle `DateTime` may be the class of another package.
 */
function withAnyOffset(seconds: number, nanoseconds: number, zone: Zone): DateTime | undefined {
  const { tzoffset = 0, tzindex = 0 } = zone;
  const isValid =
    isWithin(seconds, -MAX_SECONDS, MAX_SECONDS) &&
    isWithin(nanoseconds, 0, NANOSECONDS - 1) &&
    isWithin(tzoffset, -INT16, INT16) &&
    isWithin(tzindex, 0, 0xffff);
  return isValid ? new (DateTime as unknown as Constructor)(seconds, nanoseconds, zone) : undefined;
}

/** Equivalent to `toISOString` without the milliseconds and the zone, but faster. */
function secondsText(date: Date): string {
  const year = date.getUTCFullYear();
  if (year < 1000 || year > 9999) return date.toISOString().slice(0, -5);
  const two = (part: number): string => (part < 10 ? `0${part}` : `${part}`);
  const time = `${two(date.getUTCHours())}:${two(date.getUTCMinutes())}:${two(date.getUTCSeconds())}`;
  return `${year}-${two(date.getUTCMonth() + 1)}-${two(date.getUTCDate())}T${time}`;
}

function isWithin(value: number, least: number, greatest: number): boolean {
  return Number.isInteger(value) && value >= least && value <= greatest;
}

function isOffset(minutes: number): boolean {
  return Math.abs(minutes) < DAY_MINUTES;
}

/** Returns the size of the content of extension 4. The last eight bytes are omitted if they are all zero. */
export function dateTimeSize({ nanoseconds, tzoffset, tzindex }: DateTime): number {
  return nanoseconds === 0 && tzoffset === 0 && tzindex === 0 ? 8 : 16;
}

/** Writes 16 bytes, of which the first `dateTimeSize` are the content of extension 4. */
export function writeDateTime(value: DateTime, bytes: Uint8Array, start: number): void {
  writeInt32(value.seconds, bytes, start);
  writeInt32(Math.floor(value.seconds / WORD), bytes, start + 4);
  writeInt32(value.nanoseconds, bytes, start + 8);
  writeInt32((value.tzindex << 16) | (value.tzoffset & 0xffff), bytes, start + 12);
}

export function dateTimeBytes(value: DateTime): Uint8Array {
  const bytes = new Uint8Array(16);
  writeDateTime(value, bytes, 0);
  return bytes.slice(0, dateTimeSize(value));
}

/**
 * Returns whether `dateTimeFromBytes` would accept the bytes. This runs for every request, so common values are checked
 * without decoding them.
 */
export function isValidDateTime(bytes: Uint8Array, start: number, end: number): boolean {
  const length = end - start;
  if (length !== 8 && length !== 16) return false;
  // This fast check accepts common values by their high bytes: the seconds are from 0 to 2^40, the nanoseconds are
  // below 0x3b000000, and the offset is not -32768.
  const isUsual =
    bytes[start + 5] === 0 &&
    bytes[start + 6] === 0 &&
    bytes[start + 7] === 0 &&
    (length === 8 || ((bytes[start + 11] as number) < 0x3b && bytes[start + 13] !== 0x80));
  return isUsual || dateTimeFromBytes(bytes, start, end) !== undefined;
}

/** Returns undefined if the bytes are not a valid timestamp. */
export function dateTimeFromBytes(
  bytes: Uint8Array,
  start: number,
  end: number,
): DateTime | undefined {
  const length = end - start;
  if (length !== 8 && length !== 16) return undefined;
  const seconds = readSeconds(bytes, start);
  const zone = length === 8 ? 0 : readInt32(bytes, start + 12);
  return withAnyOffset(seconds, length === 8 ? 0 : readInt32(bytes, start + 8), {
    tzoffset: (zone << 16) >> 16,
    tzindex: zone >>> 16,
  });
}

/** Reads the first field of the content of extension 4. */
export function readSeconds(bytes: Uint8Array, start: number): number {
  return readInt32(bytes, start + 4) * WORD + (readInt32(bytes, start) >>> 0);
}

/** The fields of extension 4 are little-endian. */
export function readInt32(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)
  );
}

function writeInt32(value: number, bytes: Uint8Array, at: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >> 8;
  bytes[at + 2] = value >> 16;
  bytes[at + 3] = value >> 24;
}
