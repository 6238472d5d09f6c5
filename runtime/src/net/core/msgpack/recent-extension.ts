/**
 * The decimal, datetime or UUID that was last decoded at a place. Many repeat from row to row, as a rate or the ID of an
 * owner does, and comparing the bytes is cheaper than making the value. All three are immutable, so rows can share one.
 */
import type { Value } from '../values/values.ts';
import type { MsgpackReader } from './decode.ts';
import { Extension } from './extension.ts';

/** Every decimal that Tonearm writes fits, with its header. */
const BYTES_MAX = 32;

export class RecentExtension {
  readonly #bytes = new Uint8Array(BYTES_MAX);
  #size = 0;
  #value: Value = null;

  /** Like `reader.value()`. */
  read(reader: MsgpackReader): Value {
    const { bytes, position } = reader;
    const known = this.#bytes;
    // The header comes first and has the length, so a value of another size differs before it ends.
    let same = 0;
    while (same < this.#size && known[same] === bytes[position + same]) same++;
    if (same > 0 && same === this.#size) {
      reader.position = position + same;
      return this.#value;
    }
    const value = reader.value();
    const size = reader.position - position;
    if (size > BYTES_MAX || value instanceof Extension) return value;
    for (let at = same; at < size; at++) known[at] = bytes[position + at] as number;
    this.#size = size;
    this.#value = value;
    return value;
  }
}
