import { toRfc3339, zonedTimeProblem } from '@tonearm/runtime/internal';
import { CommandError } from '../command-error.ts';

const USAGE = 2;

/** Reads the value of an option that takes a time with a zone, and returns it in RFC 3339. */
export function zonedTime(option: string, text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  const problem = zonedTimeProblem(text);
  if (problem === undefined) return toRfc3339(text);
  throw new CommandError(`${option} "${text}" ${problem}`, USAGE);
}
