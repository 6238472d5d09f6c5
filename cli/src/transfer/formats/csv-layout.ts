/** Finds the delimiter, the header and the decimal mark of a CSV file in its first lines. */
import { suggest } from '@tonearm/runtime/wire';
import { parse } from 'csv-parse/sync';
import { CommandError } from '../../command-error.ts';
import { ERROR_KEY, findField, isRequired, namesOf, quoted, type SpaceShape } from '../fields.ts';
import { type Cell, isBlank, parserOptions, unguard } from './csv-records.ts';
import { type DecimalMark, detectMark } from './numbers.ts';

export interface CsvOptions {
  readonly delimiter?: string | undefined;
  readonly decimal?: 'point' | 'comma';
  /** Field names separated by commas, for a file without a header. */
  readonly columns?: string;
}

export interface CsvLayout {
  readonly delimiter: string;
  /** The header and the records above it. */
  readonly skippedRecords: number;
  readonly header: readonly string[];
  /** The position of each column's field; undefined for a column that is ignored. */
  readonly columns: readonly (number | undefined)[];
  readonly mark: DecimalMark;
  readonly warnings: readonly string[];
}

interface Table {
  readonly delimiter: string;
  readonly skippedRecords: number;
  readonly header: readonly string[];
  readonly score: number;
}

const DELIMITERS = [',', ';', '\t', '|'];
const HEADER_RECORDS_MAX = 50;
const SAMPLE_RECORDS = 2000;
const NUMERIC = ['unsigned', 'integer', 'number', 'double', 'decimal'];

/** Throws a `CommandError` whose message follows the file's name. */
export function detectLayout(sample: string, space: SpaceShape, options: CsvOptions): CsvLayout {
  const declared = options.delimiter ?? /^"?sep=([^"\r\n])"?\s*[\r\n]/i.exec(sample)?.[1];
  const [table] = (declared === undefined ? DELIMITERS : [declared])
    .map((delimiter) => tableOf(sample, delimiter, space, options.columns))
    .toSorted((a, b) => b.score - a.score);
  if (table === undefined || (table.score === 0 && options.columns === undefined)) {
    throw new CommandError(
      sample.trim() === ''
        ? 'is empty'
        : `has no header with the fields of ${space.name} (${namesOf(space.fields).join(', ')}). Add one, or name the columns with --columns.`,
    );
  }
  const { delimiter, skippedRecords, header } = table;
  const columns = header.map((name) =>
    name === ERROR_KEY ? undefined : findField(space.fields, name),
  );
  const unknown = header.filter(
    (name, at) => columns[at] === undefined && name !== '' && name !== ERROR_KEY,
  );
  requireColumns(space, columns, unknown);
  const records = recordsOf(sample, delimiter, SAMPLE_RECORDS);
  const above = records
    .slice(0, Math.max(0, skippedRecords - 1))
    .filter((cells) => !cells.every(isBlank) && !/^(sep=|```)/i.test(cells[0] ?? ''));
  const numbers = records
    .slice(skippedRecords)
    .flatMap((cells) =>
      columns.flatMap((at, column) =>
        at !== undefined && NUMERIC.includes(space.fields[at]?.type ?? '')
          ? (cells[column] ?? [])
          : [],
      ),
    );
  return {
    delimiter,
    skippedRecords,
    header,
    columns,
    mark: options.decimal ?? detectMark(numbers) ?? (delimiter === ';' ? 'unsure' : 'plain'),
    warnings: [
      ...above.map(
        (cells) => `a row above the header is ignored: ${quoted(cells.join(' ').trim())}`,
      ),
      ...unknown.map(
        (name) => `the column ${quoted(name)} is ignored, because ${space.name} has no such field`,
      ),
    ],
  };
}

/** The header is the record that names the most fields. With `columns`, the score is for fitting their number. */
function tableOf(sample: string, delimiter: string, space: SpaceShape, columns?: string): Table {
  const records = recordsOf(sample, delimiter, HEADER_RECORDS_MAX);
  if (columns !== undefined) {
    const header = columns.split(',').map((name) => name.trim());
    const score = records.filter((cells) => cells.length === header.length).length;
    return { delimiter, skippedRecords: 0, header, score };
  }
  const headers = records.map((cells) => cells.map((cell) => unguard(cell ?? '')));
  const scores = headers.map(
    (names) => new Set(names.flatMap((name) => findField(space.fields, name) ?? [])).size,
  );
  const score = Math.max(0, ...scores);
  const at = scores.indexOf(score);
  return { delimiter, skippedRecords: at + 1, header: headers[at] ?? [], score };
}

/** Those before the first syntax error, which a wrong delimiter or the end of the sample may cause. */
function recordsOf(sample: string, delimiter: string, limit: number): readonly (readonly Cell[])[] {
  const records: Cell[][] = [];
  const keep = (record: Cell[]): null => (records.push(record), null);
  try {
    parse(sample, { ...parserOptions(delimiter), to: limit, on_record: keep });
  } catch {
    // The import itself reports it.
  }
  return records;
}

function requireColumns(
  space: SpaceShape,
  columns: CsvLayout['columns'],
  unknown: readonly string[],
): void {
  const twice = space.fields.find((_, at) => columns.indexOf(at) !== columns.lastIndexOf(at));
  if (twice !== undefined) throw new CommandError(`has two columns for the field "${twice.name}"`);
  const absent = namesOf(space.fields.filter((_, at) => !columns.includes(at)));
  for (const name of unknown) {
    const meant = suggest(name, absent);
    if (meant !== undefined)
      throw new CommandError(
        `has the column ${quoted(name)}; did you mean "${meant}"? Rename or remove it.`,
      );
  }
  const required = space.fields.filter((_, at) => !columns.includes(at) && isRequired(space, at));
  if (required.length > 0)
    throw new CommandError(
      `has no column for ${namesOf(required).map(quoted).join(', ')}, which ${space.name} requires`,
    );
}
