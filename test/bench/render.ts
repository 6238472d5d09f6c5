/** Formats results as tables for a terminal of 100 columns. */
import type { AdminFigure } from './cluster/admin.ts';
import type { ShardsFigure } from './cluster/shards.ts';
import type { Comparison, Goal, ProcessCpu, RatioChange, SuiteResult, Unit } from './comparison.ts';
import type { FailoverFigure } from './failover/failover.ts';
import type { IdleRow } from './failover/idle.ts';
import type { RebalanceFigure } from './rebalance/rebalance.ts';
import type { ScaleReport } from './scale/scale.ts';
import type { Spread } from './scale/usage.ts';
import type { Pause } from './storage/pauses.ts';

/** Runs differ by about 10% anyway, so a result is marked as worse only if it is below 90% of the earlier result. */
const NOISE = 0.9;

export function renderSuite({ comparisons, processCpu }: SuiteResult): string {
  const table = renderComparisons(comparisons);
  return processCpu === undefined ? table : `${table}\n${renderProcessCpu(processCpu)}`;
}

function renderProcessCpu(figures: readonly ProcessCpu[]): string {
  const names = [...new Set(figures.flatMap(({ micros }) => Object.keys(micros)))];
  const rows = figures.map(({ title, server, micros }) => [
    title,
    server,
    ...names.map((name) => renderFigure(micros[name] ?? null, 'microseconds')),
    '',
  ]);
  return renderTable([['CPU per call', 'of', ...names, ''], ...rows], 2);
}

export function renderComparisons(comparisons: readonly Comparison[]): string {
  const header = ['', 'against', 'ours', 'theirs', 'ratio', 'of rounds', 'goal', ''];
  const rows = comparisons.map((comparison) => [
    comparison.title,
    comparison.against,
    ...renderComparison(comparison),
  ]);
  return renderTable([header, ...rows], 2);
}

/** Returns the cells from our figure to the verdict. */
export function renderComparison(comparison: Comparison): readonly string[] {
  return [
    renderFigure(comparison.ours, comparison.unit),
    renderFigure(comparison.theirs, comparison.unit),
    renderRatio(comparison.ratio),
    renderRange(comparison.roundRatios),
    renderGoal(comparison.goal, comparison.unit),
    renderVerdict(comparison),
  ];
}

export function renderChanges(changes: readonly RatioChange[]): string {
  const header = ['ratio to the other server', 'before', 'now', 'gain', ''];
  const rows = changes.map(({ title, before, now, gain }) => [
    title,
    renderRatio(before),
    renderRatio(now),
    renderRatio(gain),
    gain < NOISE ? 'WORSE' : '',
  ]);
  return renderTable([header, ...rows], 1);
}

export function renderScale(report: ScaleReport): string {
  const both = ({ mean, max }: Spread, unit: Unit): string[] =>
    [mean, max].map((figure) => renderFigure(figure, unit));
  const header = ['step', 'instances', 'took', 'CPU each', 'at most', 'connections', 'at most', ''];
  const steps = report.steps.map(({ name, instances, seconds, cpuSeconds, connections }) => [
    name,
    String(instances),
    renderFigure(seconds, 'seconds'),
    ...both(cpuSeconds, 'seconds'),
    connections.mean.toFixed(1),
    String(connections.max),
    '',
  ]);
  const idle = [
    ['an idle instance', 'mean', 'at most', ''],
    ['CPU, of one core', ...both(report.idlePercent, 'percent'), ''],
    ['resident memory', ...both(report.resident, 'bytes'), ''],
    ['of which anonymous', ...both(report.anonymous, 'bytes'), ''],
  ];
  const outcome = `All ${report.rows} rows were read back. Unplanned failovers: ${report.unplannedFailovers}.\n`;
  return [renderTable([header, ...steps], 1), renderTable(idle, 1), outcome].join('\n');
}

