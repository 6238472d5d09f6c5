/**
 * Reads the rows of a CSV file for an import. A rejected row can be written back with the input's delimiter and
 * quoting, so that the user can correct it and import it again.
 */

import type { SpaceShape } from '../fields.ts';
import type { SourceRow } from '../load/batches.ts';
import { CellReader } from './csv-cells.ts';
import { namesToRecord, spaceCellOf } from './csv-header.ts';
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
import { isErrorKey } from './recorded-settings.ts';
import type { TextInput } from './text-input.ts';

const SIGNED_NUMBER = /^[+-][\d., ]+(?:e[+-]?\d+)?$/i;

export function readCsv(input: TextInput, space: SpaceShape, layout: CsvLayout): FileRows {
  const { header, dialect, notation, filter } = layout;
  const spaceOf = spaceCellOf(header);
  const reader = new CellReader(space.fields, header, dialect, notation);
  // If the input is itself a file of rejected rows, its first column holds the earlier error messages. That column is
  // dropped when a row is rejected again.
  const firstColumn = isErrorKey(header.names[0]) ? 1 : 0;
  const rejected = (cells: readonly Cell[], error: string): string => {
    const kept = cells.slice(firstColumn);
    const guarded = dialect.quoting === 'csv' ? kept.map((cell) => cell && guardAgain(cell)) : kept;
    return lineOf([error, ...guarded], dialect);
  };
  const rowOf = (record: CsvRecord): SourceRow => ({
    place: () => `line ${record.line}`,
    read: () => ({ tuple: reader.read(record.cells) }),
    rejected: (error) => rejected(record.cells, error),
  });
  async function* rows(): AsyncGenerator<readonly SourceRow[]> {
    try {
      for await (const records of recordsOf(input.chunks(), dialect))
        yield records
          .filter((record) => isRow(record, layout) && filter.keeps(spaceOf(record)))
          .map(rowOf);
    } catch (error) {
      throw error instanceof CsvSyntaxError ? syntaxError(input, error) : error;
    }
  }
  const rejectedHeader = rejected(namesToRecord(header), layout.errorColumn);
  return {
    rows: rows(),
    rejectedHeader,
    share: () => input.share(),
    filter,
    settings: layout.settings,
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
