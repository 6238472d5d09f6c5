/** The result of an import. */

import { CommandError } from '../command-error.ts';
import type { Console } from '../console.ts';
import { describeSpaces } from './formats/space-filter.ts';
import type { Loaded } from './load/load-rows.ts';
import { countRows } from './progress.ts';

export interface ReportOptions {
  readonly output: 'table' | 'json';
  readonly dryRun?: boolean;
}

/** `otherSpaces` counts the rows of the input that name another space, by that space. */
type Reported = Loaded & { readonly otherSpaces?: Readonly<Record<string, number>> | undefined };

/** Prints the result of an import, and then throws if any row was rejected. `more` is added to the JSON output. */
export function reportImport(
  spaces: readonly Reported[],
  { output, dryRun = false }: ReportOptions,
  console: Console,
  more: object = {},
): void {
  if (output === 'json') console.line(JSON.stringify({ dryRun, spaces, ...more }, null, 2));
  else {
    for (const { space, imported, skipped, otherSpaces = {} } of spaces) {
      const done = dryRun ? 'passed the checks; nothing was written' : 'imported';
      const existing = skipped === 0 ? '' : `, ${countRows(skipped)} skipped as duplicates`;
      console.line(`${space}: ${countRows(imported)} ${done}${existing}.`);
      const others = describeSpaces(otherSpaces);
      if (others !== '')
        console.line(`Not imported, because "$space" names another space: ${others}.`);
    }
  }
  const problems = spaces
    .filter(({ rejected }) => rejected > 0)
    .flatMap(({ space, rejected, rejectedFiles, errors }) => [
      `${space}: ${countRows(rejected)} rejected, and saved with the reasons in ${rejectedFiles.join(', ')}`,
      ...errors.map((error) => `  ${error}`),
    ]);
  if (problems.length > 0) throw new CommandError(problems.join('\n'));
}
