/**
 * Measures the resident memory per row, apart from the fixed cost. A server's heap and buffers grow under its first
 * load, whatever that load stores. So the same number of rows is loaded twice, and the second growth is their cost.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { buildTarget, titles } from '../build-target.ts';
import { atMost, buildComparison, type SuiteResult } from '../comparison.ts';
import type { Session } from '../session.ts';
import { orderOfRound } from '../statistics.ts';

const SIDES = ['ours', 'tarantool-tree'] as const;
type Side = (typeof SIDES)[number];

interface Sample {
  readonly first: number;
  readonly second: number;
  /** The resident memory after both loads, less what their rows take at the cost of the second. */
  readonly fixed: number;
}

/** A server needs this long after a load to free or flush its temporary memory. */
const SETTLE_MS = 2000;

export async function runRowMemory(session: Session): Promise<SuiteResult> {
  const { rows, rounds } = session.options;
  const samples: Record<Side, Sample[]> = { ours: [], 'tarantool-tree': [] };
  for (let round = 0; round < rounds; round++) {
    for (const side of orderOfRound(SIDES, round)) {
      const sample = await measure(session, side);
      if (sample !== undefined) samples[side].push(sample);
    }
  }
  const count = rows.toLocaleString('en');
  const figures = [
    { figure: 'second', title: `memory per row, second ${count} rows`, goal: atMost(1.25) },
    { figure: 'first', title: `memory per row, first ${count} rows`, goal: null },
    { figure: 'fixed', title: 'memory apart from rows', goal: null },
  ] as const;
  const comparisons = figures.map(({ figure, title, goal }) =>
    buildComparison({
      id: `memory-${figure}`,
      title,
      against: titles['tarantool-tree'],
      unit: 'bytes',
      goal,
      ours: samples.ours.map((sample) => sample[figure]),
      theirs: samples['tarantool-tree'].map((sample) => sample[figure]),
    }),
  );
  return { comparisons, samples };
}

async function measure(session: Session, side: Side): Promise<Sample | undefined> {
  const { rows } = session.options;
  const target = await buildTarget(session, side, 'write', 2 * rows);
  const subject = target && (await session.open(target));
  if (subject === undefined) return undefined;
  const residentAt = async (count: number): Promise<number> => {
    await subject.load(count);
    await delay(SETTLE_MS);
    return subject.target.residentBytes();
  };
  const empty = subject.target.residentBytes();
  const half = await residentAt(rows);
  const full = await residentAt(2 * rows);
  await session.close(subject);
  const second = (full - half) / rows;
  session.say(`${subject.target.name}: ${second.toFixed(0)} bytes per row`);
  return { first: (half - empty) / rows, second, fixed: full - 2 * rows * second };
}
