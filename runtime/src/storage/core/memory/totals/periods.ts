/**
 * Finds the start of the hour, day, month or year that contains an instant. All times are milliseconds.
 *
 * A day, month or year starts at the first instant of its local date. An hour also ends where the zone's offset
 * changes, so an hour that the clocks repeat is two periods. Instants outside the range of dates fall into the first or
 * the last period.
 */
import { type Period } from '../../spaces/space-definition.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** This is two years inside the range of dates, so that both ends of every period are dates. */
const FARTHEST_MS = 8.64e15 - 731 * DAY_MS;
/** A cache is emptied when it has this many entries. */
const CACHED_MAX = 4096;

/** A time during which a zone has one offset from UTC. `to` is exclusive. */
interface Span {
  readonly from: number;
  readonly to: number;
  readonly offset: number;
}

const ALWAYS_UTC: Span = { from: -Infinity, to: Infinity, offset: 0 };

export class Periods {
  readonly #per: Period;
  readonly #zone: string | undefined;
  /** Every instant from `#from` to before `#to` is in the period that begins at `#start`. */
  #from = Infinity;
  #to = -Infinity;
  #start = Number.NaN;
  /** The known spans, in order. Asking the time zone database takes many times as long as a write. */
  readonly #spans: Span[] = [];
  /** The first instant of each known local date. */
  readonly #firstInstants = new Map<number, number>();

  constructor(per: Period, zone?: string) {
    this.#per = per;
    this.#zone = zone;
    // An unknown zone must throw here, and not in the middle of a write.
    this.startOf(0);
  }

  startOf(time: number): number {
    if (time >= this.#from && time < this.#to) return this.#start;
    const instant = Math.floor(Math.min(FARTHEST_MS, Math.max(-FARTHEST_MS, time)));
    const zone = this.#zone;
    const { from, to, offset } = zone === undefined ? ALWAYS_UTC : this.#spanOf(instant, zone);
    const [first, next] = localPeriod(this.#per, instant + offset);
    this.#from = Math.max(from, first - offset);
    this.#to = Math.min(to, next - offset);
    const isPlain = zone === undefined || this.#per === 'hour';
    this.#start = isPlain ? this.#from : this.#firstInstantOf(first, zone);
    return this.#start;
  }

  #spanOf(instant: number, zone: string): Span {
    const spans = this.#spans;
    if (spans.length >= CACHED_MAX) spans.length = 0;
    let low = 0;
    for (let high = spans.length; low < high;) {
      const middle = (low + high) >>> 1;
      if ((spans[middle] as Span).to <= instant) low = middle + 1;
      else high = middle;
    }
    const known = spans[low];
    if (known !== undefined && known.from <= instant) return known;
    const span = lookUpSpan(instant, zone);
    spans.splice(low, 0, span);
    return span;
  }

  #firstInstantOf(localDate: number, zone: string): number {
    const known = this.#firstInstants;
    if (known.size >= CACHED_MAX) known.clear();
    let instant = known.get(localDate);
    if (instant === undefined) {
      instant = zoned(localDate, 'UTC').toPlainDate().toZonedDateTime(zone).epochMilliseconds;
      known.set(localDate, instant);
    }
    return instant;
  }
}

function lookUpSpan(instant: number, zone: string): Span {
  const here = zoned(instant, zone);
  // The previous transition is strictly earlier, so the search starts just after the instant.
  const previous = zoned(instant + 1, zone).getTimeZoneTransition('previous');
  return {
    from: previous?.epochMilliseconds ?? -Infinity,
    to: here.getTimeZoneTransition('next')?.epochMilliseconds ?? Infinity,
    offset: here.offsetNanoseconds / 1e6,
  };
}

function zoned(instant: number, zone: string): Temporal.ZonedDateTime {
  return Temporal.Instant.fromEpochMilliseconds(instant).toZonedDateTimeISO(zone);
}

/** Returns the start of a local time's period, and that of the next period, in local time. */
function localPeriod(per: Period, local: number): readonly [number, number] {
  const unit = per === 'hour' ? HOUR_MS : DAY_MS;
  const floor = local - (((local % unit) + unit) % unit);
  if (per === 'hour' || per === 'day') return [floor, floor + unit];
  const date = new Date(floor);
  const month = per === 'year' ? 0 : date.getUTCMonth();
  return [date.setUTCMonth(month, 1), date.setUTCMonth(month + (per === 'year' ? 12 : 1))];
}
