/** Converts a MessagePack map to a tuple without decoding it. This is the fast path's version of `flatten`. */
import { encode, type MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { contentAt, isMapAt, membersAt, skip } from '../../net/core/msgpack/skip.ts';
import { isNil } from '../../storage/core/memory/tuples/raw-values.ts';
import { bucketFieldOf, type CrudSpace } from './crud-space.ts';
import { isSame } from './fast-path-operations.ts';

const MISSING = -1;

export class FastPathRow {
  readonly #names: readonly Uint8Array[];
  /** For each field, whether it may be nil or omitted. */
  readonly #free: readonly boolean[];
  readonly #positions: Int32Array;

  constructor(space: CrudSpace) {
    const { format } = space.definition;
    const bucketField = bucketFieldOf(space);
    this.#names = format.map(({ name }) => encode(name));
    this.#free = format.map(
      ({ isNullable, type }, field) => isNullable || type === 'any' || field === bucketField,
    );
    this.#positions = new Int32Array(format.length);
  }

  /**
   * Writes the MessagePack map at offset `at` to `out` as a tuple. Returns false, having written nothing, if the map
   * does not fit the space.
   */
  write(bytes: Uint8Array, at: number, out: MsgpackWriter): boolean {
    const positions = this.#positions;
    if (!this.#find(bytes, at)) return false;
    const start = out.length;
    out.arrayHeader(positions.length);
    for (let field = 0; field < positions.length; field++) {
      const position = positions[field] as number;
      const isEmpty = position === MISSING || isNil(bytes, position);
      if (isEmpty && this.#free[field] !== true) {
        out.length = start;
        return false;
      }
      if (isEmpty) out.nil();
      else out.raw(bytes, position, skip(bytes, position));
    }
    return true;
  }

  /** Records the offset of each field's value. Returns false if the value is no map, or has an unknown key. */
  #find(bytes: Uint8Array, mapAt: number): boolean {
    if (!isMapAt(bytes, mapAt)) return false;
    this.#positions.fill(MISSING);
    let at = contentAt(bytes, mapAt);
    // Most clients write fields in format order, so the next field is tried first.
    let next = 0;
    for (let left = membersAt(bytes, mapAt) / 2; left > 0; left--) {
      const field = this.#fieldAt(bytes, at, next);
      if (field === MISSING) return false;
      at = skip(bytes, at);
      this.#positions[field] = at;
      at = skip(bytes, at);
      next = field + 1;
    }
    return true;
  }

  #fieldAt(bytes: Uint8Array, at: number, guess: number): number {
    const names = this.#names;
    const guessed = names[guess];
    if (guessed !== undefined && isSame(bytes, at, guessed)) return guess;
    return names.findIndex((name) => isSame(bytes, at, name));
  }
}
