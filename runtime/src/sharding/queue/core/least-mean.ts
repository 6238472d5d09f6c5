/** A sample covers at least this much time, so that it is the mean of many short calls. */
const SAMPLE_MS = 10;
const SAMPLES_LEAST = 3;
const SAMPLES_MAX = 8;

/**
 * Estimates a duration per unit as the lowest of the recent samples. A garbage collection or a starved process inflates
 * single samples, and an estimate that is too high would reject calls that could have succeeded.
 */
export class LeastMean {
  /** The estimate. It is 0 until there are enough samples. */
  value = 0;
  readonly #samples: number[] = [];
  #ms = 0;
  #units = 0;

  add(ms: number, units: number): void {
    this.#ms += ms;
    this.#units += units;
    if (this.#ms < SAMPLE_MS || this.#units === 0) return;
    if (this.#samples.push(this.#ms / this.#units) > SAMPLES_MAX) this.#samples.shift();
    this.#ms = this.#units = 0;
    if (this.#samples.length >= SAMPLES_LEAST) this.value = Math.min(...this.#samples);
  }
}
