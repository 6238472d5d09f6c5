/** Parses CSV and TSV text into records and cells. It also writes cells as lines that parse back into those cells. */
import { ROW_BYTES_MAX } from '../check-row.ts';

/**
 * The supported quoting styles. `csv` is RFC 4180, as spreadsheets write it; spaces around an unquoted cell are
 * removed. `backslash` is the text format of PostgreSQL, MySQL and ClickHouse, with escapes such as `\t`, and `\N` for
 * null. With `none`, every character except the delimiter and line ends is data.
 */
export const quotings = ['csv', 'backslash', 'none'] as const;
export type Quoting = (typeof quotings)[number];

export interface Dialect {
  readonly delimiter: string;
  readonly quoting: Quoting;
  /**
   * The text of an unquoted cell that means null. It defaults to `\N` with `backslash` quoting, and otherwise to ''.
   */
  readonly nullText?: string | undefined;
}

export type Cell = string | null;

export interface CsvRecord {
  readonly cells: readonly Cell[];
  /** The positions of the cells that were in quotes. */
  readonly quoted: readonly number[];
  /** The line on which the record starts. */
  readonly line: number;
}

export class CsvSyntaxError extends Error {}

const [TAB, LF, CR, SPACE, QUOTE, BACKSLASH] = [9, 10, 13, 32, 34, 92];
const INCOMPLETE = -1;
const NONE: readonly number[] = [];
const RECORD_LENGTH_MAX = 2 * ROW_BYTES_MAX;
const LINE_END = /\r\n|\n|\r/g;
const ESCAPE = /\\([^])/g;
const ESCAPED: Readonly<Record<string, string>> = {
  '0': '\0',
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  Z: '\x1a',
};
const ESCAPES: Readonly<Record<string, string>> = { '\n': 'n', '\r': 'r', '\t': 't' };

export function nullTextOf({ quoting, nullText }: Dialect): string {
  return nullText ?? (quoting === 'backslash' ? '\\N' : '');
}

/**
 * Splits text into records. The library csv-parse is not used, because it is several times slower when it has to report
 * which cells were quoted.
 */
export class RecordSplitter {
  readonly #delimiter: string;
  readonly #quoting: Quoting;
  readonly #nullText: string;
  /** The first code unit of the delimiter. */
  readonly #unit: number;
  /** What ends a cell without quotes, besides the delimiter and a line feed. */
  readonly #stop: number;
  #text = '';
  #isLast = false;
  /**
   * If a chunk ends in the middle of a record, that record is later parsed again from its start. Doing so after every
   * chunk would take quadratic time for a long record. So the next attempt waits until the buffered text has reached
   * this length, which is twice its length at the last attempt.
   */
  #retryLength = 0;
  #line = 1;
  #hasCrLf: boolean | undefined;
  #cells: Cell[] = [];
  #quoted: number[] | undefined;
  #innerLines = 0;

  constructor(dialect: Dialect) {
    this.#delimiter = dialect.delimiter;
    this.#quoting = dialect.quoting;
    this.#nullText = nullTextOf(dialect);
    this.#unit = dialect.delimiter.charCodeAt(0);
    // With backslash quoting, a carriage return does not end a cell, because MySQL writes it unescaped inside values.
    this.#stop = dialect.quoting === 'backslash' ? BACKSLASH : CR;
  }

