/**
 * Reduces the script of a failing run to the faults and settings that the failure needs.
 *
 * It tries each smaller script that the scenario proposes, and continues from the first that still fails in the same
 * way. Two failures count as the same if their messages differ only in numbers, up to the first full stop or parenthesis.
 */
import { type Scenario, type ScenarioRun, UsageError } from './scenario.ts';

export interface Shrunk {
  readonly script: string;
  readonly run: ScenarioRun;
  /** The number of runs that shrinking took. */
  readonly runs: number;
}

export interface ShrinkOptions {
  readonly runsMax: number;
  /** The script to start from. Default: that of the seed. */
  readonly script?: string | undefined;
  readonly onSmaller?: (script: string) => void;
}

/** Shrinks the failing run of `seed`. Resolves with undefined if the seed passes or the scenario has no script. */
export async function shrink(
  scenario: Scenario,
  seed: number,
  { runsMax, onSmaller, script: given }: ShrinkOptions,
): Promise<Shrunk | undefined> {
  const first = await scenario.run(seed, given);
  const { script, violations } = first;
  if (script === undefined || violations.length === 0) return undefined;
  const kind = kindOf(first);
  let best = { script, run: first };
  let runs = 1;
  const tried = new Set<string>();
  for (;;) {
    const smaller = await firstThatFails(best.script);
    if (smaller === undefined) return { ...best, runs };
    best = smaller;
    onSmaller?.(best.script);
  }

  async function firstThatFails(from: string): Promise<typeof best | undefined> {
    for (const candidate of scenario.smaller?.(from) ?? []) {
      if (tried.has(candidate)) continue;
      if (runs >= runsMax) return undefined;
      tried.add(candidate);
      runs += 1;
      const run = await scenario.run(seed, candidate).catch(skipInvalid);
      if (run !== undefined && kindOf(run) === kind) return { script: candidate, run };
    }
    return undefined;
  }
}

function skipInvalid(error: unknown): undefined {
  if (error instanceof UsageError) return undefined;
  throw error;
}

function kindOf({ violations: [violation = ''] }: ScenarioRun): string {
  return (violation.split(/\n|\. [A-Z]| \(/)[0] ?? '')
    .replaceAll(/[a-c]?\d[\d.]*/g, '#')
    .replaceAll(/".*"/g, '');
}
