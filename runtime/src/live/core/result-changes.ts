/**
 * Finds what a result has in common with the one before it, so that only the rest is sent.
 *
 * It compares MessagePack without decoding it, and needs no keys of rows: two items are the same if their bytes are. A poor
 * match can therefore only make the changes longer, and never wrong. The time is linear in the size of the results.
 */
import type { ItemChange, ResultChange } from '../../contract/browser-protocol.ts';
import { textOfBytes } from '../../foundation/node/native-bytes.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { contentAt, isArrayAt, isMapAt, membersAt, skip } from '../../net/core/msgpack/skip.ts';
import type { Splice } from './client-protocol.ts';

/** The same changes in two forms. */
export interface ResultChanges {
  /** For a client that keeps the decoded result. The new values are in MessagePack. */
  readonly tree: Change;
  /** For a client that keeps the result's bytes. */
  readonly splices: readonly Splice[];
}

type Change = ResultChange<Uint8Array>;

/** Bytes of the new result that the previous one has too. */
interface Kept {
  readonly from: number;
  readonly to: number;
  length: number;
}

/** A smaller result is sent whole, and so is a smaller part of one. */
export const RESULT_BYTES_MIN = 1024;
const PART_BYTES_MIN = 128;
/** About what it costs to refer to a part of the previous result. */
const REFERENCE_BYTES = 16;
/** Changes must save this share of a value. */
const SAVING_MIN = 0.25;
/** Each level reads its bytes again. */
const DEPTH_MAX = 8;

/** Returns undefined if the result is better sent whole. */
export function changesBetween(
  previous: Uint8Array,
  result: Uint8Array,
): ResultChanges | undefined {
  if (result.length < RESULT_BYTES_MIN) return undefined;
  const comparison = new Comparison(previous, result);
  const tree = comparison.change(0, 0, result.length, 0);
  return 'value' in tree ? undefined : { tree, splices: splicesOf(result, comparison.kept) };
}

function splicesOf(result: Uint8Array, kept: readonly Kept[]): readonly Splice[] {
  const splices: Splice[] = [];
  let end = 0;
  for (const { from, to, length } of kept) {
    splices.push(result.subarray(end, to), [from, from + length]);
    end = to + length;
  }
  return [...splices, result.subarray(end)];
}

class Comparison {
  readonly kept: Kept[] = [];
  readonly #previous: Uint8Array;
  readonly #result: Uint8Array;
  #previousText: string | undefined;

  constructor(previous: Uint8Array, result: Uint8Array) {
    this.#previous = previous;
    this.#result = result;
  }

  /** Describes the value from `start` to `end` in terms of the previous result's value at `from`, if there is one. */
  change(from: number | undefined, start: number, end: number, depth: number): Change {
    const known = this.kept.length;
    const isWorthIt = from !== undefined && end - start >= PART_BYTES_MIN && depth < DEPTH_MAX;
    const change = isWorthIt ? this.#within(from, start, depth + 1) : undefined;
    const saved = this.kept
      .slice(known)
      .reduce((sum, one) => sum + one.length - REFERENCE_BYTES, 0);
    if (change !== undefined && saved >= SAVING_MIN * (end - start)) return change;
    this.kept.length = known;
    return { value: this.#result.subarray(start, end) };
  }

  #within(from: number, start: number, depth: number): Change | undefined {
    const [previous, result] = [this.#previous, this.#result];
    if (isArrayAt(previous, from) && isArrayAt(result, start))
      return this.#items(boundsOf(previous, from), boundsOf(result, start), depth);
    if (!isMapAt(previous, from) || !isMapAt(result, start)) return undefined;
    const [old, now] = [fieldsOf(previous, from), fieldsOf(result, start)];
    return old && now && this.#fields(old, now, depth);
  }

  #items(old: readonly number[], now: readonly number[], depth: number): Change {
    const items: ItemChange<Uint8Array>[] = [];
    const find = this.#finder(old, now);
    /** A previous item is the basis of one new item at most, which bounds the time. */
    const bases = new Set<number>();
    let run: [start: number, end: number] | undefined;
    for (let at = 0, expected = 0; at + 1 < now.length; at++, expected++) {
      const [start, end] = [now[at] as number, now[at + 1] as number];
      const found = find(at, expected);
      if (found === undefined) {
        const isFree = expected + 1 < old.length && !bases.has(expected);
        bases.add(expected);
        const change = this.change(isFree ? old[expected] : undefined, start, end, depth);
        items.push('value' in change ? change : { from: expected, ...change });
        run = undefined;
        continue;
      }
      this.#keep(old[found] as number, start, end);
      if (run?.[1] === found) run[1] += 1;
      else {
        run = [found, found + 1];
        items.push(run);
      }
      expected = found;
    }
    return { items };
  }

