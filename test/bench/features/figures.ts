/** Selects rows, turns their samples into ratios, and formats both. */
import { buildComparison, type Comparison, type Unit } from '../comparison.ts';
import { renderComparison, renderFigure, renderTable } from '../render.ts';
import { median } from '../statistics.ts';
import { GROUPS, type Group, type Row, type Sample } from './row.ts';

export interface Figure extends Comparison {
  /** Says what the ratio compares. */
  readonly compares: string;
  /** The median CPU microseconds of each group that took part. */
  readonly micros: Readonly<Partial<Record<Group, number>>>;
}

const OTHER_FIGURES = {
  sentBytes: { title: 'bytes sent', unit: 'bytes' },
  memoryBytes: { title: 'memory', unit: 'bytes' },
  perSecond: { title: 'rate', unit: 'per-second' },
} as const satisfies Record<string, { title: string; unit: Unit }>;

/** Returns the rows whose names contain one of the texts, with their baselines. Throws if a text matches no row. */
export function selectRows(rows: readonly Row[], only: readonly string[]): readonly Row[] {
  if (only.length === 0) return rows;
  const asked = only.flatMap((text) => {
    const found = rows.filter(({ name }) => name.includes(text));
    if (found.length === 0) throw new Error(`--only: no row has "${text}" in its name; see --list`);
    return found;
  });
  const needed = new Set(asked.map(({ name }) => name));
  // A baseline comes before the rows that name it, so one pass from the end finds them all.
  for (const { name, baseline } of rows.toReversed())
    if (needed.has(name) && typeof baseline === 'string') needed.add(baseline);
  return rows.filter(({ name }) => needed.has(name));
}

export function figureOf(row: Row, ours: readonly Sample[], theirs: readonly Sample[]): Figure {
  const compares = comparedBy(row);
  const numberOf = (sample: Sample): number =>
    typeof compares === 'string'
      ? (sample[compares] ?? Number.NaN)
      : compares.reduce((sum, group) => sum + (sample[group] ?? 0), 0);
  const micros = GROUPS.flatMap((group) => {
    const figures = ours.flatMap((sample) => sample[group] ?? []);
    return figures.length === 0 ? [] : [[group, median(figures)] as const];
  });
  const comparison = buildComparison({
    ...{ id: row.name, title: row.name, against: baselineOf(row), goal: row.goal ?? null },
    unit: typeof compares === 'string' ? OTHER_FIGURES[compares].unit : 'microseconds',
    ours: ours.map(numberOf),
    theirs: theirs.map(numberOf),
  });
  return { ...comparison, compares: titleOf(compares), micros: Object.fromEntries(micros) };
}

export function renderList(rows: readonly Row[]): string {
  const lines = rows.map((row) => [row.name, baselineOf(row), row.about]);
  return renderTable([['row', 'baseline', 'what is measured'], ...lines], 2);
}

export function renderFigures(figures: readonly Figure[]): string {
  const header = [
    'row',
    'baseline',
    'ratio of',
    ...GROUPS,
    'ours',
    'theirs',
    'ratio',
    'of rounds',
    'goal',
    '',
  ];
  const lines = figures.map((figure) => [
    ...[figure.title, figure.against, figure.compares],
    ...GROUPS.map((group) => renderFigure(figure.micros[group] ?? null, 'microseconds')),
    ...renderComparison(figure),
  ]);
  return renderTable([header, ...lines], 3);
}

function baselineOf({ baseline }: Row): string {
  return typeof baseline === 'string' ? baseline : baseline.name;
}

function comparedBy({ compares, baseline }: Row): NonNullable<Row['compares']> {
  return compares ?? (typeof baseline === 'string' ? ['router', 'storage'] : ['storage']);
}

function titleOf(compares: NonNullable<Row['compares']>): string {
  if (typeof compares === 'string') return OTHER_FIGURES[compares].title;
  return compares.length === GROUPS.length ? 'all' : compares.join('+');
}
