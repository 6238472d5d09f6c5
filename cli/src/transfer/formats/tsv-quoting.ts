/**
 * Detects the quoting style of a TSV file. Spreadsheets put cells in quotes, databases write backslash escapes, and
 * other tools do neither. The whole file is parsed in each style that it may have. If two plausible styles would give
 * different rows, the spreadsheet's is taken with a warning. A file with the marks of both stops the import.
 */
import { CommandError } from '../../command-error.ts';
import type { Setting } from '../notes.ts';
import type { Header } from './csv-header.ts';
import {
  type CsvRecord,
  CsvSyntaxError,
  isBlank,
  needsQuotes,
  type Quoting,
  recordsOf,
} from './csv-records.ts';

/**
 * The result of parsing the file with one quoting style. `marks` maps each clue about the style, such as a backslash
 * escape or a quoted cell, to the first line on which it was seen.
 */
interface Reading {
  /** The number of records whose cell count differs from the header's. */
  misfits: number;
  isBroken: boolean;
  readonly marks: Partial<Record<Mark, number>>;
}

type Mark =
  | (
      | 'quotedHeader'
      | 'doubledQuote'
      | 'quotedLines'
      | 'neededQuotes'
      | 'needlessQuotes'
      | 'strayQuote'
    )
  | ('null' | 'escape' | 'noEscape' | 'lastBackslash');

