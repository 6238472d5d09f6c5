/**
 * Records how much of a leader's run time each bucket has taken in the last 30 to 60 seconds. A call costs one addition.
 *
 * A bucket that moves brings its load along. Its destination would otherwise look idle, and be sent more.
 */
import type { Clock } from '../../foundation/clock.ts';

/** A period lasts at least this long. The load is the mean of the current period and the one before it. */
export const LOAD_PERIOD_MS = 30_000;
/** A new leader has seen too few calls to know the load of its buckets for this long. */
const UNKNOWN_MS = 15_000;
const BUCKETS_MAX = 1_000_000;

interface Arrival {
  readonly atMs: number;
  readonly load: number;
}

export class BucketLoads {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #arrivals = new Map<number, Arrival>();
  #current = new Float64Array(0);
  #previous = new Float64Array(0);
  #currentSinceMs: number;
  #sinceMs: number;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
    this.#sinceMs = this.#currentSinceMs = clock.monotonicMs();
  }

  /** `bucketId` has not been validated. */
  add(bucketId: number, ms: number): void {
    if (bucketId < this.#current.length) (this.#current[bucketId] as number) += ms;
    else if (bucketId <= BUCKETS_MAX) this.#grow(bucketId)[bucketId] = ms;
  }

  arrived(bucketId: number, load: number): void {
    this.#arrivals.set(bucketId, { atMs: this.#clock.monotonicMs(), load });
    if (bucketId < this.#current.length) this.#current[bucketId] = 0;
    if (bucketId < this.#previous.length) this.#previous[bucketId] = 0;
  }

  /** Starts the next period, and forgets the previous one. */
  advance(): void {
    this.#previous = this.#current;
    this.#current = new Float64Array(this.#previous.length);
    this.#sinceMs = this.#currentSinceMs;
    this.#currentSinceMs = this.#clock.monotonicMs();
    for (const [id, { atMs }] of this.#arrivals)
      if (atMs < this.#sinceMs) this.#arrivals.delete(id);
  }

  /** Forgets all calls, because this instance has just become the leader. */
  restart(): void {
    this.advance();
    this.advance();
  }

  /** Returns the load of each bucket in microseconds per second, or undefined if that is not known yet. */
  of(ids: readonly number[]): number[] | undefined {
    const nowMs = this.#clock.monotonicMs();
    const isNew = nowMs - this.#sinceMs < UNKNOWN_MS;
    if (isNew && ids.some((id) => !this.#arrivals.has(id))) return undefined;
    const windowMs = Math.max(UNKNOWN_MS, nowMs - this.#sinceMs);
    return ids.map((id) => {
      const ranMs = (this.#current[id] ?? 0) + (this.#previous[id] ?? 0);
      const { atMs = 0, load = 0 } = this.#arrivals.get(id) ?? {};
      const brought = load * Math.max(0, windowMs - (nowMs - atMs));
      return Math.round((1e6 * ranMs + brought) / windowMs);
    });
  }

  #grow(bucketId: number): Float64Array {
    const grown = new Float64Array(Math.min(BUCKETS_MAX + 1, 2 * bucketId + 1));
    grown.set(this.#current);
    this.#current = grown;
    return grown;
  }
}
