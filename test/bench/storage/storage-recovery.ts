/** Measures how long a killed server takes to serve its rows again. */
import { buildTarget, titles } from '../build-target.ts';
import {
  atMost,
  buildComparison,
  type Comparison,
  type ComparisonInput,
  type Goal,
  type SuiteResult,
} from '../comparison.ts';
import { describe, type Session } from '../session.ts';
import { orderOfRound } from '../statistics.ts';
import type { Subject } from '../subject.ts';

const SIDES = ['ours', 'tarantool-tree'] as const;
type Side = (typeof SIDES)[number];
type Figures = Record<Side, number[]>;

/** The goals apply to this number of rows. */
const GOAL_ROWS = 1_000_000;

const keys = [
  { name: 'random keys', kind: 'hex', suffix: '' },
  { name: 'keys that share a prefix', kind: 'customer', suffix: '-prefix' },
] as const;
type Keys = (typeof keys)[number];

export async function runRecovery(session: Session): Promise<SuiteResult> {
  const { only } = session.options;
  const asked = keys.filter(
    ({ name }) => only.length === 0 || only.some((text) => name.includes(text)),
  );
  return { comparisons: await measureRecovery(session, asked), samples: {} };
}

export async function measureRecovery(
  session: Session,
  asked: readonly Keys[] = keys,
): Promise<readonly Comparison[]> {
  const comparisons: Comparison[] = [];
  for (const each of asked) comparisons.push(...(await measureWith(session, each)));
  return comparisons;
}

async function measureWith(
  session: Session,
  { name, kind, suffix }: Keys,
): Promise<readonly Comparison[]> {
  const log: Figures = { ours: [], 'tarantool-tree': [] };
  const snapshot: Figures = { ours: [], 'tarantool-tree': [] };
  const subjects: { readonly side: Side; readonly subject: Subject }[] = [];
  for (const side of SIDES) {
    const target = await buildTarget(session, side, 'write');
    const subject = target === undefined ? undefined : await session.open(target, 'insert', kind);
    if (subject === undefined) continue;
    await subject.load(session.options.rows);
    subjects.push({ side, subject });
  }
  const recoverAll = async (what: string, figures: Figures): Promise<void> => {
    for (let round = 0; round < session.options.rounds; round++) {
      for (const { side, subject } of orderOfRound(subjects, round)) {
        const seconds = await subject.recover();
        figures[side].push(seconds);
        session.say(
          `recovery from ${what} round ${round + 1}: ${titles[side]} ${seconds.toFixed(2)} s`,
        );
      }
    }
  };
  await recoverAll('log', log);
  await keepThoseWithSnapshot(session, subjects);
  await recoverAll('snapshot', snapshot);
  for (const { subject } of subjects) await session.close(subject);

  const isGoalSize = session.options.rows === GOAL_ROWS;
  const input = (id: string, title: string, figures: Figures, goal: Goal): ComparisonInput => ({
    id: `${id}${suffix}`,
    title: `${title}, ${name}`,
    against: titles['tarantool-tree'],
    unit: 'seconds',
    goal: isGoalSize ? goal : null,
    ours: figures.ours,
    theirs: figures['tarantool-tree'],
  });
  return [
    buildComparison(input('recovery-snapshot', 'recovery from snapshot', snapshot, atMost(1.5))),
    buildComparison(input('recovery-log', 'recovery from log', log, atMost(3, 'ours'))),
  ];
}

async function keepThoseWithSnapshot(
  session: Session,
  subjects: { readonly side: Side; readonly subject: Subject }[],
): Promise<void> {
  for (const entrant of [...subjects]) {
    const { target } = entrant.subject;
    try {
      await target.snapshot();
    } catch (error) {
      session.note(`${target.name} was not measured with a snapshot: ${describe(error)}`);
      subjects.splice(subjects.indexOf(entrant), 1);
      await session.close(entrant.subject);
    }
  }
}