  /** Returns a function that finds the previous item that equals a new one, preferably at the expected position. */
  #finder(
    old: readonly number[],
    now: readonly number[],
  ): (at: number, expected: number) => number | undefined {
    const isSame = (at: number, other: number): boolean =>
      at + 1 < now.length &&
      other + 1 < old.length &&
      this.#isSame(old[other] as number, now[at] as number, now[at + 1] as number);
    let positions: ReadonlyMap<string, number> | undefined;
    return (at, expected) => {
      if (isSame(at, expected)) return expected;
      // One item has changed in place, which is the usual case and needs no index.
      if (isSame(at + 1, expected + 1)) return undefined;
      positions ??= this.#positionsOf(old);
      return positions.get(textOfBytes(this.#result.subarray(now[at], endOfKey(now, at))));
    };
  }

  #positionsOf(old: readonly number[]): ReadonlyMap<string, number> {
    this.#previousText ??= textOfBytes(this.#previous);
    const positions = new Map<string, number>();
    for (let at = old.length - 2; at >= 0; at--)
      positions.set(this.#previousText.slice(old[at], endOfKey(old, at)), at);
    return positions;
  }

  #fields(old: Fields, now: Fields, depth: number): Change {
    const changed: [string, Change][] = [];
    for (const [key, { start, value, end }] of now) {
      const before = old.get(key);
      if (before !== undefined && this.#isSame(before.start, start, end))
        this.#keep(before.start, start, end);
      else changed.push([key, this.change(before?.value, value, end, depth)]);
    }
    const [fields, keys, oldKeys] = [Object.fromEntries(changed), [...now.keys()], [...old.keys()]];
    const hasSameKeys = old.size === now.size && keys.every((key, at) => key === oldKeys[at]);
    return hasSameKeys ? { fields } : { fields, keys };
  }

  /** No value is the beginning of another, so the length of the previous one need not be compared. */
  #isSame(from: number, start: number, end: number): boolean {
    const previous = this.#previous;
    const result = this.#result;
    for (let at = start, other = from; at < end; at++, other++)
      if (result[at] !== previous[other]) return false;
    return true;
  }

  /** A container's header comes before its first item, so this never extends a range that `change` has yet to judge separately. */
  #keep(from: number, start: number, end: number): void {
    const last = this.kept.at(-1);
    if (last !== undefined && last.to + last.length === start && last.from + last.length === from)
      last.length += end - start;
    else this.kept.push({ from, to: start, length: end - start });
  }
}

/** A short item, such as a number, occurs in many places, so it is looked up together with the bytes that follow it. */
function endOfKey(bounds: readonly number[], at: number): number {
  return Math.max(bounds[at + 1] as number, (bounds[at] as number) + REFERENCE_BYTES);
}

/** Returns where each member of an array or a map starts, and where the last one ends. */
function boundsOf(bytes: Uint8Array, at: number): readonly number[] {
  let end = contentAt(bytes, at);
  const bounds = [end];
  for (let left = membersAt(bytes, at); left > 0; left--) {
    end = skip(bytes, end);
    bounds.push(end);
  }
  return bounds;
}

type Fields = ReadonlyMap<
  string,
  { readonly start: number; readonly value: number; readonly end: number }
>;

/** Returns undefined unless the keys are distinct strings, as those of the map's JSON are. */
function fieldsOf(bytes: Uint8Array, at: number): Fields | undefined {
  const bounds = boundsOf(bytes, at);
  const fields = new Map<string, { start: number; value: number; end: number }>();
  for (let member = 0; member + 1 < bounds.length; member += 2) {
    const [start = 0, value = 0, end = 0] = bounds.slice(member, member + 3);
    const key = decode(bytes, start);
    if (typeof key !== 'string' || fields.has(key)) return undefined;
    fields.set(key, { start, value, end });
  }
  return fields;
}