export function renderPauses(pauses: readonly Pause[]): string {
  const header = ['longest pause during', 'took', 'loop max', 'p99.9', 'ping max', 'p99.9', ''];
  const rows = pauses.map((pause) => [
    pause.during,
    renderFigure(pause.seconds, 'seconds'),
    renderFigure(pause.loopMaxMs, 'ms'),
    renderFigure(pause.loopP999Ms, 'ms'),
    renderFigure(pause.pingMaxMs, 'ms'),
    renderFigure(pause.pingP999Ms, 'ms'),
    '',
  ]);
  return renderTable([header, ...rows], 1);
}

export function renderFailover(figures: readonly FailoverFigure[]): string {
  const header = [
    'fault',
    'rounds',
    'median',
    'worst',
    'goal',
    'written',
    'writes/s',
    'failed',
    'missing',
    '',
  ];
  const rows = figures.map((figure) => [
    figure.title,
    String(figure.rounds),
    renderFigure(figure.medianMs, 'ms'),
    renderFigure(figure.worstMs, 'ms'),
    figure.goalMs === null ? '' : `≤ ${figure.goalMs} ms`,
    String(figure.acknowledged),
    figure.writesPerSecond.toFixed(0),
    String(figure.failed),
    String(figure.missing),
    renderFailoverVerdict(figure),
  ]);
  return renderTable([header, ...rows], 1);
}

function renderFailoverVerdict(figure: FailoverFigure): string {
  const { goalMs, missing, failed, mayFail, [figure.judged]: gapMs } = figure;
  if (missing > 0) return 'ROWS ARE MISSING';
  if (failed > 0 && !mayFail) return 'WRITES FAILED';
  if (goalMs === null) return 'met';
  if (gapMs === null) return 'not measured';
  return gapMs <= goalMs ? 'met' : 'MISSED';
}

const BALANCED_SECONDS = 10;
const P99_TIMES = 2;

export function renderRebalance(figures: readonly RebalanceFigure[]): string {
  const header = [
    'round',
    'to balance',
    'p99 before',
    'during',
    'requests',
    'failed',
    'missing',
    '',
  ];
  const rows = figures.map((figure, index) => [
    `${index + 1}`,
    renderFigure(figure.seconds, 'seconds'),
    renderFigure(figure.p99BeforeMs, 'ms'),
    renderFigure(figure.p99DuringMs, 'ms'),
    renderFigure(figure.perSecond, 'per-second'),
    `${figure.failed}`,
    `${figure.missing}`,
    renderRebalanceVerdict(figure),
  ]);
  return renderTable([header, ...rows], 1);
}

function renderRebalanceVerdict(figure: RebalanceFigure): string {
  if (figure.missing > 0) return 'ROWS ARE MISSING';
  if (figure.brokenPromises > 0) return `${figure.brokenPromises} FAILED WRITES TOOK PLACE`;
  if (figure.wrongOwners > 0) return `${figure.wrongOwners} BUCKETS WITHOUT ONE OWNER`;
  if (figure.seconds > BALANCED_SECONDS) return `MISSED: ≤ ${BALANCED_SECONDS} s`;
  const isSlow = figure.p99DuringMs > P99_TIMES * figure.p99BeforeMs;
  return isSlow ? `MISSED: p99 ≤ ${P99_TIMES}×` : 'met';
}

export function renderShards(figures: readonly ShardsFigure[]): string {
  const header = [
    'replica sets',
    'router',
    'get p50',
    'p99',
    '64 at once',
    'router CPU',
    'HTTP get p50',
    'search p50',
    '',
  ];
  const rows = figures.map((figure) => [
    String(figure.shards),
    `${(figure.routerBytes / 1024 ** 2).toFixed(0)} MiB`,
    renderFigure(figure.getP50Ms, 'ms'),
    renderFigure(figure.getP99Ms, 'ms'),
    renderFigure(figure.getsPerSecond, 'per-second'),
    `${figure.routerCpuMicrosPerGet.toFixed(1)} µs`,
    renderFigure(figure.httpGet?.p50Ms ?? null, 'ms'),
    renderFigure(figure.httpSearch?.p50Ms ?? null, 'ms'),
    '',
  ]);
  return renderTable([header, ...rows], 1);
}

