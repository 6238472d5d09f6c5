/**
 * The parser for every timestamp that a user writes: in a row, an option, a request or a manifest.
 *
 * It reads ISO 8601, and the zones that databases and shells print: `Z`, `UTC`, `+01`, `+0100` and `+01:00`, with or
 * without a space before them.
 */

/** The syntax of a zone. It has no flags and no lookaround, so that a custom resource definition can use it. */
export const ZONE_PATTERN = '[Zz]|[Uu][Tt][Cc]|[+-]\\d\\d(?::?\\d\\d)?';

const TIMESTAMP = new RegExp(
  `^(?:\\d{4}|[+-]\\d{6})-\\d\\d-\\d\\d(?:[Tt ]\\d\\d:\\d\\d(?::\\d\\d(?:[.,]\\d+)?)?(?: ?(?:${ZONE_PATTERN}))?)?$`,
);
const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/;
const MONTH_DAYS = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
/** The greatest distance from the Unix epoch that a `Date` can represent. */
const DATE_MS_MAX = 8.64e15;

export interface Timestamp {
  /** The date and the time in whole seconds, as milliseconds since the Unix epoch if the zone were UTC. */
  readonly localMs: number;
  /** The digits of the fraction of a second. */
  readonly fraction: string;
  /** The offset from UTC in minutes, positive to the east. It is undefined if the text has no zone. */
  readonly tzoffset: number | undefined;
}

/** Returns undefined if the text is not a timestamp, or names a date, time or offset that does not exist. */
export function parseTimestamp(text: string): Timestamp | undefined {
  if (!TIMESTAMP.test(text)) return undefined;
  // The syntax is valid, so each part up to the seconds has a fixed distance from the end of the year.
  const at = isDigitAt(text, 0) ? 4 : 7;
  const hasSeconds = text.length > at + 12 && text[at + 12] === ':';
  const days = daysOf(text, at);
  const seconds = text.length > at + 6 ? secondsOfDay(text, at + 7, hasSeconds) : 0;
  const localMs = (days * 86_400 + seconds) * 1000;
  const timeEnd = at + (hasSeconds ? 15 : 12);
  const zoneAt = afterFraction(text, timeEnd);
  const tzoffset = zoneAt < text.length ? offsetOf(text.slice(zoneAt).trimStart()) : undefined;
  if (!(Math.abs(localMs) <= DATE_MS_MAX) || Number.isNaN(tzoffset)) return undefined;
  return { localMs, fraction: text.slice(timeEnd + 1, zoneAt), tzoffset };
}

/**
 * Rewrites a time that has a zone in RFC 3339, which `Date.parse` and instances of every release read. Returns any other
 * text unchanged.
 */
export function toRfc3339(text: string): string {
  const read = parseTimestamp(text.trim());
  if (read?.tzoffset === undefined || RFC_3339.test(text)) return text;
  const fraction = read.fraction === '' ? '' : `.${read.fraction}`;
  return `${secondsOf(read)}${fraction}${shownOffset(read.tzoffset)}`;
}

/** Explains why a text is not a time with a zone, in words that follow its name. Returns undefined if it is one. */
export function zonedTimeProblem(text: string): string | undefined {
  const read = parseTimestamp(text.trim());
  if (read?.tzoffset !== undefined) return undefined;
  if (read !== undefined) {
    const local = `${secondsOf(read)}${read.fraction === '' ? '' : `.${read.fraction}`}`;
    return `has no time zone. Add Z for UTC, as in ${local}Z, or an offset, as in ${local}+01:00`;
  }
  return TIMESTAMP.test(text.trim())
    ? 'names a date, a time of day or an offset that does not exist'
    : 'must be an ISO 8601 date and time that ends in Z, UTC or an offset, such as 2026-01-31T14:05:00Z or 2026-01-31T15:05+01:00';
}

/**
 * Returns the milliseconds of anything that `Date.parse` reads, or NaN. Unlike that function, it takes no date or offset
 * that does not exist, and no small number for a month of 2001.
 */
export function lenientTimeMs(text: string): number {
  const trimmed = text.trim();
  const isImpossible =
    TIMESTAMP.test(trimmed) && parseTimestamp(trimmed) === undefined && !/[T ]24:00/.test(trimmed);
  return isImpossible || /^\d{1,3}$/.test(trimmed) ? Number.NaN : Date.parse(toRfc3339(text));
}

function secondsOf({ localMs }: Timestamp): string {
  return new Date(localMs).toISOString().slice(0, -5);
}

/** Returns the days from the Unix epoch to the date whose year ends at `at`, or NaN if the date does not exist. */
function daysOf(text: string, at: number): number {
  const year = at === 4 ? 100 * pairAt(text, 0) + pairAt(text, 2) : Number(text.slice(0, at));
  const month = pairAt(text, at + 1);
  const day = pairAt(text, at + 4);
  // Only a year that four digits cannot express has a sign.
  if (day < 1 || day > lastDayOf(year, month) || (at !== 4 && year >= 0 && year <= 9999))
    return Number.NaN;
  // Years are counted from March, which puts the leap day at their end. `Date.UTC` is slower, and reads 99 as 1999.
  const years = month > 2 ? year : year - 1;
  const leapDays = Math.floor(years / 4) - Math.floor(years / 100) + Math.floor(years / 400);
  const dayOfYear = Math.floor((153 * ((month + 9) % 12) + 2) / 5) + day - 1;
  return 365 * years + leapDays + dayOfYear - 719_468;
}

/** Returns 0 for a month that does not exist. */
function lastDayOf(year: number, month: number): number {
  const isLeap = year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0);
  return month === 2 && isLeap ? 29 : (MONTH_DAYS[month - 1] ?? 0);
}

/** Returns NaN for a time that does not exist. */
function secondsOfDay(text: string, at: number, hasSeconds: boolean): number {
  const hours = pairAt(text, at);
  const minutes = pairAt(text, at + 3);
  const seconds = hasSeconds ? pairAt(text, at + 6) : 0;
  if (hours > 23 || minutes > 59 || seconds > 59) return Number.NaN;
  return 3600 * hours + 60 * minutes + seconds;
}

function afterFraction(text: string, start: number): number {
  if (start >= text.length || (text[start] !== '.' && text[start] !== ',')) return start;
  let end = start + 1;
  while (end < text.length && isDigitAt(text, end)) end++;
  return end;
}

function isDigitAt(text: string, at: number): boolean {
  const code = text.charCodeAt(at);
  return code >= 48 && code <= 57;
}

function pairAt(text: string, at: number): number {
  return 10 * (text.charCodeAt(at) - 48) + text.charCodeAt(at + 1) - 48;
}

/** Returns NaN for an offset that does not exist. */
function offsetOf(zone: string): number {
  if (!zone.startsWith('+') && !zone.startsWith('-')) return 0;
  const [hours, minutes] = [Number(zone.slice(1, 3)), Number(zone.slice(3).replace(':', ''))];
  if (hours > 23 || minutes > 59) return Number.NaN;
  const size = hours * 60 + minutes;
  return zone.startsWith('-') ? -size : size;
}

export function shownOffset(minutes: number): string {
  if (minutes === 0) return 'Z';
  const size = Math.abs(minutes);
  const hours = Math.trunc(size / 60)
    .toString()
    .padStart(2, '0');
  return `${minutes < 0 ? '-' : '+'}${hours}:${(size % 60).toString().padStart(2, '0')}`;
}