  /**
   * Parses the next chunk of text, and appends the records that it completes to `records`. If it throws a
   * `CsvSyntaxError`, the records before the error have already been appended.
   */
  push(chunk: string, isLast: boolean, records: CsvRecord[]): void {
    this.#text += chunk;
    this.#isLast = isLast;
    if (!isLast && this.#text.length < this.#retryLength) return;
    let start = 0;
    while (start < this.#text.length) {
      const end = this.#record(start);
      if (end === INCOMPLETE) break;
      records.push({ cells: this.#cells, quoted: this.#quoted ?? NONE, line: this.#line });
      this.#line += 1 + this.#innerLines;
      start = end;
    }
    this.#text = this.#text.slice(start);
    this.#retryLength = 2 * this.#text.length;
    if (this.#text.length > RECORD_LENGTH_MAX)
      throw this.#fault('a quote is not closed, or the row exceeds the limit of 16 MiB');
  }

  /** Parses the record at `start`, and returns the offset at which the next one starts. */
  #record(start: number): number {
    const text = this.#text;
    this.#cells = [];
    this.#quoted = undefined;
    this.#innerLines = 0;
    for (let at = start; ; at += this.#delimiter.length) {
      at = this.#quoting === 'backslash' ? this.#escapedCell(at) : this.#cell(at);
      if (at === INCOMPLETE) return at;
      const code = text.charCodeAt(at);
      if (code === LF) return at + 1;
      if (at + (code === CR ? 1 : 0) === text.length)
        return this.#isLast ? text.length : INCOMPLETE;
      if (code === CR) return at + (text.charCodeAt(at + 1) === LF ? 2 : 1);
    }
  }

  #stopAt(from: number): number {
    const text = this.#text;
    const unit = this.#unit;
    const stop = this.#stop;
    for (let at = from; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (code === LF || code === stop) return at;
      if (code === unit && (this.#delimiter.length === 1 || text.startsWith(this.#delimiter, at)))
        return at;
    }
    return text.length;
  }

  /** Parses the cell at `start`, adds it to the current record, and returns the offset at which the cell ends. */
  #cell(start: number): number {
    const isCsv = this.#quoting === 'csv';
    const first = isCsv ? this.#afterSpaces(start) : start;
    if (isCsv && this.#text.charCodeAt(first) === QUOTE) return this.#quotedCell(first);
    const end = this.#stopAt(first);
    const raw = this.#text.slice(first, end);
    const cell = isCsv && mayNeedTrim(raw) ? raw.trim() : raw;
    this.#cells.push(cell === this.#nullText ? null : cell);
    return end;
  }

  #afterSpaces(start: number): number {
    for (let at = start; ; at++) {
      const code = this.#text.charCodeAt(at);
      if ((code !== SPACE && code !== TAB) || code === this.#unit) return at;
    }
  }

  #quotedCell(open: number): number {
    const text = this.#text;
    const close = closingQuote(text, open);
    if (close === -1 && this.#isLast) throw this.#fault('a quote is not closed');
    const end = close === -1 ? text.length : this.#stopAt(close + 1);
    if (end === text.length && !this.#isLast) return INCOMPLETE;
    const inner = text.slice(open + 1, close);
    const lines = countLines(inner);
    const after = text.slice(close + 1, end);
    if (after.trim() === '') {
      (this.#quoted ??= []).push(this.#cells.length);
      this.#cells.push(inner.includes('"') ? inner.replaceAll('""', '"') : inner);
      this.#innerLines += lines;
    } else if (/^\S/.test(after) && lines === 0 && !inner.includes(this.#delimiter))
      this.#cells.push(text.slice(open, end).trim());
    else
      throw this.#fault(
        'text follows a closing quote; a quote inside a quoted value is written as two ("")',
      );
    return end;
  }

  #escapedCell(start: number): number {
    const text = this.#text;
    let end = this.#stopAt(start);
    const hasEscapes = text.charCodeAt(end) === BACKSLASH;
    while (text.charCodeAt(end) === BACKSLASH)
      end = this.#stopAt(end + ((text.codePointAt(end + 1) ?? 0) > 0xffff ? 3 : 2));
    let raw = text.slice(start, end);
    if (text.charCodeAt(end) === LF && (this.#hasCrLf ??= raw.endsWith('\r')))
      raw = raw.replace(/\r$/, '');
    if (hasEscapes) this.#innerLines += raw.split('\n').length - 1;
    // PostgreSQL's end-of-data marker becomes a blank line.
    const isEnd = raw === '\\.' && this.#cells.length === 0;
    if (raw === this.#nullText) this.#cells.push(null);
    else if (isEnd) this.#cells.push('');
    else this.#cells.push(hasEscapes ? this.#unescaped(raw) : raw);
    return end;
  }

  #unescaped(raw: string): string {
    return raw.replaceAll(ESCAPE, (escape, sign: string) => {
      const known = ESCAPED[sign] ?? (/[\da-z]/i.test(sign) ? undefined : sign);
      if (known !== undefined) return known;
      throw this.#fault(`${escape} is not an escape that databases write`);
    });
  }

  #fault(why: string): CsvSyntaxError {
    return new CsvSyntaxError(`line ${this.#line}: ${why}`);
  }
}

/** This is cheaper than `trim`, which most cells do not need. */
function mayNeedTrim(cell: string): boolean {
  if (cell === '') return false;
  const first = cell.charCodeAt(0);
  const last = cell.charCodeAt(cell.length - 1);
  return first <= SPACE || last <= SPACE || (first | last) > 0x7f;
}

function countLines(text: string): number {
  if (!text.includes('\n') && !text.includes('\r')) return 0;
  return text.match(LINE_END)?.length ?? 0;
}

/** Returns the offset of the quote that closes the one at `open`, skipping doubled quotes, or -1 if there is none. */
function closingQuote(text: string, open: number): number {
  let close = text.indexOf('"', open + 1);
  while (close !== -1 && text.charCodeAt(close + 1) === QUOTE) close = text.indexOf('"', close + 2);
  return close;
}

/** Yields the records of the text in batches. On a `CsvSyntaxError`, it first yields the records before the error. */
export async function* recordsOf(
  chunks: AsyncIterable<string>,
  dialect: Dialect,
): AsyncGenerator<readonly CsvRecord[]> {
  const splitter = new RecordSplitter(dialect);
  let records: CsvRecord[] = [];
  try {
    for await (const chunk of chunks) {
      splitter.push(chunk, false, records);
      yield records;
      records = [];
    }
    splitter.push('', true, records);
  } catch (error) {
    yield records;
    throw error;
  }
  yield records;
}

/**
 * Matches cells that must be quoted: those that could be read as null, have spaces at either end, or contain a quote, a
 * line end or any character that a spreadsheet may take for the delimiter.
 */
const NEEDS_QUOTES = /^$|^\s|\s$|[\r\n,;\t"]|^(?:NULL|\\N)$/;

/** Whether a cell must be quoted. In TSV that includes a cell with a backslash, which could be taken for an escape. */
export function needsQuotes(cell: string, delimiter: string): boolean {
  return NEEDS_QUOTES.test(cell) || cell.includes(delimiter === '\t' ? '\\' : delimiter);
}

/** Joins cells into one line. */
export function lineOf(cells: readonly Cell[], dialect: Dialect): string {
  return `${cells.map((cell) => textOfCell(cell, dialect)).join(dialect.delimiter)}\n`;
}

/** If the dialect has no quoting, delimiters and line ends inside a cell become spaces. */
export function textOfCell(cell: Cell, dialect: Dialect): string {
  const { delimiter, quoting } = dialect;
  const nullText = nullTextOf(dialect);
  if (cell === null) return nullText;
  if (quoting === 'csv')
    return cell === nullText || needsQuotes(cell, delimiter)
      ? `"${cell.replaceAll('"', '""')}"`
      : cell;
  if (quoting === 'none')
    return cell.replaceAll(/[\r\n]/g, ' ').replaceAll(delimiter, delimiter === ' ' ? '_' : ' ');
  const escaped = cell.replaceAll(/[\\\n\r\t]/g, (sign) => `\\${ESCAPES[sign] ?? sign}`);
  return escaped.replaceAll(delimiter, () => `\\${delimiter}`);
}

export function isBlank(cell: Cell | undefined): boolean {
  return (cell ?? '') === '';
}

/**
 * Matches text that a spreadsheet would run as a formula, such as `=1+2`. On export, `guard` adds an apostrophe before
 * such text. On import, `unguard` removes one.
 *
 * A stored value such as `'=1+2` matches too, and is exported as `''=1+2`. Otherwise the import would remove the
 * apostrophe that belongs to the value.
 */
const FORMULA = /^'*(?:[\t\r]|\s*[=+\-@＝＋－＠])/;

/** Prefixes formula-like text with an apostrophe, so that a spreadsheet shows it as text instead of running it. */
export function guard(text: string): string {
  return FORMULA.test(text) ? `'${text}` : text;
}

export function unguard(text: string): string {
  return text[0] === "'" && FORMULA.test(text) ? text.slice(1) : text;
}
