/** Writes the CLI's output as plain lines, with colour only on a terminal. */
import { fstatSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { styleText } from 'node:util';

export interface Console {
  line(text?: string): void;
  problem(text: string): void;
  bold(text: string): string;
  dim(text: string): string;
}

export function openConsole(): Console {
  requireWholeOutput();
  const isColoured = process.stdout.isTTY && process.env['NO_COLOR'] === undefined;
  const style = (format: 'bold' | 'dim') => (text: string) =>
    isColoured ? styleText(format, text) : text;
  return {
    line: (text = '') => void process.stdout.write(`${text}\n`),
    problem: (text) => void process.stderr.write(`tonearm: ${text}\n`),
    bold: style('bold'),
    dim: style('dim'),
  };
}

/** Makes the command fail if its output cannot be written, unless the reader has closed the pipe early, as `head` does. */
function requireWholeOutput(): void {
  const { stdout, stderr } = process;
  const end = ({ code, message }: NodeJS.ErrnoException): never => {
    if (code === 'EPIPE') process.exit(0);
    stderr.write(`tonearm: The output is incomplete: ${message}\n`);
    process.exit(1);
  };
  stdout.on('error', end);
  if (!fstatSync(stdout.fd).isFile()) return;
  // Node's own stream ignores that a full disk has taken only a part of a chunk.
  stdout._write = (chunk: Uint8Array, _encoding, done) => {
    try {
      writeFileSync(stdout.fd, chunk);
    } catch (error) {
      end(error as Error);
    }
    done();
  };
}

/** Prints a progress message or a remark. It goes to stderr, so that scripts can parse stdout. */
export function notify(text: string): void {
  process.stderr.write(`${text}\n`);
}

/** Pads each column to its longest cell, and trims the end of each line. */
export function renderTable(rows: readonly (readonly string[])[]): string[] {
  const widths = rows.reduce<number[]>(
    (known, row) => row.map((cell, at) => Math.max(known[at] ?? 0, cell.length)),
    [],
  );
  return rows.map((row) => {
    const cells = row.map((cell, at) => cell.padEnd(widths[at] ?? 0));
    return cells.join('   ').trimEnd();
  });
}

/** Returns the path relative to the working directory if it is inside it, and otherwise unchanged. */
export function relative(file: string): string {
  const short = path.relative(process.cwd(), file);
  return short.startsWith('..') ? file : short === '' ? '.' : short;
}
