/** The table of features. A new feature adds a row to one of the files in `rows/`. */
import type { Row } from './row.ts';
import { backgroundRows } from './rows/background.ts';
import { commandRows, statusRow } from './rows/commands.ts';
import { crudRows } from './rows/crud.ts';
import { exampleRows } from './rows/examples.ts';
import { functionRows } from './rows/functions.ts';
import { liveRows } from './rows/live.ts';
import { browserRows, connectorRows, httpRows, roleRows } from './rows/other-interfaces.ts';
import { stepRows } from './rows/steps.ts';
import { totalRows } from './rows/totals.ts';

/** The rows run in this order. Those that know the prices of all items come first, and those that enable steps last. */
export const table: readonly Row[] = [
  ...[
    ...functionRows,
    ...totalRows,
    ...crudRows,
    ...connectorRows,
    ...roleRows,
    ...httpRows,
    ...browserRows,
    ...liveRows,
  ],
  ...[...commandRows, ...backgroundRows, ...stepRows, statusRow, ...exampleRows],
];

const PLAIN_CASES = new Set(['fn-get', 'fn-update', 'crud-get', 'crud-insert', 'route-get']);

interface WarmUp {
  readonly rows: readonly Row[];
  /** Each row runs in rounds of `seconds`, until it has made this many operations. */
  readonly operations: number;
  readonly seconds: number;
}

/**
 * These run before any measurement, also with `--only`. V8 first sees the variety of a real application, and then compiles
 * the paths that all rows share. That takes a number of calls rather than a time, and a cold baseline would flatter every
 * row that is compared with it.
 */
export const warmUps: readonly WarmUp[] = [
  { rows: [...functionRows, ...totalRows, ...crudRows], operations: 1, seconds: 0.1 },
  { rows: table.filter(({ name }) => PLAIN_CASES.has(name)), operations: 50_000, seconds: 0.5 },
];
