/** Reads the numeric columns of a CSV file ahead of the import, so that late numbers count for the decimal mark too. */
import type { SpaceShape } from '../fields.ts';
import type { Header } from './csv-header.ts';
import { type CsvRecord, type Dialect, RecordSplitter } from './csv-records.ts';
import { MarkEvidence, type NumericColumn } from './mark-evidence.ts';
import { type DecimalMark, INTEGER_TYPES, NUMERIC_TYPES } from './numbers.ts';
import { holdBack } from './spool.ts';
import type { TextInput } from './text-input.ts';

/** Each survey reads the input once, with one of its methods. They throw `CsvSyntaxError`. */
export class NumberSurvey {
  readonly evidence = new MarkEvidence();
  readonly #splitter: RecordSplitter;
  readonly #headerLine: number;
  readonly #columns: readonly NumericColumn[];

  constructor({ fields }: SpaceShape, header: Header, dialect: Dialect) {
    this.#splitter = new RecordSplitter(dialect);
    this.#headerLine = header.line;
    this.#columns = header.columns.flatMap((field, at) => {
      const type = fields[field ?? -1]?.type ?? '';
      return NUMERIC_TYPES.includes(type) ? [{ at, isInteger: INTEGER_TYPES.includes(type) }] : [];
    });
  }

  /** Reads the sample of a pipe, or a whole file, whose syntax errors are thus found before anything is imported. */
  async read(input: TextInput): Promise<MarkEvidence> {
    if (input.isRereadable()) {
      for await (const chunk of input.chunks()) this.#push(chunk, false);
      this.#push('', true);
    } else this.#push(input.sample, false);
    return this.evidence;
  }

  /**
   * Passes on the text of a pipe as it arrives, up to the first number that `known` leaves unclear. The rest is held
   * back until the pipe has ended and `onEnd` has run.
   */
  watch(input: TextInput, known: DecimalMark, onEnd: () => void): AsyncIterable<string> {
    return holdBack(input.chunks(), {
      input: input.name,
      option: '--decimal',
      needsRest: (chunk) => {
        this.#push(chunk, false);
        return this.evidence.needsRest(known);
      },
      onEnd: () => {
        this.#push('', true);
        onEnd();
      },
    });
  }

  #push(chunk: string, isLast: boolean): void {
    const records: CsvRecord[] = [];
    this.#splitter.push(chunk, isLast, records);
    for (const { cells, line } of records)
      if (line > this.#headerLine)
        for (const column of this.#columns) this.evidence.add(cells[column.at] ?? '', line, column);
  }
}
