/**
 * Samples the sharding keys of the calls that this instance serves. The first thousand calls of a minute are all counted,
 * and later ones ever more rarely, so that most calls of a busy instance only add to a counter. The samples are spaced by
 * run time, so a rare call that takes long is not missed.
 */
import { type InstanceBusyKeys, TOP_KEYS_MAX } from '../../contract/admin/support.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Value } from '../../net/core/values/values.ts';
import { KeyTally } from './core/key-tally.ts';
import { keyText } from './key-text.ts';

const MINUTE_MS = 60_000;
/** The longest gap between two samples grows by one call after this many calls. */
const CALLS_PER_STEP = 1000;
const GAP_MAX = 1000;
/** About what any call takes outside the application's code. A crud call is not timed, and counts as this much. */
const CALL_MS = 0.005;

interface Minute {
  readonly number: number;
  readonly tally: KeyTally;
  calls: number;
  ms: number;
  keyedCalls: number;
  keyedMs: number;
}

export class BusyKeys {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The current minute comes first. */
  #minutes: readonly Minute[] = [];
  #gapMs = 0;
  /** The calls since the last sample, their run time, and that of the last one. */
  #calls = 0;
  #ms = 0;
  #lastMs = 0;
  #seed = 1;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Counts a call, and returns whether the caller must pass it to `record`. */
  isDue(functionMs = 0): boolean {
    this.#calls++;
    this.#lastMs = CALL_MS + functionMs;
    this.#ms += this.#lastMs;
    return this.#ms >= this.#gapMs;
  }

  /** `key` is undefined for a call that names no single key. Returns the run time that the sample stands for. */
  record(key: readonly Value[] | undefined, source: string): number {
    const minute = this.#current();
    const lastMs = this.#lastMs;
    const [calls, ms] = [Math.max(1, this.#calls), Math.max(lastMs, this.#ms)];
    minute.calls += calls;
    minute.ms += ms;
    if (key !== undefined) {
      const text = keyText(key);
      minute.keyedCalls += calls;
      minute.keyedMs += ms;
      // A first sample proves only one call. With its full weight, a key that was called once would look busy.
      const weight = minute.tally.has(text) ? ms : lastMs;
      minute.tally.add(text, weight, source, weight / lastMs);
    }
    // The gaps vary, because a fixed one could always miss a key that is called at regular intervals.
    this.#seed = (this.#seed * 48_271) % 0x7fff_ffff;
    const gap = this.#seed % Math.min(GAP_MAX, Math.ceil(minute.calls / CALLS_PER_STEP));
    this.#startGap((gap * minute.ms) / minute.calls);
    return ms;
  }

  #startGap(gapMs: number): void {
    this.#gapMs = gapMs;
    this.#calls = this.#ms = 0;
  }

  /** Reports this minute and the one before it, so a key may be listed twice. */
  report(): InstanceBusyKeys {
    this.#current();
    return {
      calls: this.#minutes.reduce((sum, { keyedCalls }) => sum + keyedCalls, 0),
      runMs: this.#minutes.reduce((sum, { keyedMs }) => sum + keyedMs, 0),
      keys: this.#minutes
        .flatMap(({ tally }) => tally.heaviest(TOP_KEYS_MAX))
        .map(({ key, weight, count, sources }) => ({
          key,
          calls: Math.round(count),
          runMs: weight,
          sources,
        })),
    };
  }

  #current(): Minute {
    const number = Math.floor(this.#clock.monotonicMs() / MINUTE_MS);
    const last = this.#minutes[0];
    if (last?.number === number) return last;
    const minute = { number, tally: new KeyTally(), calls: 0, ms: 0, keyedCalls: 0, keyedMs: 0 };
    this.#minutes = last?.number === number - 1 ? [minute, last] : [minute];
    this.#startGap(0);
    return minute;
  }
}
