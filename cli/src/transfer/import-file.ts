/** Implements `tonearm import SPACE FILE`. */

import path from 'node:path';
import { CommandError } from '../command-error.ts';
import { findTarget, type TargetOptions } from '../connection/admin-target.ts';
import { type Console, notify } from '../console.ts';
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

const CSV_OPTIONS = [
  'delimiter',
  'quoting',
  'null',
  'decimal',
  'dateOrder',
  'century',
  'columns',
  'headerLine',
] as const;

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
  await using input = await TextInput.open(file, options.encoding, notes);
  const crud = new Crud(await findTarget(options, process.env), options.group);
  const space = await RemoteSpace.open(crud, name);
  const format = chooseFormat(input, options.format);
  const layout =
    format.value === 'csv'
      ? await detectLayout(input, space, { ...options, delimiter }, notes)
      : undefined;
  notes.showSettings(input.name, { format, encoding: input.encoding, ...layout?.settings });
  const unused = CSV_OPTIONS.filter(
    (option) => layout === undefined && options[option] !== undefined,
  );
  if (unused.length > 0) notes.warn(`JSON Lines ignores the CSV settings: ${unused.join(', ')}`);
  const source =
    layout === undefined
      ? await readJsonLines(input, space, options, notes)
      : readCsv(input, space, layout, notes);
  const rejectedPath = options.rejected ?? RejectedFile.nameFor(name, format.value);
  const load = new Load(space, { ...options, rejectedPath }, notes);
  const loaded = await load.run(source);
  load.finish();
  const otherSpaces = source.filter.leftOut(input.name);
  const binary = source.binaries.setting();
  if (binary !== undefined) notes.settings['binary'] = binary;
  if (options.dryRun !== true) explainAssumptions(notes);
  const { settings, warnings } = notes;
  reportImport([{ ...loaded, otherSpaces }], options, console, { settings, warnings });
}

function explainAssumptions({ settings }: Notes): void {
  if (Object.values(settings).some(({ source }) => source === 'assumed'))
    notify(
      'If an assumed setting was wrong, import the file again with the right option and --on-conflict replace. Rows whose key was misread must be deleted.',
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
  const isJson = /^\s*(?:\{|\/\/ "\$error")/.test(sample);
  return { value: isJson ? 'jsonl' : 'csv', source: 'detected', note: 'from the first line' };
}
