/**
 * Finds the delimiter and the header of a CSV file in its first lines. The caller prefixes errors with the file's name.
 */
import { didYouMean } from '@tonearm/runtime/wire';
import { CommandError } from '../../command-error.ts';
import {
  ERROR_KEY,
  findField,
  isRequired,
  isSpaceKey,
  namesOf,
  quoted,
  type SpaceShape,
} from '../fields.ts';
import {
  type Cell,
  type CsvRecord,
  CsvSyntaxError,
  type Dialect,
  isBlank,
  type Quoting,
  RecordSplitter,
  unguard,
} from './csv-records.ts';
import { clueOf, NUMERIC_TYPES } from './numbers.ts';

export interface HeaderOptions {
  readonly delimiter?: string | undefined;
  readonly quoting?: Quoting | undefined;
  /**
   * The value of `--columns`: field names separated by commas. It is needed if the file has no header, or if the names
   * in its header are not those of the space's fields.
   */
  readonly columns?: string | undefined;
  readonly headerLine?: number | undefined;
  /** Rejects what has two readings, instead of taking the usual one with a warning. */
  readonly strict?: boolean | undefined;
}

export interface Header {
  readonly delimiter: string;
  /** Whether another delimiter splits the file equally well. */
  readonly isDelimiterAssumed: boolean;
  /** The line on which the header starts, or 0 if the file has none. */
  readonly line: number;
  readonly names: readonly string[];
  /** For each CSV column, the position of the space's field that it fills, or undefined if the column is ignored. */
  readonly columns: readonly (number | undefined)[];
  /** The non-blank rows above the header. */
  readonly above: readonly CsvRecord[];
  readonly warnings: readonly string[];
}

type SearchOptions = HeaderOptions & { readonly usualDelimiter?: string | undefined };

interface Candidate extends Pick<Header, 'delimiter' | 'line' | 'names'> {
  readonly records: readonly CsvRecord[];
  readonly score: number;
}

const DELIMITERS = [',', ';', '\t', '|'];
const HEADER_RECORDS_MAX = 50;

/**
 * Finds the delimiter and the header in `sample`, the start of a CSV file. `usualDelimiter` is the delimiter that the
 * file's extension suggests, such as a tab for `.tsv`.
 */
