/**
 * Defines simulation scenarios. One seed determines a whole run: its setup, workload, faults and schedule.
 *
 * A failure names its seed, and `npm run simulate -- --scenario=NAME --seed=N` replays it exactly.
 */
export interface Scenario {
  readonly name: string;
  /**
   * Plays one run. A script lists the run's settings and faults. By default it is generated from the seed, and passing
   * `script` replaces it. A run that passes has no violations.
   */
  run(seed: number, script?: string, logs?: string): Promise<ScenarioRun>;
  /** Draws the script of a seed with options. Only a scenario that has this also traces `logs`, a part of a pod's name. */
  readonly draw?: (seed: number, options: DrawOptions) => Promise<string>;
  /** The situations that its seeds are meant to reach. */
  readonly situations?: readonly string[];
  /** Proposes smaller versions of a script, with the largest reductions first. It is needed to shrink a failing run. */
  readonly smaller?: (script: string) => Iterable<string>;
}

export interface DrawOptions {
  /** The only faults to draw. */
  readonly faults?: readonly string[] | undefined;
  /** The least simulated time of the run. */
  readonly minutes?: number;
}

/** The script or the options of a run are not valid. */
export class UsageError extends Error {}

export interface ScenarioRun {
  readonly violations: readonly string[];
  /** The events in order, which a replay prints. */
  readonly trace: readonly string[];
  /** The count of each kind of event, which shows that the run did real work. */
  readonly counts: Readonly<Record<string, number>>;
  /** The scenario's situations that the run has met. */
  readonly reached?: readonly string[];
  /** The script that was played, as one line. Together with the seed, it reproduces the run. */
  readonly script?: string;
}

/** Runs the simulation for a given seed, either in this process or in a worker process. */
export interface PlaysSeeds {
  run(seed: number): Promise<Pick<ScenarioRun, 'violations' | 'counts'>>;
}

export interface FailedSeed {
  readonly seed: number;
  readonly violations: readonly string[];
}

export interface SeedsRun {
  readonly failed: readonly FailedSeed[];
  readonly counts: Readonly<Record<string, number>>;
}

/** Plays `count` seeds starting at `from`. Playing `atOnce` of them in parallel helps only with worker processes. */
export async function runSeeds(
  player: PlaysSeeds,
  from: number,
  count: number,
  atOnce = 1,
): Promise<SeedsRun> {
  const failed: FailedSeed[] = [];
  const counts: Record<string, number> = {};
  let next = from;
  const play = async (): Promise<void> => {
    while (next < from + count) {
      const seed = next++;
      const { violations, counts: ofRun } = await player.run(seed);
      addCounts(counts, ofRun);
      if (violations.length > 0) failed.push({ seed, violations });
    }
  };
  await Promise.all(Array.from({ length: atOnce }, play));
  return { failed: failed.toSorted((a, b) => a.seed - b.seed), counts };
}

export function addCounts(
  total: Record<string, number>,
  added: Readonly<Record<string, number>>,
): void {
  for (const [name, times] of Object.entries(added)) total[name] = (total[name] ?? 0) + times;
}

/** Finds the first seed that causes a violation matching `finding`. Other violations are ignored. */
export async function findBug(
  player: PlaysSeeds,
  finding: RegExp,
  { from, most }: { readonly from: number; readonly most: number },
): Promise<{ readonly seed: number; readonly violation: string } | undefined> {
  for (let seed = from; seed < from + most; seed++) {
    const { violations } = await player.run(seed);
    const violation = violations.find((one) => finding.test(one));
    if (violation !== undefined) return { seed, violation };
  }
  return undefined;
}

/** Formats the first failures for a test's error message, with the command that replays each. */
export function explainFailures(scenario: Scenario, failed: readonly FailedSeed[]): string {
  return failed
    .slice(0, 3)
    .map(({ seed, violations }) => `${violations[0] ?? ''}\n${howToReplay(scenario, seed)}`)
    .join('\n');
}

export function howToReplay(
  { name, smaller }: Scenario,
  seed: number,
  options: DrawOptions & { readonly script?: string } = {},
): string {
  const flags = Object.entries({ scenario: name, seed, ...options }).map(
    ([flag, value]) => `--${flag}=${String(value)}`,
  );
  const replay = `npm run simulate -- ${flags.join(' ')}`;
  const shrunk = smaller === undefined ? '' : `\n  shrink: ${replay} --shrink`;
  return `  replay: ${replay}${shrunk}`;
}
