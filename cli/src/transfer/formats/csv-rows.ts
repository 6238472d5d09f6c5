/**
 * Reads the rows of a CSV file for an import. A rejected row can be written back with the input's delimiter and
 * quoting, so that the user can correct it and import it again.
 */

import { quoted, type SpaceShape } from '../fields.ts';
import type { SourceRow } from '../load/batches.ts';
import type { Notes } from '../notes.ts';
import { CellReader } from './csv-cells.ts';
import { isErrorColumn, spaceCellOf } from './csv-header.ts';
import { type CsvLayout, syntaxError } from './csv-layout.ts';
import {
  type Cell,
  type CsvRecord,
  CsvSyntaxError,
  guard,
  isBlank,
  lineOf,
  nullTextOf,
  recordsOf,
  unguard,
} from './csv-records.ts';
import type { FileRows } from './file-rows.ts';
import type { TextInput } from './text-input.ts';

const SIGNED_NUMBER = /^[+-][\d., ]+(?:e[+-]?\d+)?$/i;
/** The cell values that database dumps commonly use for null. */
const NULL_WORDS = ['\\N', 'NULL'];

export function readCsv(
  input: TextInput,
  space: SpaceShape,
  layout: CsvLayout,
  notes: Notes,
): FileRows {
  const { header, dialect, notation, filter } = layout;
  const spaceOf = spaceCellOf(header);
  for (const warning of header.warnings) notes.warn(warning);
  const reader = new CellReader(space.fields, header, dialect, notation);
  // If the input is itself a file of rejected rows, its first column holds the earlier error messages. That column is
  // dropped when a row is rejected again.
  const firstColumn = isErrorColumn(header.names[0]) ? 1 : 0;
  const rejected = (cells: readonly Cell[], error: string): string => {
    const kept = cells.slice(firstColumn);
    const guarded = dialect.quoting === 'csv' ? kept.map((cell) => cell && guardAgain(cell)) : kept;
    return lineOf([error, ...guarded], dialect);
  };
  const watchNulls = nullWatcher(space, layout, notes);
  const rowOf = (record: CsvRecord): SourceRow => {
    watchNulls(record);
    return {
      place: `line ${record.line}`,
      read: () => ({ tuple: reader.read(record.cells) }),
      rejected: (error) => rejected(record.cells, error),
    };
  };
  async function* rows(): AsyncGenerator<readonly SourceRow[]> {
    try {
      for await (const records of recordsOf(layout.chunks(), dialect))
        yield records
          .filter((record) => isRow(record, layout) && filter.keeps(spaceOf(record)))
          .map(rowOf);
    } catch (error) {
      throw error instanceof CsvSyntaxError ? syntaxError(input, error) : error;
    }
  }
  const rejectedHeader = rejected(header.names, layout.errorColumn);
  return {
    rows: rows(),
    rejectedHeader,
    share: () => input.share(),
    filter,
    binaries: notation.binaries,
  };
}

function isRow({ cells, line }: CsvRecord, { header, dialect }: CsvLayout): boolean {
  if (line <= header.line || (cells.length === 1 && cells[0] === '```')) return false;
  // A record of empty cells is skipped, because spreadsheets write blank rows that way. But a cell with a null marker
  // such as `\N` was written on purpose, so its record is a row.
  return !cells.every(isBlank) || (nullTextOf(dialect) !== '' && cells.includes(null));
}

function guardAgain(cell: string): string {
  return SIGNED_NUMBER.test(cell) ? cell : guard(unguard(cell));
}

/**
 * Returns a check that warns, once per word, when a cell such as `NULL` or `\N` is stored as a string instead of as
 * null.
 */
function nullWatcher(
  { fields }: SpaceShape,
  { header, dialect }: CsvLayout,
  notes: Notes,
): (record: CsvRecord) => void {
  const words = new Set(dialect.nullText === undefined ? NULL_WORDS : []);
  const columns = header.columns.flatMap((at, column) => {
    const { type = '', isNullable = false } = fields[at ?? -1] ?? {};
    return type === 'any' || (isNullable && ['string', 'scalar', 'varbinary'].includes(type))
      ? [column]
      : [];
  });
  return ({ cells, quoted: inQuotes, line }) => {
    for (const column of columns) {
      const cell = cells[column] ?? '';
      if (cell.length > 4 || inQuotes.includes(column) || !words.delete(cell)) continue;
      const isBinary = fields[header.columns[column] ?? -1]?.type === 'varbinary';
      notes.warn(
        `${cell} in the column ${quoted(header.names[column] ?? '')} of line ${line} is read as ${isBinary ? 'binary data' : 'a string'}. If it stands for null, give --null '${cell}'.`,
      );
    }
  };
}
