/** Converts the text cells of a CSV record into a row, parsing each cell as the type of the field that it fills. */

import type { Tuple, Value } from '@tonearm/runtime/internal/wire';
import { type Field, quoted, RowFault } from '../fields.ts';
import { type Header, widthFault } from './csv-header.ts';
import { type Cell, type Dialect, nullTextOf, unguard } from './csv-records.ts';
import { parseJson, valueOfJson } from './json-values.ts';
import { inField, scalarReader } from './scalars.ts';
import type { FileNotation } from './value-survey.ts';

/** Matches a number such as `1.23457E+11`. Spreadsheets save integers of 12 or more digits like this, losing digits. */
const SHORTENED_INTEGER = /^\d[.,]\d{1,5}E\+1[1-9]$/;

interface Column {
  readonly column: number;
  /** The position of the field that the column fills. */
  readonly at: number;
  readonly name: string;
  readonly read: (cell: Cell) => Value;
}

export class CellReader {
  readonly #header: Header;
  readonly #columns: readonly Column[];
  readonly #nulls: readonly Value[];

  constructor(fields: readonly Field[], header: Header, dialect: Dialect, notation: FileNotation) {
    this.#header = header;
    this.#nulls = fields.map(() => null);
    this.#columns = header.columns.slice(0, header.width).flatMap((at = -1, column) => {
      const field = fields[at];
      if (field === undefined) return [];
      return { column, at, name: field.name, read: cellReader(field, dialect, notation) };
    });
  }

  /** Converts the cells of one record into a row. Throws `RowFault` if they do not fit the fields. */
  read(cells: readonly Cell[]): Tuple {
    const { names, width } = this.#header;
    const fault = widthFault(cells, this.#header);
    if (fault !== undefined) throw new RowFault(fault);
    if (width > 1 && names.every((name, at) => name === (cells[at] ?? '')))
      throw new RowFault('the row repeats the header');
    const tuple = this.#nulls.slice();
    for (const { column, at, name, read } of this.#columns)
      tuple[at] = inField(name, read, cells[column] ?? null);
    return tuple;
  }
}

/** Settles once for each column all that does not depend on the cell. */
function cellReader(field: Field, dialect: Dialect, notation: FileNotation): Column['read'] {
  const isText = field.type === 'string' && !field.isNullable && nullTextOf(dialect) === '';
  const ofNull = isText ? '' : null;
  const isGuarded = dialect.quoting === 'csv';
  const parse = parserOf(field, notation);
  return (cell) => {
    if (cell === null) return ofNull;
    const text = isGuarded ? unguard(cell) : cell;
    return parse === undefined ? text : parse(text);
  };
}

/** Returns undefined for a string, which needs no parsing. */
function parserOf(
  { name, type }: Field,
  notation: FileNotation,
): ((text: string) => Value) | undefined {
  if (type === 'string') return undefined;
  if (type === 'varbinary') return (text) => notation.binaries.read(name, text);
  const isFree = type === 'any' || type === 'scalar';
  const isInteger = type === 'unsigned' || type === 'integer';
  const read =
    scalarReader(type, notation) ?? ((text) => valueOfJson(jsonOfCell(text, isFree), type));
  return (text) => {
    if (text === '' && !isFree) return null;
    if (isInteger && text.length > 6 && SHORTENED_INTEGER.test(text))
      throw new RowFault(
        `${quoted(text)} looks like an integer that a spreadsheet has rounded; write all of its digits`,
      );
    return read(text);
  };
}

/**
 * Parses a cell as JSON. If the field accepts any type (`isFree`), a cell that is not valid JSON is read as a string.
 */
function jsonOfCell(text: string, isFree: boolean): unknown {
  try {
    return parseJson(text);
  } catch {
    if (isFree) return text;
    throw new RowFault(`${quoted(text)} is not JSON`);
  }
}
