/** Collects what a file's numbers show about its decimal mark, and decides how to read those with two meanings. */
import { quoted } from '../fields.ts';
import { clueOf, type DecimalMark, isUnclear, type MarkClue, plainText } from './numbers.ts';

type FullMark = 'point' | 'comma';

export interface NumericColumn {
  readonly at: number;
  readonly isInteger: boolean;
}

interface Example {
  readonly text: string;
  readonly line: number;
  readonly column: NumericColumn;
  readonly clue: MarkClue;
}

export interface MarkVerdict {
  /** The mark with which to read the file. Without one, the numbers that have two meanings are rejected. */
  readonly mark?: FullMark;
  readonly warning: string;
}

const OTHER = { point: 'comma', comma: 'point' } as const;

export class MarkEvidence {
  /** The first number with each clue in each column, in the order of the file. */
  readonly #examples: Example[] = [];
  readonly #seen: (Set<MarkClue> | undefined)[] = [];

  add(cell: string, line: number, column: NumericColumn): void {
    const clue = clueOf(cell);
    const seen = (this.#seen[column.at] ??= new Set());
    if (clue === undefined || seen.has(clue)) return;
    seen.add(clue);
    this.#examples.push({ text: cell.trim(), line, column, clue });
  }

  /** Returns the mark that the numbers prove, `unknown` if they contradict each other, or undefined if none reveals it. */
  mark(): DecimalMark | undefined {
    const point = (['point', 'bare-point'] as const).find((mark) => this.#first(mark));
    const comma = (['comma', 'bare-comma'] as const).find((mark) => this.#first(mark));
    return point !== undefined && comma !== undefined ? 'unknown' : (point ?? comma);
  }

  /** Whether `known` rejects a number whose reading depends on the rest of the file. */
  needsRest(known: DecimalMark): boolean {
    return this.mark() !== 'unknown' && this.#firstUnclear(known) !== undefined;
  }

  /**
   * Decides how to read the numbers that `known` rejects, or returns undefined if there are none. The verdict never
   * changes the value of a number that `known` accepts, because a pipe's earlier rows are already stored.
   */
  judge(known: DecimalMark, delimiter: string): MarkVerdict | undefined {
    const unclear = this.#firstUnclear(known);
    if (unclear === undefined) return undefined;
    // Spreadsheets write semicolons between cells in the locales that have a decimal comma.
    const mark = (this.mark()?.endsWith('comma') ?? delimiter === ';') ? 'comma' : 'point';
    const objection = this.#mixedMarks() ?? this.#objectionTo(mark, known);
    if (objection !== undefined)
      return {
        warning: `the decimal mark is unclear, because ${objection}. Correct the file, or give --decimal point or --decimal comma.`,
      };
    return {
      mark,
      warning: `numbers are read with a decimal ${mark}, so ${shown(unclear)} is ${Number(plainText(unclear.text, mark))}. Give --decimal ${OTHER[mark]} if that is wrong, or --decimal ${mark} to confirm it.`,
    };
  }

  #mixedMarks(): string | undefined {
    const [point, comma] = [this.#proofOf('point'), this.#proofOf('comma')];
    return point && comma && `the file has both ${shown(point)} and ${shown(comma)}`;
  }

  #objectionTo(mark: FullMark, known: DecimalMark): string | undefined {
    const proof = this.#proofOf(mark);
    const dotted = mark === 'comma' ? this.#first('point-digits', 'point-zeros') : undefined;
    if (dotted !== undefined && proof === undefined)
      return `semicolons suggest a decimal comma, but ${shown(dotted)} has a point`;
    if (dotted !== undefined && proof !== undefined && known === 'bare-point')
      return `${shown(dotted)} is read with a decimal point, but ${shown(proof)} has a decimal comma`;
    const grouped = this.#examples.find((one) =>
      this.#seemsGrouped(one, mark, proof !== undefined),
    );
    return grouped && `the ${mark} in the integer ${shown(grouped)} seems to separate thousands`;
  }

  /**
   * In an integer column, `1.250` suggests that points separate thousands, and so does `2.000` beside `500`. If another
   * number proves the mark, only `2.000` beside `1.250` counts.
   */
  #seemsGrouped({ column, clue }: Example, mark: FullMark, isProven: boolean): boolean {
    if (!column.isInteger) return false;
    const has = (other: MarkClue): boolean => this.#seen[column.at]?.has(other) === true;
    if (clue === `${mark}-digits`) return !isProven || has(`${mark}-zeros`);
    return clue === `${mark}-zeros` && !isProven && has('integer');
  }

  #firstUnclear(known: DecimalMark): Example | undefined {
    return this.#examples.find(({ text, column }) => isUnclear(text, known, column.isInteger));
  }

  #proofOf(mark: FullMark): Example | undefined {
    return this.#first(mark, `bare-${mark}`);
  }

  #first(...clues: readonly MarkClue[]): Example | undefined {
    return this.#examples.find(({ clue }) => clues.includes(clue));
  }
}

function shown({ text, line }: Example): string {
  return `${quoted(text)} on line ${line}`;
}
