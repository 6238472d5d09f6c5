/** Numbers, sizes and times as people read them. */
const integers = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const compacts = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

export const NONE = '–';

export function count(value: number | null | undefined): string {
  return typeof value === 'number' ? integers.format(value) : NONE;
}

export function compact(value: number): string {
  return compacts.format(value);
}

export function plural(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
}

export function bytes(value: number | null | undefined): string {
  if (typeof value !== 'number') return NONE;
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  const power = Math.min(5, Math.floor(Math.log2(Math.max(1, value)) / 10));
  const scaled = value / 1024 ** power;
  return `${Number(scaled.toFixed(scaled < 100 ? 1 : 0))} ${units[power] ?? ''}`;
}

export function duration(seconds: number | null | undefined): string {
  if (typeof seconds !== 'number') return NONE;
  const size = Math.abs(seconds);
  if (size < 1) return `${Number((seconds * 1000).toFixed(size < 0.01 ? 2 : 0))} ms`;
  if (size < 120) return `${Number(seconds.toFixed(size < 10 ? 1 : 0))} s`;
  if (size < 7200) return `${Math.round(seconds / 60)} min`;
  return size < 172_800
    ? `${Math.round(seconds / 3600)} h`
    : `${Math.round(seconds / 86_400)} days`;
}

/**
 * Returns a time in UTC, rounded down to seconds. That is the zone of logs and backup IDs, and ISO 8601 can be pasted
 * into a command or a manifest without quotes.
 */
export function dateTime(time: string | number | null): string {
  const date = new Date(time ?? Number.NaN);
  return Number.isNaN(date.getTime()) ? NONE : date.toISOString().replace(/\.\d+/, '');
}

/** Returns the label of a time on a chart's axis, such as `14:05Z` or `14:05:30Z`. */
export function timeOfDay(ms: number): string {
  return dateTime(ms).replace(/^.*T/, '').replace(':00Z', 'Z');
}

export function sum(values: readonly (number | null | undefined)[]): number {
  return values.reduce<number>((total, value) => total + (value ?? 0), 0);
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
