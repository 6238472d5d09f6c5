/** `tonearm import SPACE FILE`. */
import path from 'node:path';
import { CommandError } from '../command-error.ts';
import { findTarget, type TargetOptions } from '../commands/admin-target.ts';
import { type Console, notify } from '../console.ts';
import type { CsvOptions } from './formats/csv-layout.ts';
import { readCsv } from './formats/csv-rows.ts';
import { type Format, formatOfName, readDelimiter } from './formats/file-format.ts';
import { readJsonLines } from './formats/json-lines.ts';
import { openText } from './formats/text-input.ts';
import { type LoadOptions, loadRows } from './load-rows.ts';
import { RejectedFile } from './rejected-file.ts';
import { Crud } from './remote-space.ts';
import { type ReportOptions, reportImport } from './report.ts';

export interface CommonImportOptions extends TargetOptions, LoadOptions, ReportOptions {
  readonly group: string;
  readonly rejected?: string;
}

export interface ImportOptions extends CommonImportOptions, CsvOptions {
  readonly format?: Format;
  readonly encoding?: string;
}

export async function importFile(
  args: readonly string[],
  options: ImportOptions,
  console: Console,
): Promise<void> {
  const [name, file] = args;
  if (name === undefined || file === undefined || args.length > 2)
    throw new CommandError(
      'name a space and one file, as in "tonearm import customer customers.csv", or use --from',
      2,
    );
  const delimiter = readDelimiter(options.delimiter);
  if (options.rejected !== undefined) RejectedFile.requireFolder(path.dirname(options.rejected));
  const input = await openText(file, options.encoding);
  const space = await new Crud(await findTarget(options, process.env), options.group).open(name);
  const guessed = input.sample.trimStart().startsWith('{') ? 'jsonl' : 'csv';
  const format = options.format ?? formatOfName(file) ?? guessed;
  const source =
    format === 'csv'
      ? readCsv(input, space, { ...options, delimiter }, notify)
      : readJsonLines(input, space, notify);
  const rejectedPath = options.rejected ?? RejectedFile.nameFor(name, format);
  reportImport([await loadRows(space, source, { ...options, rejectedPath })], options, console);
}
