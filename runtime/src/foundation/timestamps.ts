/**
 * The parser for every timestamp that a user writes: in a row, an option, a request or a manifest.
 *
 * It reads ISO 8601, and the zones that databases and shells print: `Z`, `UTC`, `+01`, `+0100` and `+01:00`, with or
 * without a space before them.
 */

/** The syntax of a zone. It has no flags and no lookaround, so that a custom resource definition can use it. */
export const ZONE_PATTERN = '[Zz]|[Uu][Tt][Cc]|[+-]\\d\\d(?::?\\d\\d)?';

const TIMESTAMP = new RegExp(
  `^(\\d{4}|[+-]\\d{6})-(\\d\\d)-(\\d\\d)(?:[Tt ](\\d\\d):(\\d\\d)(?::(\\d\\d)(?:[.,](\\d+))?)?(?: ?(${ZONE_PATTERN}))?)?$`,
);
const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/;
const MONTH_DAYS = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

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
  const match = TIMESTAMP.exec(text);
  if (match === null) return undefined;
  const [, year = '', month = '', day = '', hour = '00', minute = '00', second = '00'] = match;
  const [fraction = '', zone] = [match[7], match[8]];
  const localMs = millisecondsOf([year, month, day, hour, minute, second]);
  const tzoffset = zone === undefined ? undefined : offsetOf(zone);
  if (localMs === undefined || Number.isNaN(tzoffset)) return undefined;
  return { localMs, fraction, tzoffset };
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

type DateParts = readonly [string, string, string, string, string, string];

/** Returns undefined for a date or time that does not exist. */
function millisecondsOf([year, month, day, hour, minute, second]: DateParts): number | undefined {
  const [y, m, d] = [Number(year), Number(month), Number(day)];
  const [hours, minutes, seconds] = [Number(hour), Number(minute), Number(second)];
  // Common dates use `Date.UTC`, which is much faster than `Date.parse`. Years below 100 cannot, because `Date.UTC`
  // reads them as 19xx.
  const isUsualDay = year.length === 4 && y >= 100 && d >= 1 && d <= (MONTH_DAYS[m - 1] ?? 0);
  if (isUsualDay && hours < 24 && minutes < 60 && seconds < 60)
    return Date.UTC(y, m - 1, d, hours, minutes, seconds);
  const local = `${year}-${month}-${day}T${hour}:${minute}:${second}`;
  const milliseconds = Date.parse(`${local}Z`);
  if (Number.isNaN(milliseconds)) return undefined;
  // `Date.parse` accepts February 30 as a day in March, so the result is checked.
  return new Date(milliseconds).toISOString().startsWith(local.slice(0, -6))
    ? milliseconds
    : undefined;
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
