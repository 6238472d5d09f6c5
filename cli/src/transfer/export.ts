/** Implements `tonearm export`. */
import { createWriteStream, realpathSync, renameSync, rmSync, statSync } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { CommandError } from '../command-error.ts';
import { findTarget, type TargetOptions } from '../connection/admin-target.ts';
import { type Console, notify } from '../console.ts';
import { Crud } from './crud.ts';
import { csvWriter } from './formats/csv-text.ts';
import { type Format, formatOfName, type RowWriter, readDelimiter } from './formats/file-format.ts';
import { jsonLinesWriter } from './formats/json-text.ts';
import { countRows, Progress } from './progress.ts';
import { RemoteSpace } from './remote-space.ts';

export interface ExportOptions extends TargetOptions {
  readonly group: string;
  readonly output: 'table' | 'json';
  readonly format?: Format;
  readonly delimiter?: string;
  readonly bom?: boolean;
  readonly lossy?: boolean;
}

export async function exportSpace(
  name: string,
  file: string,
  options: ExportOptions,
  console: Console,
): Promise<void> {
  const { format, delimiter } = chooseFormat(file, options);
  const crud = new Crud(await findTarget(options, process.env), options.group);
  const space = await RemoteSpace.open(crud, name);
  const writer: RowWriter =
    format === 'csv'
      ? csvWriter(space, delimiter, options.bom === true, options.lossy)
      : jsonLinesWriter(space);
  const total = await space.length();
  let rows = 0;
  async function* text(): AsyncGenerator<string | Buffer> {
    using progress = new Progress(name);
    yield writer.header;
    for await (const page of space.pages()) {
      yield writer.lines(page);
      rows += page.length;
      progress.show(rows, rows / Math.max(total, 1));
    }
  }
  await (file === '-' ? pipeline(text, process.stdout, { end: false }) : save(file, text));
  for (const warning of writer.warnings()) notify(`Warning: ${warning}`);
  const summary =
    options.output === 'json'
      ? JSON.stringify({ space: name, rows, file, format, warnings: writer.warnings() }, null, 2)
      : `${name}: ${countRows(rows)} exported${file === '-' ? '' : ` to ${file}`}.`;
  if (file === '-') notify(summary);
  else console.line(summary);
}

function chooseFormat(file: string, options: ExportOptions): { format: Format; delimiter: string } {
  const format = options.format ?? (file === '-' ? 'jsonl' : formatOfName(file));
  if (format === undefined)
    throw new CommandError(
      `name the file *.csv or *.jsonl, or give --format for ${file}. For Parquet or several spaces, give --folder.`,
      2,
    );
  if (format !== 'csv' && (options.delimiter ?? options.bom ?? options.lossy) !== undefined)
    throw new CommandError('--delimiter, --bom and --lossy need --format csv', 2);
  return {
    format,
    delimiter: readDelimiter(options.delimiter) ?? (/\.tsv$/i.test(file) ? '\t' : ','),
  };
}

/** Writes the export to a temporary file and then renames it, so that a failed export leaves an earlier file intact. */
export async function save(
  file: string,
  text: () => AsyncIterable<string | Buffer> | Iterable<string>,
  mode = 0o666,
): Promise<void> {
  const present = statSync(file, { throwIfNoEntry: false });
  if (present?.isFile() === false) return pipeline(text, createWriteStream(file));
  const final = present === undefined ? file : realpathSync(file);
  const partial = `${final}.${process.pid}.partial`;
  try {
    await pipeline(text, createWriteStream(partial, { mode: present?.mode ?? mode, flush: true }));
    renameSync(partial, final);
  } catch (error) {
    rmSync(partial, { force: true });
    throw new CommandError(`${file} was not written: ${(error as Error).message}`);
  }
}