export function renderAdmin(figures: readonly AdminFigure[]): string {
  const rows = figures.map(({ name, unit, value, atMost, samples }) => [
    name,
    `${value.toFixed(1)} ${unit}`,
    `${Math.min(...samples).toFixed(1)} to ${Math.max(...samples).toFixed(1)}`,
    `${atMost} ${unit}`,
    value <= atMost ? 'met' : 'missed',
  ]);
  return renderTable([['measurement', 'median', 'range', 'at most', ''], ...rows], 1);
}

export function renderIdle(idle: readonly IdleRow[]): string {
  const header = [
    'idle instances',
    'as',
    'CPU a minute',
    'requests/s',
    'of an instance',
    'failovers',
    '',
  ];
  const rows = idle.map(
    ({ instances, what, cpuSecondsPerMinute, requestsPerSecond, failovers }) => [
      String(instances),
      what,
      renderFigure(cpuSecondsPerMinute, 'cpu-seconds'),
      requestsPerSecond.toFixed(1),
      (requestsPerSecond / instances).toFixed(2),
      String(failovers),
      '',
    ],
  );
  return renderTable([header, ...rows], 2);
}

export function renderFigure(figure: number | null, unit: Unit): string {
  if (figure === null) return '–';
  switch (unit) {
    case 'per-second':
      if (figure >= 1e6) return `${(figure / 1e6).toFixed(2)}M/s`;
      return figure >= 1e4 ? `${(figure / 1e3).toFixed(0)}k/s` : `${figure.toFixed(0)}/s`;
    case 'microseconds':
      return `${figure.toFixed(figure < 10 ? 2 : 0)} µs`;
    case 'ms':
      return `${figure.toFixed(2)} ms`;
    case 'seconds':
    case 'cpu-seconds':
      return `${figure.toFixed(2)} s`;
    case 'bytes':
      return figure >= 1024 ** 2
        ? `${(figure / 1024 ** 2).toFixed(0)} MiB`
        : `${figure.toFixed(0)} B`;
    case 'count':
      return figure.toFixed(0);
    case 'percent':
      return `${figure.toFixed(2)} %`;
  }
}

function renderRatio(ratio: number | null): string {
  return ratio === null ? '–' : `${ratio.toFixed(2)}×`;
}

function renderRange(ratios: readonly number[]): string {
  if (ratios.length < 2) return '';
  return `${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)}`;
}

function renderGoal(goal: Goal | null, unit: Unit): string {
  if (goal === null) return '';
  const sign = goal.bound === 'at-least' ? '≥' : '≤';
  const value = goal.of === 'ratio' ? renderRatio(goal.value) : renderFigure(goal.value, unit);
  return `${sign} ${value}`;
}

function renderVerdict({ goal, isMet }: Comparison): string {
  if (goal === null) return '';
  return isMet === null ? 'not measured' : isMet ? 'met' : 'MISSED';
}

/**
 * Formats rows as a table. The first `texts` columns and the last column, which holds a remark, are left-aligned. The
 * other columns hold figures and are right-aligned.
 */
export function renderTable(rows: readonly (readonly string[])[], texts: number): string {
  const columns = rows[0]?.length ?? 0;
  const widths = Array.from({ length: columns }, (_, column) =>
    Math.max(...rows.map((row) => row[column]?.length ?? 0)),
  );
  const renderRow = (row: readonly string[]): string =>
    row
      .map((cell, column) => {
        const isLeft = column < texts || column === columns - 1;
        const width = widths[column] ?? 0;
        return isLeft ? cell.padEnd(width) : cell.padStart(width);
      })
      .join('  ')
      .trimEnd();
  return `${rows.map(renderRow).join('\n')}\n`;
}
