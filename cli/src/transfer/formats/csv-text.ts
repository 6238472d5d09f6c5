/** Writes rows as CSV. */
import { DateTime, decode, isArrayAt, isMapAt } from '@tonearm/runtime/wire';
import { stringify } from 'csv-stringify/sync';
import { type Field, namesOf, type SpaceShape } from '../fields.ts';
import { itemsOf } from '../pages.ts';
import { countRows } from '../progress.ts';
import { type Cell, guard } from './csv-records.ts';
import type { RowWriter } from './file-format.ts';
import { doubleOf, jsonOf, type Scalar, scalarOf } from './json-text.ts';

const NIL = 0xc0;

/** Quotes keep an empty string apart from null, keep outer spaces, and hold whichever delimiter a spreadsheet assumes. */
const NEEDS_QUOTES = /^$|^\s|\s$|[\r\n,;\t]/;

export function csvLines(records: readonly (readonly Cell[])[], delimiter: string): string {
  const string = (value: string): { value: string; quoted?: boolean; quoted_empty?: boolean } =>
    NEEDS_QUOTES.test(value) ? { value, quoted: true, quoted_empty: true } : { value };
  return stringify(records as Cell[][], { delimiter, cast: { string } });
}

export function csvWriter({ fields }: SpaceShape, delimiter: string, hasBom: boolean): RowWriter {
  let changedRows = 0;
  const record = (row: Uint8Array): Cell[] => {
    const items = itemsOf(row, 0);
    const exact = fields.map((field, at) => cellOf(items[at], field));
    if (items.length > fields.length || exact.includes(undefined)) changedRows++;
    return exact.map((cell, at) => (cell === undefined ? nearestOf(items[at], fields[at]) : cell));
  };
  return {
    header: `${hasBom ? '\ufeff' : ''}${csvLines([namesOf(fields).map(guard)], delimiter)}`,
    lines: (rows) => csvLines(rows.map(record), delimiter),
    warnings: () =>
      changedRows === 0
        ? []
        : [
            `CSV cannot hold all of ${countRows(changedRows)}, such as fields beyond the format or strings that are not UTF-8. JSON Lines keeps everything.`,
          ],
  };
}

/** Undefined if no cell describes the value exactly. */
function cellOf(bytes: Uint8Array | undefined, { type }: Field): Cell | undefined {
  if (bytes === undefined || bytes[0] === NIL) return null;
  if (isArrayAt(bytes, 0) || isMapAt(bytes, 0)) return jsonOf(bytes, type);
  const scalar = scalarOf(bytes);
  if (type === 'any' || type === 'scalar') return freeCellOf(bytes, scalar);
  if (scalar === undefined) return undefined;
  return scalar.type === 'literal' || scalar.type === 'decimal' ? scalar.text : guard(scalar.text);
}

/** In a field of any type, an import reads a cell as a string only if it is not JSON. */
function freeCellOf(bytes: Uint8Array, scalar: Scalar | undefined): Cell {
  const isPlain = scalar?.type === 'string' && !isJson(scalar.text);
  return isPlain ? guard(scalar.text) : jsonOf(bytes, 'any');
}

function nearestOf(bytes: Uint8Array | undefined, field: Field | undefined): Cell {
  if (bytes === undefined || field === undefined) return null;
  const value = decode(bytes);
  if (typeof value === 'number') return doubleOf(value).text;
  const hasText = typeof value === 'string' || value instanceof DateTime;
  return hasText ? guard(value.toString()) : jsonOf(bytes, field.type);
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
