import type { Console } from '../console.ts';

export interface OutputOptions {
  readonly output: 'table' | 'json';
}

/** Progress goes to standard error, so that standard output has only the result. */
export function progress(text: string): void {
  process.stderr.write(`${text}\n`);
}

export function printResult(
  console: Console,
  { output }: OutputOptions,
  result: object,
  lines: readonly string[],
): void {
  console.line(output === 'json' ? JSON.stringify(result, null, 2) : lines.join('\n'));
}
