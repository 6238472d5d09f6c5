/**
 * Picks the rows of one space from a file of `tonearm key export`, in which each row names its space. A row is imported
 * into a space of another name only if `--source-space` asks for that.
 */
import { CommandError } from '../../command-error.ts';
import { printable } from '../../terminal/columns.ts';
import { quoted, SPACE_KEY, type SpaceShape } from '../fields.ts';
import { countRows } from '../progress.ts';

export class SpaceFilter {
  readonly #space: string;
  readonly #wanted: string;
  /** If the space has a field `$space`, that key is data. */
  readonly #isField: boolean;
  readonly #leftOut = new Map<string, number>();
  #kept = 0;

  constructor({ name, fields }: SpaceShape, sourceSpace?: string) {
    this.#space = name;
    this.#wanted = sourceSpace ?? name;
    this.#isField = fields.some((field) => field.name === SPACE_KEY);
  }

  /** Whether a row with this `$space` is meant for the space. A row that names none is. */
  matches(named: unknown): boolean {
    return named === undefined || named === null || named === this.#wanted || this.#isField;
  }

  /** Like `matches`, but counts the row. */
  keeps(named: unknown): boolean {
    if (this.matches(named)) {
      this.#kept++;
      return true;
    }
    const name = typeof named === 'string' ? named : JSON.stringify(named);
    this.#leftOut.set(name, (this.#leftOut.get(name) ?? 0) + 1);
    return false;
  }

  /** Returns the number of rows of each other space, if there are any. Throws if the input had no rows but those. */
  leftOut(input: string): Readonly<Record<string, number>> | undefined {
    const counts = Object.fromEntries(this.#leftOut);
    const [first] = this.#leftOut.keys();
    if (first === undefined) return undefined;
    if (this.#kept > 0) return counts;
    throw new CommandError(
      `nothing was imported: ${input} has no row whose "${SPACE_KEY}" is ${quoted(this.#wanted)}, but ${describeSpaces(counts)}. To import the rows of another space into ${this.#space}, name it, as in --source-space ${printable(first)}.`,
    );
  }
}

export function describeSpaces(counts: Readonly<Record<string, number>>): string {
  const parts = Object.entries(counts).map(([name, rows]) => `${countRows(rows)} of ${name}`);
  return printable(parts.join(', '));
}
