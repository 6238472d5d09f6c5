/** Implements `tonearm import SPACE FILE`. */

import path from 'node:path';
import { CommandError } from '../command-error.ts';
import { findTarget, type TargetOptions } from '../connection/admin-target.ts';
import type { Console } from '../console.ts';
import { Crud } from './crud.ts';
import { SPACE_KEY } from './fields.ts';
import { type CsvOptions, detectLayout } from './formats/csv-layout.ts';
import { readCsv } from './formats/csv-rows.ts';
import { type Format, formatOfName, readDelimiter } from './formats/file-format.ts';
import { readJsonLines } from './formats/json-lines.ts';
import { TextInput } from './formats/text-input.ts';
import { Load, type LoadOptions } from './load/load-rows.ts';
import { RejectedFile } from './load/rejected-file.ts';
import { Notes, type Setting } from './notes.ts';
import { RemoteSpace } from './remote-space.ts';
import { type ReportOptions, reportImport } from './report.ts';

export interface CommonImportOptions extends TargetOptions, LoadOptions, ReportOptions {
  readonly group: string;
  readonly rejected?: string;
}

export interface ImportOptions extends CommonImportOptions, CsvOptions {
  readonly format?: Format;
  readonly encoding?: string;
}

const CSV_OPTIONS = {
  delimiter: '--delimiter',
  quoting: '--quoting',
  null: '--null',
  columns: '--columns',
  headerLine: '--header-line',
} as const;

export async function importFile(
  args: readonly string[],
  options: ImportOptions,
  console: Console,
): Promise<void> {
  const [name, file] = args;
  if (name === undefined || file === undefined || args.length > 2)
    throw new CommandError(
      'specify a space and one file, as in "tonearm import customer customers.csv", or use --from',
      2,
    );
  const delimiter = readDelimiter(options.delimiter);
  if (options.rejected !== undefined) RejectedFile.requireFolder(path.dirname(options.rejected));
  const notes = new Notes();
  await using input = await TextInput.open(file, options.encoding);
  const crud = new Crud(await findTarget(options, process.env), options.group);
  const space = await RemoteSpace.open(crud, name, 'write');
  const format = chooseFormat(input, options.format);
  if (format.value === 'jsonl') requireNoCsvOptions(input, options);
  const source =
    format.value === 'csv'
      ? readCsv(input, space, await detectLayout(input, space, { ...options, delimiter }))
      : await readJsonLines(input, space, options);
  notes.showSettings(input.name, { format, encoding: input.encoding, ...source.settings });
  const rejectedPath = options.rejected ?? RejectedFile.nameFor(name, format.value);
  const load = new Load(space, { ...options, rejectedPath }, notes);
  const loaded = await load.run(source);
  load.finish();
  const otherSpaces = source.filter.leftOut(input.name);
  const { settings, warnings } = notes;
  reportImport([{ ...loaded, otherSpaces }], options, console, { settings, warnings });
}

function requireNoCsvOptions({ name }: TextInput, options: CsvOptions): void {
  const given = Object.entries(CSV_OPTIONS).flatMap(([key, flag]) =>
    options[key as keyof typeof CSV_OPTIONS] === undefined ? [] : [flag],
  );
  if (given.length > 0)
    throw new CommandError(
      `${name} is read as JSON Lines, which has no use for ${given.join(' and ')}. Leave that out, or give --format csv.`,
      2,
    );
}

function chooseFormat({ name, sample }: TextInput, given: Format | undefined): Setting<Format> {
  if (given !== undefined) return { value: given, source: 'option' };
  // `tonearm key export` writes JSON Lines into a file of any name.
  if (sample.startsWith(`{"${SPACE_KEY}":`))
    return { value: 'jsonl', source: 'detected', note: 'from the first line' };
  const named = formatOfName(name);
  if (named !== undefined)
    return { value: named, source: 'detected', note: "from the file's name" };
  const isJson = /^\s*(?:\{|\/\/ "\$error)/.test(sample);
  return { value: isJson ? 'jsonl' : 'csv', source: 'detected', note: 'from the first line' };
}
