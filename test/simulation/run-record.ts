/** Collects the violations, the trace and the event counts of one run, which ends at its first violation. */
import type { SimulatedClock } from '../../runtime/src/testing/simulated-clock.ts';
import type { ScenarioRun } from './scenario.ts';

export class RunRecord {
  readonly #clock: SimulatedClock;
  readonly #violations: string[] = [];
  readonly #trace: string[] = [];
  readonly #counts: Record<string, number> = {};
  readonly #ended = new AbortController();

  constructor(clock: SimulatedClock) {
    this.#clock = clock;
  }

  /** Advances the clock until the story has ended or a check has failed. */
  async play(story: Promise<void>): Promise<ScenarioRun> {
    story.then(
      () => this.#ended.abort(),
      (error: unknown) => this.violate(`the run threw: ${String(error)}`),
    );
    while (!this.#ended.signal.aborted) {
      if (!(await this.#clock.next())) this.violate('everything stands still');
    }
    return {
      violations: [...this.#violations],
      trace: [...this.#trace],
      counts: { ...this.#counts },
    };
  }

  readonly violate = (message: string): void => {
    this.note(`VIOLATION ${message}`);
    this.#violations.push(`${this.#clock.monotonicMs().toFixed(0)} ms: ${message}`);
    this.#ended.abort();
  };

  readonly note = (message: string): void => {
    this.#trace.push(`${this.#clock.monotonicMs().toFixed(0).padStart(6)} ${message}`);
  };

  readonly count = (what: string, times = 1): void => {
    this.#counts[what] = (this.#counts[what] ?? 0) + times;
  };
}
