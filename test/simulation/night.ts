/**
 * Runs a long simulation: many seeds of several scenarios in rotation, up to a seed count or a time limit. It prints a
 * summary of the results.
 */
import { addCounts, type DrawOptions, howToReplay, type Scenario } from './scenario.ts';
import type { SeedOutcome, SeedTask } from './seed-pool.ts';

export interface NightOptions {
  readonly from: number;
  /** The number of seeds for each scenario. Default: as many as the time allows. */
  readonly seeds?: number;
  readonly forMs?: number;
  /** The options with which the scripts are drawn, which a replay needs too. */
  readonly drawn?: DrawOptions;
  /** The number of seeds to play in parallel. */
  readonly jobs: number;
  readonly play: (task: SeedTask) => Promise<SeedOutcome>;
  readonly nowMs: () => number;
  readonly print: (line: string) => void;
  /** Stops the run early. */
  readonly signal: AbortSignal;
}

interface Tally {
  seeds: number;
  failed: number;
  readonly counts: Record<string, number>;
  /** How many seeds have met each situation. */
  readonly reached: Record<string, number>;
}

interface Failed {
  readonly scenario: Scenario;
  readonly seed: number;
  readonly violation: string;
}

/** A situation that this many seeds never reach is a fault of the generator. */
const SEEDS_TO_REACH_ALL = 200;
const PROGRESS_MS = 10_000;
/** The most failures that are printed. Further ones are only counted, because they are usually similar. */
const FAILURES_SHOWN = 200;

/** Runs seeds of the chosen scenarios until a limit in `options` is reached. Resolves with true if no seed failed. */
export async function playNight(
  chosen: readonly Scenario[],
  options: NightOptions,
): Promise<boolean> {
  const night = new Night(chosen, options);
  const tasks = tasksOf(chosen, options);
  const work = async (): Promise<void> => {
    for (let next = tasks.next(); next.done !== true; next = tasks.next()) {
      const [scenario, seed] = next.value;
      const outcome = await options.play({ subject: scenario.name, seed });
      // A failure after an abort is ignored, because the Ctrl-C or other signal may also have killed the worker
      // process.
      if (outcome.violations.length === 0 || !options.signal.aborted) {
        night.played(scenario, seed, outcome);
      }
    }
  };
  await Promise.all(Array.from({ length: options.jobs }, work));
  return night.summary();
}

/** Rotates through the scenarios, one seed each, so that all have had an equal share whenever the run stops. */
function* tasksOf(
  chosen: readonly Scenario[],
  options: NightOptions,
): Generator<readonly [Scenario, number]> {
  const { from, seeds = Number.POSITIVE_INFINITY, nowMs, signal } = options;
  const endMs = nowMs() + (options.forMs ?? Number.POSITIVE_INFINITY);
  for (let seed = from; seed < from + seeds; seed++) {
    for (const scenario of chosen) {
      if (signal.aborted || nowMs() >= endMs) return;
      yield [scenario, seed];
    }
  }
}

class Night {
  readonly #options: NightOptions;
  readonly #tallies: ReadonlyMap<Scenario, Tally>;
  readonly #failed: Failed[] = [];
  readonly #startMs: number;
  #toldMs: number;
  #seeds = 0;
  #failures = 0;

  constructor(chosen: readonly Scenario[], options: NightOptions) {
    this.#options = options;
    this.#tallies = new Map(
      chosen.map((scenario) => [scenario, { seeds: 0, failed: 0, counts: {}, reached: {} }]),
    );
    this.#startMs = options.nowMs();
    this.#toldMs = this.#startMs;
  }

  played(
    scenario: Scenario,
    seed: number,
    { violations, counts, reached = [] }: SeedOutcome,
  ): void {
    const tally = this.#tallies.get(scenario);
    if (tally === undefined) return;
    tally.seeds += 1;
    this.#seeds += 1;
    addCounts(tally.counts, counts);
    addCounts(tally.reached, Object.fromEntries(reached.map((situation) => [situation, 1])));
    const [violation] = violations;
    if (violation !== undefined) {
      tally.failed += 1;
      this.#failures += 1;
      const failed = { scenario, seed, violation };
      if (this.#failed.length < FAILURES_SHOWN) this.#failed.push(failed);
      this.#options.print(sentenceOf(failed));
    }
    this.#printProgress();
  }

  summary(): boolean {
    const { print } = this.#options;
    for (const [{ name }, { seeds, failed, counts }] of this.#tallies) {
      const happened = Object.entries(counts).map(([what, times]) => `${what} ${times}`);
      print(
        `${name}: ${seeds} seeds, ${failed} failed${happened.length > 0 ? '; ' : ''}${happened.join(', ')}`,
      );
    }
    const unreached = [...this.#tallies].flatMap(([scenario, tally]) =>
      this.#printReach(scenario, tally),
    );
    for (const failed of this.#failed) {
      print(sentenceOf(failed));
      print(howToReplay(failed.scenario, failed.seed, this.#options.drawn));
    }
    const hidden = this.#failures - this.#failed.length;
    if (hidden > 0) print(`… and ${hidden} more`);
    print(`${this.#seeds} seeds, ${this.#failures} failed`);
    for (const sentence of unreached) print(sentence);
    return this.#failures === 0 && unreached.length === 0;
  }

  /** Prints how many seeds have met each situation, and returns a sentence for each that so many should have met. */
  #printReach({ name, situations = [] }: Scenario, { seeds, reached }: Tally): readonly string[] {
    const { print, drawn } = this.#options;
    if (situations.length > 0) print(`Seeds of ${name}, out of ${seeds}, in which:`);
    for (const situation of situations)
      print(`${String(reached[situation] ?? 0).padStart(6)}  ${situation}`);
    if (seeds < SEEDS_TO_REACH_ALL || drawn?.faults !== undefined) return [];
    return situations
      .filter((situation) => reached[situation] === undefined)
      .map(
        (situation) =>
          `FAILED ${name}: in none of ${seeds} seeds ${situation}, so the generator must be improved.`,
      );
  }

  #printProgress(): void {
    const { nowMs, print, seeds } = this.#options;
    const now = nowMs();
    if (now - this.#toldMs < PROGRESS_MS) return;
    this.#toldMs = now;
    const secondsLong = (now - this.#startMs) / 1000;
    const all = seeds === undefined ? '' : ` of ${seeds * this.#tallies.size}`;
    const rate = (this.#seeds / secondsLong).toFixed(1);
    print(
      `after ${secondsLong.toFixed(0)} s: ${this.#seeds}${all} seeds, ${rate} a second, ${this.#failures} failed`,
    );
  }
}

function sentenceOf({ scenario, seed, violation }: Failed): string {
  return `FAILED ${scenario.name} seed ${seed}: ${violation}`;
}
