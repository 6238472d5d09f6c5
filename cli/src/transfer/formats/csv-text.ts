/** Writes rows as CSV. */
import {
  DateTime,
  Decimal,
  decode,
  isArrayAt,
  isMapAt,
  MsgpackReader,
} from '@tonearm/runtime/internal/wire';
import { CommandError } from '../../command-error.ts';
import { type Field, namesOf, type SpaceShape } from '../fields.ts';
import { countRows } from '../progress.ts';
import { type Cell, guard, lineOf, textOfCell } from './csv-records.ts';
import type { RowWriter } from './file-format.ts';
import { doubleOf, nextJson, nextScalar, type Scalar } from './json-text.ts';
import { bytesWhere, TextOutput } from './text-output.ts';

const NIL = 0xc0;
const [SPACE, LETTER_N] = [0x20, 0x4e];
/** The first bytes of all spaces beyond ASCII, and of the full-width signs of formulas. */
const WIDE_SIGNS = [0xc2, 0xe1, 0xe2, 0xe3, 0xef];
const MAY_START_FORMULA = bytesWhere((byte) => Buffer.from(" '=+-@").includes(byte));

/** Unless `isLossy`, the writer throws at the first row that an import would not get back as it is. */
export function csvWriter(
  { fields }: SpaceShape,
  delimiter: string,
  hasBom: boolean,
  isLossy = false,
): RowWriter {
  const dialect = { delimiter, quoting: 'csv' } as const;
  let changedRows = 0;
  let rowNumber = 0;
  const requireLossy = (what: string): void => {
    if (isLossy) return;
    throw new CommandError(
      `CSV cannot hold ${what} in row ${rowNumber}. Export JSON Lines, which keeps everything, or add --lossy.`,
    );
  };
  const out = new TextOutput();
  const signs = [...Buffer.from('",;\\'), ...WIDE_SIGNS, Buffer.from(delimiter)[0]];
  const special = bytesWhere((byte) => byte < SPACE || signs.includes(byte));
  /** Returns false if the cell is not exact. */
  const writeCell = (reader: MsgpackReader, field: Field): boolean => {
    if (field.type === 'string' && copyPlain(out, reader, special)) return true;
    const { bytes, position } = reader;
    const cell = nextCell(reader, field);
    if (cell === undefined) requireLossy(`the exact value of "${field.name}"`);
    out.write(
      textOfCell(cell === undefined ? nearestOf(bytes.subarray(position), field) : cell, dialect),
    );
    return cell !== undefined;
  };
  const writeRow = (row: Uint8Array): void => {
    const reader = new MsgpackReader(row);
    const length = reader.arrayHeader();
    rowNumber++;
    let isChanged = length > fields.length;
    if (isChanged) requireLossy("the fields beyond the space's format");
    for (let at = 0; at < fields.length; at++) {
      if (at > 0) out.write(delimiter);
      if (at < length && !writeCell(reader, fields[at] as Field)) isChanged = true;
    }
    out.write('\n');
    if (isChanged) changedRows++;
  };
  return {
    header: `${hasBom ? '\ufeff' : ''}${lineOf(namesOf(fields).map(guard), dialect)}`,
    lines(rows) {
      for (const row of rows) writeRow(row);
      return out.take();
    },
    warnings: () =>
      changedRows === 0
        ? []
        : [
            `CSV cannot hold all of ${countRows(changedRows)}, such as fields beyond the format, decimals in a number field, or strings that are not UTF-8. JSON Lines keeps everything.`,
          ],
  };
}

/** Copies the reader's next value if it is a string that surely needs no quotes and no guard, and returns whether it is. */
function copyPlain(out: TextOutput, reader: MsgpackReader, special: Uint8Array): boolean {
  const { position } = reader;
  const { length: start } = out;
  if (!out.copyString(reader, special)) return false;
  const size = out.length - start;
  const first = out.byteAt(start);
  const mayMeanNull = size === 0 || (size === 4 && first === LETTER_N);
  if (!mayMeanNull && MAY_START_FORMULA[first] === 0 && out.byteAt(out.length - 1) !== SPACE)
    return true;
  reader.position = position;
  out.length = start;
  return false;
}

/** Converts the reader's next value into a cell. Returns undefined if no cell can represent the value exactly. */
function nextCell(reader: MsgpackReader, { type }: Field): Cell | undefined {
  const { bytes, position } = reader;
  if (bytes[position] === NIL) return reader.value() as null;
  if (isArrayAt(bytes, position) || isMapAt(bytes, position)) return nextJson(reader, type);
  const scalar = nextScalar(reader);
  if (type === 'any' || type === 'scalar') {
    // An import parses the cells of an untyped field as JSON if it can. The string `123` would come back as a number,
    // so a string that is valid JSON is written as a JSON string, `"123"`. Other strings are written as they are.
    if (scalar?.type === 'string' && !isJson(scalar.text)) return guard(scalar.text);
    return nextJson(new MsgpackReader(bytes, position), 'any');
  }
  return scalar && typedCell(scalar, type);
}

function typedCell(scalar: Scalar, type: Field['type']): Cell | undefined {
  // The next two cases are a decimal in a field of another type, and an integer of 16 or more digits in a `double`
  // field. No CSV cell represents them exactly, because an import would read them back as doubles.
  if (scalar.type === 'decimal' && type !== 'decimal') return undefined;
  if (type === 'double' && /^-?\d{16,}$/.test(scalar.text)) return undefined;
  return scalar.type === 'literal' || scalar.type === 'decimal' ? scalar.text : guard(scalar.text);
}

function nearestOf(bytes: Uint8Array, field: Field): Cell {
  const value = decode(bytes);
  if (typeof value === 'number') return doubleOf(value).text;
  if (value instanceof Decimal || typeof value === 'bigint') return value.toString();
  const hasText = typeof value === 'string' || value instanceof DateTime;
  return hasText ? guard(value.toString()) : nextJson(new MsgpackReader(bytes), field.type);
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
