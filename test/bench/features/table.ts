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

/** These run briefly before any other work on the cluster, so that a row finds the same compiled code with `--only`. */
export const warmUpRows: readonly Row[] = [...functionRows, ...crudRows];

/** The rows run in this order. Those that know the prices of all items come first, and those that enable steps last. */
export const table: readonly Row[] = [
  ...[...warmUpRows, ...connectorRows, ...roleRows, ...httpRows, ...browserRows, ...liveRows],
  ...[...commandRows, ...backgroundRows, ...stepRows, statusRow, ...exampleRows],
];
