/**
 * Computes the entries that one row has in an index with paths, and checks the row's nested values on the way.
 *
 * An entry is a small tuple: the key, the primary key, the number of the array item, and the handle of the row. The
 * handle is always encoded in five bytes, so that it can be overwritten in place.
 *
 * The rules are Tarantool's, with one exception. Tarantool 2.6 rejects nil in place of a map or an array on the path.
 * Here it counts as a missing value, because that is how JavaScript code leaves out an optional object.
 */
import { errorNumber } from '../../../../foundation/error-numbers.ts';
import { ClusterError } from '../../../../foundation/errors.ts';
import { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { isArrayAt, isMapAt, skip } from '../../../../net/core/msgpack/skip.ts';
import type { PathStep } from '../../field-path.ts';
import { locateValue } from '../../locate-value.ts';
import { formatPartPath, isMultikeyPart, partName, pathOf } from '../../spaces/index-paths.ts';
import type { IndexPart, SpaceDefinition } from '../../spaces/space-definition.ts';
import { kindOf } from '../tuples/kind-of.ts';
import { asKey } from '../tuples/raw-paths.ts';
import {
  compareParts,
  compareRawTwins,
  fieldCount,
  firstField,
  isNil,
  locateField,
  MISSING,
  type RawValue,
} from '../tuples/raw-values.ts';
import { typeNameAt, typeTest } from '../tuples/tuple-check.ts';

/** A nested value that an index cannot take. */
export interface Misfit {
  readonly part: IndexPart;
  /** The type that the value must have. */
  readonly wanted: string;
  /** The type that it has, or undefined if it is missing. */
  readonly found: string | undefined;
}

/** A row's bytes, and the offsets of its fields. */
export interface LocatedRow {
  readonly bytes: Uint8Array;
  readonly positions: Int32Array;
}

interface Column {
  readonly part: IndexPart;
  readonly order: Parameters<typeof compareParts>[0];
  readonly fits: (bytes: Uint8Array, at: number) => boolean;
}

const NO_ROW = Uint8Array.of(0xce, 0, 0, 0, 0);
/** Every entry repeats the parts outside the array, so a row's entries can be far larger than the row. */
const ROW_ENTRIES_BYTES_MAX = 32 * 1024 * 1024;
/** A larger buffer is not kept for the next row. */
const KEPT_BYTES_MAX = 64 * 1024;

export class RowEntries {
  /** Why the last row that was read has no entries, if it does not fit the index. */
  misfit: Misfit | undefined;
  readonly #columns: readonly Column[];
  readonly #ownParts: number;
  readonly #many: IndexPart | undefined;
  #writer = new MsgpackWriter();

  constructor(own: readonly IndexPart[], primary: readonly IndexPart[]) {
    this.#ownParts = own.length;
    this.#many = own.find(isMultikeyPart);
    this.#columns = [...own, ...primary].map((part) => ({
      part,
      order: { kind: kindOf(part), collation: part.collation },
      fits: typeTest(part),
    }));
  }

  /** The buffer that holds the entries of the last row that was read. */
  get bytes(): Uint8Array {
    return this.#writer.bytes;
  }

  /** Returns the offsets of the row's entries in `bytes`, in index order. Of items with equal keys, the first counts. */
  read(row: LocatedRow): readonly number[] {
    this.#reset();
    // The parts outside the array are the same in every entry, so they are found only once.
    const fixed = this.#columns.map((column) =>
      isMultikeyPart(column.part)
        ? undefined
        : this.#valueOf(column, row.bytes, row.positions[column.part.field] as number),
    );
    const offsets = this.#writeAll(row, fixed);
    if (this.misfit !== undefined) return [];
    return offsets.length < 2 ? offsets : this.#distinct(offsets);
  }

  /** Compares the first `count` parts of two entries, or of an entry and a key. */
  compareKeys(a: RawValue, b: RawValue, count: number): number {
    for (let at = 0; at < count; at++) {
      const { order } = this.#columns[at] as Column;
      const side = compareParts(order, partOf(a, at), partOf(b, at));
      if (side !== 0) return side;
    }
    return 0;
  }

  /** Compares two entries as the tree of the index does. */
  compare(a: RawValue, b: RawValue): number {
    let side = this.compareKeys(a, b, this.#columns.length);
    for (let at = 0; side === 0 && at < this.#columns.length; at++)
      side = compareRawTwins(a.bytes, partOf(a, at).at, b.bytes, partOf(b, at).at);
    return side;
  }

  #reset(): void {
    if (this.#writer.bytes.length > KEPT_BYTES_MAX) this.#writer = new MsgpackWriter();
    this.#writer.length = 0;
    this.misfit = undefined;
  }

  #distinct(offsets: number[]): readonly number[] {
    const { bytes } = this.#writer;
    const order = (a: number, b: number): number =>
      this.compareKeys({ bytes, at: a }, { bytes, at: b }, this.#ownParts);
    offsets.sort(order);
    return offsets.filter((at, i) => i === 0 || order(offsets[i - 1] as number, at) !== 0);
  }

  #arrayOf({ bytes, positions }: LocatedRow, part: IndexPart): number {
    const at = this.#descend(bytes, positions[part.field] as number, part, false);
    if (isNil(bytes, at)) return MISSING;
    if (isArrayAt(bytes, at)) return at;
    const path = formatPartPath({ steps: pathOf(part).steps, inItem: undefined });
    this.misfit = { part: { ...part, path }, wanted: 'array', found: typeNameAt(bytes, at) };
    return MISSING;
  }

  #writeAll(row: LocatedRow, fixed: readonly (RawValue | undefined)[]): number[] {
    const { bytes } = row;
    const many = this.#many;
    if (many === undefined) return [this.#write(fixed, { bytes, at: MISSING }, 0)];
    const arrayAt = this.#arrayOf(row, many);
    if (arrayAt === MISSING) return [];
    const count = fieldCount(bytes, arrayAt);
    const offsets: number[] = [];
    let at = firstField(bytes, arrayAt);
    for (let item = 0; item < count && this.misfit === undefined; item++) {
      offsets.push(this.#write(fixed, { bytes, at }, item));
      at = skip(bytes, at);
      if (this.#writer.length > ROW_ENTRIES_BYTES_MAX)
        this.misfit = {
          part: many,
          wanted: 'few enough items for 32 MiB of index entries',
          found: `${count}`,
        };
    }
    return offsets;
  }

  /** Appends one entry, and returns its offset. */
  #write(fixed: readonly (RawValue | undefined)[], source: RawValue, item: number): number {
    const writer = this.#writer;
    const start = writer.length;
    writer.arrayHeader(fixed.length + 2);
    this.#columns.forEach((column, place) => {
      const { bytes, at } = fixed[place] ?? this.#valueOf(column, source.bytes, source.at);
      if (at === MISSING) writer.nil();
      else writer.raw(bytes, at, skip(bytes, at));
    });
    writer.uint(item);
    writer.raw(NO_ROW, 0, NO_ROW.length);
    return start;
  }

  /** Finds and checks the value of a part, starting from its field or, for a multikey part, from an array item. */
  #valueOf(column: Column, bytes: Uint8Array, from: number): RawValue {
    const { part } = column;
    const value = asKey(part, bytes, this.#descend(bytes, from, part, isMultikeyPart(part)));
    this.misfit ??= misfitOf(column, value);
    return value;
  }

  /** Follows the steps before `[*]`, or those after it. It stops at a nil, and returns that nil's offset. */
  #descend(bytes: Uint8Array, from: number, part: IndexPart, isInItem: boolean): number {
    const path = pathOf(part);
    const steps = isInItem ? (path.inItem ?? []) : path.steps;
    let at = from;
    for (let done = 0; done < steps.length && !isNil(bytes, at); done++) {
      const step = steps[done] as PathStep;
      const wanted = typeof step === 'number' ? 'array' : 'map';
      if (wanted === 'array' ? isArrayAt(bytes, at) : isMapAt(bytes, at)) {
        at = locateValue(bytes, at, [step]);
        continue;
      }
      const passed = steps.slice(0, done);
      const reached = isInItem ? { ...path, inItem: passed } : { steps: passed, inItem: undefined };
      const found = typeNameAt(bytes, at);
      this.misfit = { part: { ...part, path: formatPartPath(reached) }, wanted, found };
      return MISSING;
    }
    return at;
  }
}

function partOf({ bytes, at }: RawValue, part: number): RawValue {
  return { bytes, at: locateField(bytes, at, part) };
}

function misfitOf({ part, fits }: Column, { bytes, at }: RawValue): Misfit | undefined {
  if (at === MISSING ? part.isNullable : fits(bytes, at)) return undefined;
  const wanted = part.isNullable ? `${part.type} or nil` : part.type;
  return { part, wanted, found: at === MISSING ? undefined : typeNameAt(bytes, at) };
}

export function misfitError(
  space: SpaceDefinition,
  index: string,
  { part, wanted, found }: Misfit,
  where = '',
): ClusterError {
  const field = partName(space.format, part);
  const instead = found === undefined ? 'but it is missing' : `not ${found}`;
  return new ClusterError('TUPLE_INVALID', {
    field,
    message: `For the index "${index}" of "${space.name}", "${field}" must be ${wanted}, ${instead}.${where}`,
    protocolNumber: found === undefined ? errorNumber.FIELD_MISSING : errorNumber.FIELD_TYPE,
  });
}
