/**
 * Samples the sharding keys of the calls that this instance serves. The first thousand calls of a minute are all counted,
 * and later ones ever more rarely, so that most calls of a busy instance only decrement a counter.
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

interface Minute {
  readonly number: number;
  readonly tally: KeyTally;
  calls: number;
  keyedCalls: number;
}

export class BusyKeys {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The current minute comes first. */
  #minutes: readonly Minute[] = [];
  #gap = 1;
  #left = 1;
  #seed = 1;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Counts a call, and returns whether the caller must pass it to `record`. */
  isDue(): boolean {
    return --this.#left <= 0;
  }

  /** `key` is undefined for a call that names no single key. */
  record(key: readonly Value[] | undefined, source: string): void {
    const minute = this.#current();
    minute.calls += this.#gap;
    if (key !== undefined) {
      const text = keyText(key);
      minute.keyedCalls += this.#gap;
      // A first sample proves only one call. With its full weight, a key that was called once would look busy.
      minute.tally.add(text, minute.tally.has(text) ? this.#gap : 1, source);
    }
    // The gaps vary, because a fixed one could always miss a key that is called at regular intervals.
    this.#seed = (this.#seed * 48_271) % 0x7fff_ffff;
    this.#gap = 1 + (this.#seed % Math.min(GAP_MAX, Math.ceil(minute.calls / CALLS_PER_STEP)));
    this.#left = this.#gap;
  }

  /** Reports this minute and the one before it, so a key may be listed twice. */
  report(): InstanceBusyKeys {
    this.#current();
    return {
      calls: this.#minutes.reduce((sum, { keyedCalls }) => sum + keyedCalls, 0),
      keys: this.#minutes
        .flatMap(({ tally }) => tally.heaviest(TOP_KEYS_MAX))
        .map(({ key, weight: calls, sources }) => ({ key, calls, sources })),
    };
  }

  #current(): Minute {
    const number = Math.floor(this.#clock.monotonicMs() / MINUTE_MS);
    const last = this.#minutes[0];
    if (last?.number === number) return last;
    const minute = { number, tally: new KeyTally(), calls: 0, keyedCalls: 0 };
    this.#minutes = last?.number === number - 1 ? [minute, last] : [minute];
    this.#gap = 1;
    this.#left = 1;
    return minute;
  }
}
