/** Formats the report of a test run: one line for each test file, the slowest files, and a summary line. */

export interface Skip {
  readonly name: string;
  readonly reason: string;
}

export interface FileResult {
  /** The path from the repository's root. */
  readonly file: string;
  readonly passed: number;
  /** The titles of the tests that passed. A job that is a program reports none. */
  readonly titles?: readonly string[];
  readonly skips: readonly Skip[];
  /** The names of the tests that failed. */
  readonly failures: readonly string[];
  readonly wallMs: number;
  /** The CPU time of the worker and of every process that it started. */
  readonly cpuMs: number;
}

const SLOWEST = 10;

export function emptyResult(file: string): FileResult {
  return { file, passed: 0, skips: [], failures: [], wallMs: 0, cpuMs: 0 };
}

function times({ wallMs, cpuMs }: Pick<FileResult, 'wallMs' | 'cpuMs'>): string {
  const seconds = (ms: number): string => (ms / 1000).toFixed(1).padStart(6);
  return `${seconds(wallMs)} s ${seconds(cpuMs)} s CPU`;
}

function sum(results: readonly FileResult[], count: (result: FileResult) => number): number {
  return results.reduce((total, result) => total + count(result), 0);
}

export function fileLine(result: FileResult): string {
  const mark = result.failures.length === 0 ? '✔' : '✖';
  const skipped = result.skips.length === 0 ? '' : `, ${result.skips.length} skipped`;
  const tests = result.passed + result.failures.length;
  return `${mark} ${times(result)}  ${result.file} (${tests} run${skipped})`;
}

export function slowestLines(results: readonly FileResult[]): readonly string[] {
  if (results.length < 2) return [];
  const slowest = results.toSorted((a, b) => b.wallMs - a.wallMs).slice(0, SLOWEST);
  const all = {
    wallMs: sum(results, ({ wallMs }) => wallMs),
    cpuMs: sum(results, ({ cpuMs }) => cpuMs),
  };
  return [
    'The slowest:',
    ...slowest.map((result) => `  ${times(result)}  ${result.file}`),
    `  ${times(all)}  the sum of all ${results.length}`,
  ];
}

/** Sums up a tier, of whose `planned` files only those in `results` have run. */
export function stepLine(name: string, results: readonly FileResult[], planned: number): string {
  const minutes = (count: (result: FileResult) => number): string =>
    (sum(results, count) / 60_000).toFixed(1).padStart(5);
  const left = planned - new Set(results.map(({ file }) => file)).size;
  const hasFailed = results.some(({ failures }) => failures.length > 0);
  const mark = hasFailed ? '✖' : left > 0 ? '-' : '✔';
  const rest = left > 0 ? ` (${left} of ${planned} not run)` : '';
  return `${mark} ${minutes(({ wallMs }) => wallMs)} min ${minutes(({ cpuMs }) => cpuMs)} min CPU  ${name}${rest}`;
}

/** Returns the end of a report: the slowest files, the failures, and the counts. */
export function closingLines(results: readonly FileResult[]): readonly string[] {
  const failures = results.flatMap(({ file, failures: names }) =>
    names.map((name) => `✖ ${file}: ${name}`),
  );
  return ['', ...slowestLines(results), '', ...failures, countsLine(results)];
}

function countsLine(results: readonly FileResult[]): string {
  const passed = sum(results, (result) => result.passed);
  const failed = sum(results, (result) => result.failures.length);
  return `${passed} passed, ${failed} failed, ${sum(results, ({ skips }) => skips.length)} skipped`;
}
