/** How CSV is split into cells, and how a cell is kept from being a spreadsheet formula. */
import type { Options } from 'csv-parse';
import { ROW_BYTES_MAX } from '../check-row.ts';

/** Null is an empty cell without quotes. */
export type Cell = string | null;

export function parserOptions(delimiter: string): Options {
  return {
    delimiter,
    record_delimiter: ['\r\n', '\n', '\r'],
    trim: true,
    relax_quotes: true,
    relax_column_count: true,
    max_record_size: 2 * ROW_BYTES_MAX,
    cast: (text, { quoting }) => (text === '' && !quoting ? null : text),
  };
}

export function isBlank(cell: Cell | undefined): boolean {
  return (cell ?? '') === '';
}

/** Leading apostrophes count, so that `unguard` can tell them from the one that `guard` adds. */
const FORMULA = /^'*(?:[\t\r]|\s*[=+\-@＝＋－＠])/;

/** A spreadsheet shows a cell that starts with an apostrophe as text. */
export function guard(text: string): string {
  return FORMULA.test(text) ? `'${text}` : text;
}

export function unguard(text: string): string {
  return text.startsWith("'") && FORMULA.test(text) ? text.slice(1) : text;
}
