/**
 * Records what is known about the primary keys that some lost transactions write in one space. Other keys are ignored, so
 * its size does not depend on how much the surviving side has written.
 *
 * Keys are compared as the index compares them, because equal keys can differ in their bytes: by a collation, or as an
 * integer and a double.
 */
import { decode } from '../../../net/core/msgpack/decode.ts';
import { compareValues, type Value } from '../../../net/core/values/values.ts';
import type { IndexPart } from '../../../storage/core/spaces/space-definition.ts';
import { keyOf } from './wal-rows.ts';

export interface KeyMark {
  readonly key: readonly Value[];
  /** Whether the surviving side has written the key since the fork. */
  isWritten: boolean;
  /** The id of a listed conflict that has the key. */
  conflict: string | undefined;
  /** The first row of the last lost transaction that writes the key. */
  lastLost: number;
  /** The same for the last one that deletes it. */
  lastDeleted: number;
}

type Keyed = Parameters<typeof keyOf>[0];

export class KeyMarks {
  readonly #parts: readonly IndexPart[];
  readonly #marks: readonly KeyMark[];

  constructor(parts: readonly IndexPart[], rows: readonly Keyed[]) {
    this.#parts = parts;
    const keys = rows.map((row) => this.#keyOf(row)).sort((a, b) => this.#compare(a, b));
    this.#marks = keys
      .filter((key, at) => at === 0 || this.#compare(keys[at - 1] ?? [], key) !== 0)
      .map((key) => ({ key, isWritten: false, conflict: undefined, lastLost: 0, lastDeleted: 0 }));
  }

  find(row: Keyed): KeyMark | undefined {
    const key = this.#keyOf(row);
    let [low, high] = [0, this.#marks.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const mark = this.#marks[middle] as KeyMark;
      const order = this.#compare(mark.key, key);
      if (order === 0) return mark;
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return undefined;
  }

  writeAll(): void {
    for (const mark of this.#marks) mark.isWritten = true;
  }

  #keyOf(row: Keyed): readonly Value[] {
    return decode(keyOf(row, this.#parts)) as readonly Value[];
  }

  #compare(a: readonly Value[], b: readonly Value[]): number {
    for (const [at, { collation }] of this.#parts.entries()) {
      const order = compareValues(a[at] ?? null, b[at] ?? null, collation);
      if (order !== 0) return order;
    }
    return 0;
  }
}
