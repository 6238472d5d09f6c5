/** Collects what an admin function prints, and converts its result to JSON. */
import type { Json } from '../contract/json.ts';
import { valueToJson } from '../crud/json/crud-json-values.ts';
import { AppError } from '../foundation/app-error.ts';
import { effectOfSequence } from '../foundation/effect.ts';
import { ClusterError } from '../foundation/errors.ts';
import { storable } from '../net/core/values/values.ts';
import { asClusterError } from '../net/internal-calls.ts';

type Print = (line: string) => void;

/** How many characters of an admin function's output may be waiting to be sent. Lines beyond that are dropped. */
const OUTPUT_LENGTH_MAX = 4 * 1024 * 1024;
const DROPPED = '(output was dropped here)';

/**
 * Runs an admin function, and returns its result as JSON. If `live` is given, it receives each line as the function
 * prints it. Otherwise the printed lines are returned with the result, or attached to the error.
 */
export async function runAdminFunction(
  run: (print: Print) => Promise<unknown>,
  live: Print | undefined,
): Promise<{ readonly output: readonly string[]; readonly result: Json }> {
  const output: string[] = [];
  let length = 0;
  const keep = (line: string): void => {
    length += line.length + 1;
    output.push(line);
  };
  try {
    return { output, result: toJson(await run(live ?? bounded(keep, () => length))) };
  } catch (error) {
    const { code, status, message, effect, field, details } = asClusterError(error);
    const options = { message, details: { ...details, output }, ...(field && { field }) };
    if (error instanceof AppError) throw new AppError(code, { ...options, status });
    throw new ClusterError(code, { ...options, effect: effectOfSequence(effect) });
  }
}

export function bounded(print: Print, waiting: () => number): Print {
  let isDropping = false;
  return (line) => {
    const isFull = waiting() + line.length > OUTPUT_LENGTH_MAX;
    if (!isFull || !isDropping) print(isFull ? DROPPED : line);
    isDropping = isFull;
  };
}

function toJson(result: unknown): Json {
  try {
    return valueToJson(storable(result ?? null, 'result'));
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    const message = `The function has run, but its result cannot be sent: ${why}`;
    throw new ClusterError('ANSWER_NOT_SENT', { message, cause });
  }
}
