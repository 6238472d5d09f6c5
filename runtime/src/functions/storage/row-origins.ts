/**
 * Records which objects `tx` has returned as rows during one run.
 *
 * A stamp is a private field, which the application cannot see and a copy does not get. A mark is an enumerable symbol,
 * which `{ ...row }` and `Object.assign` copy, but which a deep comparison sees too. Neither is ever encoded.
 */
import { Existing } from '../../net/core/values/remembered.ts';
import { isPlainObject } from '../core/value-encoder.ts';
import type { RowNames } from '../core/versions/row-terms.ts';
import type { RowReader } from '../transaction/row-decoder.ts';

class Stamped extends Existing {
  readonly #of: RowNames;

  private constructor(row: object, of: RowNames) {
    super(row);
    this.#of = of;
  }

  static stamp(row: object, of: RowNames): object {
    return new Stamped(row, of);
  }

  static spaceOf(value: object): RowNames | undefined {
    return #of in value ? value.#of : undefined;
  }
}

export class RowOrigins {
  /** How many rows `tx` has returned, including those that it has written. */
  count = 0;
  /** It is undefined unless the run marks its rows. */
  readonly #marks: Map<RowNames, symbol> | undefined;
  #marked: Map<object, readonly RowNames[]> | undefined;

  constructor(isMarking: boolean) {
    this.#marks = isMarking ? new Map() : undefined;
  }

  track(reader: RowReader, of: RowNames): RowReader {
    if (this.#marks?.has(of) === false) this.#marks.set(of, Symbol(of.space));
    const mark = this.#marks?.get(of);
    return {
      misfitIn: (row) => reader.misfitIn(row),
      decode: (bytes, start, key) => {
        this.count += 1;
        const row = reader.decode(bytes, start, key);
        Stamped.stamp(row, of);
        return mark === undefined ? row : Object.assign(row, { [mark]: true });
      },
    };
  }

  /** Takes the marks off a result before `output` parses it, because a `z.record` rejects symbols. */
  collect(value: unknown): void {
    if (this.#marks === undefined || !(Array.isArray(value) || isPlainObject(value))) return;
    this.#marked ??= new Map();
    if (this.#marked.has(value)) return;
    const marks = [...this.#marks].filter(([, mark]) => mark in value);
    this.#marked.set(
      value,
      marks.map(([of]) => of),
    );
    for (const [, mark] of marks) Reflect.deleteProperty(value, mark);
    for (const item of Object.values(value)) this.collect(item);
  }

  /** Returns the spaces whose rows a value is, or was copied from. */
  of(value: unknown): readonly RowNames[] {
    if (!isPlainObject(value)) return [];
    const stamped = Stamped.spaceOf(value);
    return this.#marked?.get(value) ?? (stamped === undefined ? [] : [stamped]);
  }
}
