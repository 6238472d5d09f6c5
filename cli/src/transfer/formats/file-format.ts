/** Defines the file formats that `tonearm import` and `tonearm export` support. */
import { CommandError } from '../../command-error.ts';

export type Format = 'csv' | 'jsonl';

export interface RowWriter {
  readonly header: string;
  lines(rows: readonly Uint8Array[]): Buffer;
  /** Warnings about the values written so far that the format could not represent. */
  warnings(): readonly string[];
}

export function formatOfName(file: string): Format | undefined {
  if (/\.[ct]sv$/i.test(file)) return 'csv';
  return /\.(jsonl|ndjson|json)$/i.test(file) ? 'jsonl' : undefined;
}

export function readDelimiter(given: string | undefined): string | undefined {
  if (given === 'tab' || given === '\\t') return '\t';
  if (given === undefined || /^[^"\r\n]$/u.test(given)) return given;
  throw new CommandError('--delimiter must be one character other than a quote, or "tab"', 2);
}
