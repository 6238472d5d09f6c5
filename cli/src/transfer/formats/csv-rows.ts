/** Reads the rows of a CSV file. */
import { pipeline } from 'node:stream';
import type { Tuple, Value } from '@tonearm/runtime/wire';
import { CsvError, parse } from 'csv-parse';
import { CommandError } from '../../command-error.ts';
import { ERROR_KEY, type Field, quoted, RowFault, type SpaceShape } from '../fields.ts';
import type { RowSource, SourceRow } from '../load-rows.ts';
import { type CsvLayout, type CsvOptions, detectLayout } from './csv-layout.ts';
import { type Cell, guard, isBlank, parserOptions, unguard } from './csv-records.ts';
import { csvLines } from './csv-text.ts';
import { parseJson, valueOfJson } from './json-values.ts';
import type { DecimalMark } from './numbers.ts';
import { inField, readScalar } from './scalars.ts';
import type { TextInput } from './text-input.ts';

const CHUNK_ROWS = 100;
const SIGNED_NUMBER = /^[+-][\d., ]+(?:e[+-]?\d+)?$/i;

export function readCsv(
  input: TextInput,
  space: SpaceShape,
  options: CsvOptions,
  notify: (text: string) => void,
): RowSource {
  const layout = layoutOf(input, space, options);
  for (const warning of layout.warnings) notify(`Warning: ${warning}`);
  // A file of rejected rows that is imported again has the column of reasons already.
  const firstColumn = layout.header[0] === ERROR_KEY ? 1 : 0;
  const rejected = (cells: readonly Cell[], error: string): string => {
    const kept = cells.slice(firstColumn).map((cell) => cell && guardAgain(cell));
    return csvLines([[error, ...kept]], layout.delimiter);
  };
  async function* rows(): AsyncGenerator<readonly SourceRow[]> {
    let chunk: SourceRow[] = [];
    for await (const { cells, line } of recordsOf(input, layout)) {
      chunk.push({
        place: `line ${line}`,
        read: () => ({ tuple: tupleOf(cells, space, layout) }),
        rejected: (error) => rejected(cells, error),
      });
      if (chunk.length < CHUNK_ROWS && cells.every((cell) => (cell?.length ?? 0) < 65_536))
        continue;
      yield chunk;
      chunk = [];
    }
    yield chunk;
  }
  const rejectedHeader = rejected(layout.header, ERROR_KEY);
  return { rows: rows(), rejectedHeader, share: () => input.share() };
}

function layoutOf({ name, sample }: TextInput, space: SpaceShape, options: CsvOptions): CsvLayout {
  try {
    return detectLayout(sample, space, options);
  } catch (error) {
    throw error instanceof CommandError ? new CommandError(`${name} ${error.message}`) : error;
  }
}

function guardAgain(cell: string): string {
  return SIGNED_NUMBER.test(cell) ? cell : guard(unguard(cell));
}

/** The records below the header that are not blank, with the line on which each starts. */
async function* recordsOf(
  { name, chunks }: TextInput,
  { delimiter, skippedRecords }: CsvLayout,
): AsyncGenerator<{ readonly cells: readonly Cell[]; readonly line: number }> {
  let [line, count] = [1, 0];
  // Records are numbered as they are parsed: those that wait in the stream are dropped when it fails.
  const numbered = (cells: Cell[]): unknown => {
    const record = { cells, line };
    line += cells.reduce((sum, cell) => sum + (cell?.match(/\r\n|\n|\r/g)?.length ?? 0), 1);
    const isFence = cells.length === 1 && cells[0] === '```';
    return ++count <= skippedRecords || isFence || cells.every(isBlank) ? null : record;
  };
  const parser = parse({
    ...parserOptions(delimiter),
    on_record: numbered as (cells: Cell[]) => null,
  });
  pipeline(chunks, parser, () => undefined);
  try {
    yield* parser;
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    const why = /QUOTE_NOT_CLOSED|MAX_RECORD_SIZE/.test(error.code)
      ? 'a quote is not closed, or the row is too large'
      : 'text follows a closing quote; a quote inside a quoted value is written as two ("")';
    throw new CommandError(`${name}, line ${line}: ${why}`);
  }
}

function tupleOf(cells: readonly Cell[], { fields }: SpaceShape, layout: CsvLayout): Tuple {
  const { columns, header, mark } = layout;
  const named = header.findLastIndex((name) => name !== '') + 1;
  if (cells.length < named)
    throw new RowFault(`the row has ${cells.length} cells, and the header has ${named}`);
  if (!cells.slice(named).every(isBlank))
    throw new RowFault(
      `the row has more cells than the header; a value with ${quoted(layout.delimiter)} needs quotes`,
    );
  const tuple: Value[] = fields.map(() => null);
  for (const [column, at] of columns.entries()) {
    const field = at === undefined ? undefined : fields[at];
    if (at !== undefined && field !== undefined)
      tuple[at] = inField(field.name, () => valueOfCell(cells[column] ?? null, field, mark));
  }
  return tuple;
}

function valueOfCell(cell: Cell, { type, isNullable }: Field, mark: DecimalMark): Value {
  if (cell === null) return type === 'string' && !isNullable ? '' : null;
  const text = unguard(cell);
  if (type === 'string') return text;
  const isFree = type === 'any' || type === 'scalar';
  if (text === '' && !isFree && type !== 'varbinary') return null;
  return readScalar(type, text, mark) ?? valueOfJson(jsonOfCell(text, isFree), type);
}

/** In a field of any type, what is not JSON is a string. */
function jsonOfCell(text: string, isFree: boolean): unknown {
  try {
    return parseJson(text);
  } catch {
    if (isFree) return text;
    throw new RowFault(`${quoted(text)} is not JSON`);
  }
}
