/**
 * Measures the CPU time of every feature through each interface, and compares it with a baseline from the same run.
 * A row that fails has no figure, and the other rows still run.
 */
import type { SuiteResult } from '../comparison.ts';
import { renderFigure } from '../render.ts';
import { describe, type Session } from '../session.ts';
import { type Figure, figureOf, selectRows } from './figures.ts';
import type { Measure, Row, Sample } from './row.ts';
import { Systems } from './systems.ts';
import { table, warmUps } from './table.ts';

export interface FeaturesResult extends SuiteResult {
  readonly comparisons: readonly Figure[];
  readonly failures: readonly string[];
}

const FULL_SIZE = { warmUpRounds: 6, restSeconds: 10, customers: 2000 };

export async function runFeatures(session: Session, size = FULL_SIZE): Promise<FeaturesResult> {
  const { only, rounds, rows, seconds } = session.options;
  const systems = new Systems(session, { rounds, rows, seconds, ...size });
  const selected = selectRows(table, only);
  if (size.warmUpRounds > 0) await warmUp(systems);
  const samples = new Map<string, readonly Sample[]>();
  const comparisons: Figure[] = [];
  const failures: string[] = [];
  for (const row of selected) {
    // A signal has ended the session, and a later row would start servers that nothing stops.
    if (session.resources.disposed) break;
    try {
      const ours = await run(row.measure, systems);
      samples.set(row.name, ours);
      const figure = figureOf(row, ours, await baselineOf(row, systems, samples));
      comparisons.push(figure);
      const both = [figure.ours, figure.theirs].map((each) => renderFigure(each, figure.unit));
      session.say(`${row.name}: ${both.join(' against ')}`);
    } catch (error) {
      const failure = `${row.name} has failed: ${describe(error)}`;
      failures.push(failure);
      session.note(failure);
    }
  }
  return { comparisons, failures, samples: Object.fromEntries(samples) };
}

async function warmUp(systems: Systems): Promise<void> {
  const { plan, session } = systems;
  session.say('warming up');
  for (const { rows, seconds, operations } of warmUps) {
    systems.plan = { ...plan, rounds: 1, warmUpRounds: 0, seconds };
    // A row that fails here is reported when its own turn comes.
    for (const { measure } of rows)
      await repeat(measure, systems, operations).catch(() => undefined);
  }
  systems.plan = plan;
}

async function repeat(measure: Measure, systems: Systems, operations: number): Promise<void> {
  const end = systems.next + operations;
  while (systems.next < end) await run(measure, systems);
}

async function baselineOf(
  { baseline }: Row,
  systems: Systems,
  samples: ReadonlyMap<string, readonly Sample[]>,
): Promise<readonly Sample[]> {
  if (typeof baseline === 'string') return samples.get(baseline) ?? [];
  const { needs, measure } = baseline;
  return needs === undefined || systems.session.takesPart(needs) ? run(measure, systems) : [];
}

async function run(measure: Measure, systems: Systems): Promise<readonly Sample[]> {
  await using resources = new AsyncDisposableStack();
  return await measure(systems, resources);
}
