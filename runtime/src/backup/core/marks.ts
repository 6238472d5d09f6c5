/** WAL batches carry no time, so each instance samples how far its WAL is acknowledged. */
import type { Mark } from './layout.ts';

/** About half an hour of constant writes. Beyond that, the older marks get coarser. */
const MARKS_MAX = 20_000;

export class Marks {
  #marks: Mark[] = [];

  note(nowMs: number, sequence: number): void {
    // Rows were taken back, or this instance has joined again.
    while ((this.#marks.at(-1)?.[1] ?? 0) > sequence) this.#marks.pop();
    const [lastMs = 0, last] = this.#marks.at(-1) ?? [];
    if (last === sequence) return;
    this.#marks.push([Math.max(nowMs, lastMs), sequence]);
    if (this.#marks.length <= MARKS_MAX) return;
    this.#marks = this.#marks.filter((_mark, at) => at >= MARKS_MAX / 2 || at % 2 === 1);
  }

  between(after: number, until: number): Mark[] {
    return this.#marks.filter(([, sequence]) => sequence > after && sequence <= until);
  }

  /** The earliest time at which the row is known to have been acknowledged. */
  timeOf(sequence: number): number | undefined {
    return this.#marks.find(([, marked]) => marked >= sequence)?.[0];
  }
}