/** The escapes that PostgreSQL, MySQL and ClickHouse write. */
const ESCAPE = /\\[\\'0bfnrtv]/g;

const NOTES: Readonly<Record<Quoting, string>> = {
  csv: 'spaces around a cell without quotes are removed, and an empty cell is null',
  backslash: 'quotes are data, and \\N is null',
  none: 'quotes and backslashes are data, and an empty cell is null',
};

/** Something in the file that has two readings. `taken` says which one the import uses. */
interface Doubt {
  readonly line: number | undefined;
  readonly what: string;
  readonly taken: string;
}

interface Verdict {
  readonly value: Quoting;
  readonly doubts?: readonly Doubt[];
}

const BACKSLASH = 'a backslash that may start an escape';
const QUOTES = 'quotes that may be part of a value';
const QUOTES_REMOVED = 'the quotes around cells are removed';
const ADVICE =
  'Give --quoting backslash if PostgreSQL, MySQL or ClickHouse wrote it, --quoting csv if a spreadsheet did, or --quoting none to keep every character.';

export interface DetectedQuoting {
  readonly setting: Setting<Quoting>;
  readonly warning?: string | undefined;
}

/**
 * Detects the quoting style of a TSV file. `isExport` means that the header is the one that `tonearm export` writes.
 * The caller prefixes errors with the file's name.
 */
export async function detectQuoting(
  chunks: () => AsyncIterable<string>,
  header: Header,
  { isExport, isStrict }: { readonly isExport: boolean; readonly isStrict: boolean },
): Promise<DetectedQuoting> {
  const csv = await read(chunks(), header, 'csv');
  const marks = Object.keys(csv.marks);
  if (!csv.isBroken && marks.every((mark) => mark === 'strayQuote'))
    return { setting: { value: 'csv', source: 'default', note: NOTES.csv } };
  const none = await read(chunks(), header, 'none');
  const hasEscapedBreaks =
    none.marks.lastBackslash !== undefined &&
    (await read(chunks(), header, 'backslash').then(
      ({ misfits, isBroken }) =>
        !isBroken &&
        misfits < none.misfits &&
        (csv.isBroken || misfits < csv.misfits || csv.marks.null !== undefined),
    ));
  const verdict: Verdict = hasEscapedBreaks ? { value: 'backslash' } : judge(csv, none, isExport);
  const { value, doubts = [] } = verdict;
  const [doubt] = doubts;
  if (doubt !== undefined && isStrict) throw unclear(doubt.line, doubt.what);
  const remarks = [...doubts, ...remarksOn(verdict, csv, isExport || isProvenCsv(csv, none))];
  const source = doubt === undefined ? 'detected' : 'assumed';
  return { setting: { value, source, note: NOTES[value] }, warning: warningOf(remarks) };
}

/** Returns the quotes whose reading is likely enough for `--strict`, but not proven. */
function remarksOn({ value, doubts }: Verdict, csv: Reading, isCsv: boolean): readonly Doubt[] {
  const { neededQuotes, needlessQuotes, quotedLines } = csv.marks;
  const line = neededQuotes ?? needlessQuotes ?? quotedLines;
  if (line === undefined || doubts?.some(({ what }) => what !== BACKSLASH) === true) return [];
  if (value === 'none' && !csv.isBroken) return [{ line, what: QUOTES, taken: 'quotes are kept' }];
  return value === 'csv' && !isCsv ? [{ line, what: QUOTES, taken: QUOTES_REMOVED }] : [];
}

function warningOf(doubts: readonly Doubt[]): string | undefined {
  if (doubts.length === 0) return undefined;
  const parts = doubts.map(({ line, what, taken }) => `${what} on line ${line} (${taken})`);
  return `the file has ${parts.join(', and ')}. ${ADVICE}`;
}

function isProvenCsv({ marks, isBroken, misfits }: Reading, none: Reading): boolean {
  return (
    (marks.quotedHeader ?? marks.doubledQuote) !== undefined ||
    (!isBroken && misfits < none.misfits)
  );
}

function judge(csv: Reading, none: Reading, isExport: boolean): Verdict {
  const fitsCsv = !csv.isBroken && csv.misfits <= none.misfits && !mergesRows(csv, none);
  if (fitsCsv && isProvenCsv(csv, none)) {
    if (csv.marks.null === undefined) return { value: 'csv' };
    throw unclear(csv.marks.null, 'both cells in quotes and \\N');
  }
  // If the file parses as quoted CSV, only backslashes outside quotes count as escapes, because those inside are data.
  const { marks } = fitsCsv ? csv : none;
  const isLiteral = (marks.noEscape ?? marks.lastBackslash) !== undefined;
  if (marks.null !== undefined) {
    if (isLiteral) throw unclear(marks.null, 'both a backslash that is not an escape and \\N');
    return { value: 'backslash' };
  }
  const verdict = fitsCsv ? judgeQuotes(csv, isExport) : judgeMisfit(csv, none, isExport);
  return isLiteral ? verdict : withEscapeDoubt(verdict, marks.escape);
}

function withEscapeDoubt(verdict: Verdict, line: number | undefined): Verdict {
  if (line === undefined) return verdict;
  const doubt = { line, what: BACKSLASH, taken: 'backslashes are kept' };
  return { ...verdict, doubts: [doubt, ...(verdict.doubts ?? [])] };
}

/**
 * Whether treating quotes as CSV quoting might wrongly merge rows. That is so if a quoted cell spans several lines, yet
 * each of those lines has the right number of cells to be a row by itself.
 */
function mergesRows(csv: Reading, none: Reading): boolean {
  return csv.marks.quotedLines !== undefined && none.misfits === 0;
}

/** Chooses the quoting of a file that does not parse cleanly as quoted CSV. */
function judgeMisfit(csv: Reading, none: Reading, isExport: boolean): Verdict {
  const isProven = isProvenCsv(csv, none);
  // For a CSV file with a syntax error, `csv` is still returned, so that the import reports that error.
  if (csv.isBroken && (isProven || none.misfits > 0)) return { value: 'csv' };
  const mayHaveQuotes = isExport || isProven || csv.marks.neededQuotes !== undefined;
  if (mergesRows(csv, none) && mayHaveQuotes) return judgeQuotedLines(csv);
  return { value: isProven ? 'csv' : 'none' };
}

function judgeQuotedLines({ marks, isBroken, misfits }: Reading): Verdict {
  const [line, what] = [marks.quotedLines, 'a quote that may start a cell of several lines'];
  if (isBroken || misfits > 0 || marks.strayQuote !== undefined) throw unclear(line, what);
  return { value: 'csv', doubts: [{ line, what, taken: 'these lines are read as one row' }] };
}

function judgeQuotes({ marks }: Reading, isExport: boolean): Verdict {
  const { neededQuotes, needlessQuotes, strayQuote } = marks;
  const line = needlessQuotes ?? neededQuotes;
  if (line === undefined) return { value: 'csv' };
  if (strayQuote === undefined && (needlessQuotes === undefined || isExport))
    return { value: 'csv' };
  if (strayQuote !== undefined && neededQuotes === undefined) return { value: 'none' };
  return { value: 'csv', doubts: [{ line, what: QUOTES, taken: QUOTES_REMOVED }] };
}

function unclear(line: number | undefined, what: string): CommandError {
  return new CommandError(`has ${what} on line ${line}. ${ADVICE}`);
}

async function read(
  chunks: AsyncIterable<string>,
  header: Header,
  quoting: Quoting,
): Promise<Reading> {
  const reading: Reading = { misfits: 0, isBroken: false, marks: {} };
  try {
    for await (const records of recordsOf(chunks, { delimiter: '\t', quoting }))
      for (const record of records) note(reading, record, header);
  } catch (error) {
    if (!(error instanceof CsvSyntaxError)) throw error;
    reading.isBroken = true;
  }
  return reading;
}

function note(reading: Reading, { cells, quoted, line }: CsvRecord, header: Header): void {
  const { marks } = reading;
  if (line === header.line && quoted.length > 0) marks.quotedHeader = line;
  if (line <= header.line || cells.every(isBlank) || (cells.length === 1 && cells[0] === '\\.'))
    return;
  if (cells.length !== header.names.length) reading.misfits++;
  markCells(marks, { cells, quoted, line });
}

function markCells(marks: Reading['marks'], { cells, quoted, line }: CsvRecord): void {
  for (const [at, cell] of cells.entries()) {
    if (cell === null) continue;
    if (quoted.includes(at)) marks[markOfQuoted(cell)] ??= line;
    else {
      if (cell.includes('"')) marks.strayQuote ??= line;
      if (cell.includes('\\')) marks[markOfBackslash(cell)] ??= line;
    }
  }
}

function markOfQuoted(cell: string): Mark {
  if (/[\r\n]/.test(cell) && cell.includes('\t')) return 'quotedLines';
  if (cell.includes('"')) return 'doubledQuote';
  return needsQuotes(cell, '\t') ? 'neededQuotes' : 'needlessQuotes';
}

function markOfBackslash(cell: string): Mark {
  if (cell === '\\N') return 'null';
  const rest = cell.replaceAll(ESCAPE, '');
  if (!rest.includes('\\')) return 'escape';
  // A backslash at the end of a cell is a separate clue. MySQL writes a backslash before a tab or line feed inside a
  // value, so the cell may not really end there.
  return rest.indexOf('\\') === rest.length - 1 ? 'lastBackslash' : 'noEscape';
}