export function findHeader(sample: string, space: SpaceShape, options: SearchOptions): Header {
  const declared = options.delimiter ?? /^"?sep=([^"\r\n])"?\s*[\r\n]/i.exec(sample)?.[1];
  const candidates = (declared === undefined ? DELIMITERS : [declared])
    .map((delimiter) => candidateOf(sample, delimiter, space, options))
    .toSorted((a, b) => b.score - a.score);
  const tied = candidates.filter(({ score }) => score === candidates[0]?.score);
  const { best, warning } = breakTie(tied, space, options);
  if (sample.trim() === '') throw new CommandError('is empty');
  if (best === undefined || (best.score === 0 && options.columns === undefined))
    throw new CommandError(
      `has no header with the fields of ${space.name} (${namesOf(space.fields).join(', ')}). Add one, or name the columns with --columns.`,
    );
  const { delimiter, line, names, records } = best;
  const columns = names.map((name) =>
    isErrorColumn(name) ? undefined : findField(space.fields, name),
  );
  const above = records.filter(
    (one) =>
      one.line < line && !one.cells.every(isBlank) && !/^(sep=|```)/i.test(one.cells[0] ?? ''),
  );
  const unknown = names.filter(
    (name, at) =>
      columns[at] === undefined && name !== '' && !isSpaceKey(name) && !isErrorColumn(name),
  );
  const absent = namesOf(space.fields.filter((_, at) => !columns.includes(at)));
  const ignored = unknown.map(
    (name) =>
      `the column ${quoted(name)} is ignored, because ${space.name} has no such field${didYouMean(name, absent)}`,
  );
  requireColumns(space, columns, ignored);
  const warnings = [
    ...(warning === undefined ? [] : [warning]),
    ...above.map(
      ({ cells }) => `a row above the header is ignored: ${quoted(cells.join(' ').trim())}`,
    ),
    ...ignored,
    ...(options.columns === undefined ? unnamedColumns(best) : []),
  ];
  const isDelimiterAssumed = warning !== undefined;
  return { delimiter, isDelimiterAssumed, line, names, columns, above, warnings };
}

/** Chooses among the delimiters with the best score: by the file's extension, then by the fields' types. */
function breakTie(
  tied: readonly Candidate[],
  space: SpaceShape,
  { usualDelimiter, strict = false }: SearchOptions,
): { readonly best: Candidate | undefined; readonly warning?: string } {
  const usual = tied.find(({ delimiter }) => delimiter === usualDelimiter);
  const rivals = tied.filter((one) => one.names.length > 1 && one.score > 0);
  if (usual !== undefined || rivals.length < 2) return { best: usual ?? tied[0] };
  const doubt = `can be split at ${rivals.map((one) => quoted(one.delimiter)).join(' or ')}`;
  if (strict) throw new CommandError(`${doubt}: give --delimiter`);
  const [best] = rivals.toSorted(
    (a, b) => countNumbers(b, space) - countNumbers(a, space) || rankOf(a) - rankOf(b),
  );
  const warning = `the file ${doubt}, and is split at ${quoted(best?.delimiter ?? '')}. Give --delimiter to change or confirm that.`;
  return { best, warning };
}

/** Counts the cells that are numbers and belong to a numeric field. */
function countNumbers({ names, records }: Candidate, { fields }: SpaceShape): number {
  const types = names.map((name) => fields[findField(fields, name) ?? -1]?.type ?? '');
  const fits = (cell: Cell, at: number): boolean =>
    NUMERIC_TYPES.includes(types[at] ?? '') && clueOf(cell ?? '') !== undefined;
  return records.flatMap(({ cells }) => cells.filter(fits)).length;
}

/** A tab comes first, because values rarely have one. Commas that all stand between digits may be decimal marks. */
function rankOf({ delimiter, records }: Candidate): number {
  if (delimiter === '\t') return -1;
  return delimiter === ',' && !records.some(({ cells }) => /\D,|,\D/.test(cells.join())) ? 1 : 0;
}

/**
 * Whether `name` is that of the `$error` column, which says why each row was rejected and comes first in a file of
 * rejected rows. The name may continue with `?` and the CSV settings with which that file was written.
 */
export function isErrorColumn(name: string | undefined): boolean {
  return name === ERROR_KEY || name?.startsWith(`${ERROR_KEY}?`) === true;
}

/** Returns a function that finds a record's `$space`. It returns undefined if the record names no space. */
export function spaceCellOf({ names }: Header): (record: CsvRecord) => string | undefined {
  const at = names.findIndex(isSpaceKey);
  return ({ cells }) => (at === -1 || isBlank(cells[at]) ? undefined : unguard(cells[at] ?? ''));
}

function unnamedColumns({ names, records, line }: Candidate): string[] {
  const hasValues = (at: number): boolean =>
    records.some((one) => one.line > line && !isBlank(one.cells[at]));
  return names.flatMap((name, at) =>
    name === '' && hasValues(at) ? [`column ${at + 1} is ignored, because it has no name`] : [],
  );
}

/**
 * Reads the sample with one delimiter, and scores the header that it finds.
 *
 * The quoting style of a TSV file is not known yet. If its quotes are plain data, reading them as CSV quotes could
 * merge the header into one long cell. TSV is therefore read both with and without quoting, and the better score wins.
 */
function candidateOf(
  sample: string,
  delimiter: string,
  space: SpaceShape,
  options: HeaderOptions,
): Candidate {
  const read = (quoting: Quoting): Candidate => {
    const records = firstRecords(sample, { delimiter, quoting });
    return { delimiter, records, ...headerIn(records, space, options) };
  };
  const usual = read(options.quoting ?? 'csv');
  const literal = delimiter === '\t' && options.quoting === undefined ? read('none') : usual;
  return literal.score > usual.score ? literal : usual;
}

/**
 * Picks the header among the first records. The score tells how likely it is that the file was split correctly.
 * - Normally, the header is the record that names the most fields of the space. The score is the number of those
 * fields.
 * - With `columns`, the names come from that option. The score is the number of records that have one cell per name.
 */
function headerIn(
  records: readonly CsvRecord[],
  space: SpaceShape,
  { columns, headerLine }: HeaderOptions,
): Pick<Candidate, 'line' | 'names' | 'score'> {
  const namesIn = ({ cells }: CsvRecord): string[] =>
    cells.map((cell) => unguard(cell ?? '').trim());
  const fieldsIn = (names: readonly string[]): number[] =>
    names.flatMap((name) => findField(space.fields, name) ?? []);
  if (columns !== undefined) {
    const names = columns.split(',').map((name) => name.trim());
    const [first] = records;
    const given = fieldsIn(names).join();
    const isRepeated =
      first !== undefined && given !== '' && fieldsIn(namesIn(first)).join() === given;
    const score = records.filter(({ cells }) => cells.length === names.length).length;
    return { line: headerLine ?? (isRepeated ? 1 : 0), names, score };
  }
  const headers = records
    .filter(({ line }) => line === (headerLine ?? line))
    .map((record) => {
      const names = namesIn(record);
      return { line: record.line, names, score: new Set(fieldsIn(names)).size };
    });
  return headers.toSorted((a, b) => b.score - a.score)[0] ?? { line: 0, names: [], score: 0 };
}

/** Returns the records before the first syntax error, which a wrong delimiter or the end of the sample may cause. */
function firstRecords(sample: string, dialect: Dialect): readonly CsvRecord[] {
  const splitter = new RecordSplitter(dialect);
  const records: CsvRecord[] = [];
  const step = 4096;
  try {
    for (let at = 0; at < sample.length && records.length < HEADER_RECORDS_MAX; at += step)
      splitter.push(sample.slice(at, at + step), at + step >= sample.length, records);
  } catch (error) {
    if (!(error instanceof CsvSyntaxError)) throw error;
  }
  return records.slice(0, HEADER_RECORDS_MAX);
}

function requireColumns(
  space: SpaceShape,
  columns: Header['columns'],
  ignored: readonly string[],
): void {
  const twice = space.fields.find((_, at) => columns.indexOf(at) !== columns.lastIndexOf(at));
  if (twice !== undefined) throw new CommandError(`has two columns for the field "${twice.name}"`);
  const required = space.fields.filter((_, at) => !columns.includes(at) && isRequired(space, at));
  if (required.length === 0) return;
  const missing = `has no column for ${namesOf(required).map(quoted).join(', ')}, which ${space.name} requires`;
  throw new CommandError([missing, ...ignored].join('\n  '));
}
