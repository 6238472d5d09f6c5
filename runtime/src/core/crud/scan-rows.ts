/**
 * Reads the rows of a plan from a storage, some at a time, and copies those that fit as they are stored.
 *
 * Between two steps everything may change: a step begins behind the place of the last row that was looked at, whether
 * that is still there or not.
 */
import { encodeWith, MsgpackWriter } from '../msgpack/encode.ts';
import { skip } from '../msgpack/skip.ts';
import type { IndexDefinition, IndexPart, SpaceDefinition } from '../schema/space-definition.ts';
import { encodeKey } from '../schema/tuple-bytes.ts';
import type { Value } from '../schema/values.ts';
import type { IteratorType, Reader } from '../storage/engine.ts';
import { locateField, MISSING } from '../storage/memory/raw-values.ts';
import { judgement, type RowFilter, type RowJudge, rowJudge } from './row-filters.ts';

export interface RowScanOptions {
  readonly space: SpaceDefinition;
  readonly index: IndexDefinition;
  readonly iterator: IteratorType;
  readonly key: readonly Value[];
  readonly filters: readonly RowFilter[];
  /** Where an earlier scan has ended: its `place`. */
  readonly after: Uint8Array | undefined;
  /** Of the rows that are copied; undefined: all. `none`: rows are only counted. */
  readonly fields: readonly number[] | undefined | 'none';
  /** It ends with so many rows … */
  readonly rowsMax: number;
  /** … or when they take so many bytes. */
  readonly bytesMax: number;
}

export class RowScan {
  /** Rows that fitted. */
  taken = 0;
  /** Rows that were looked at. */
  seen = 0;
  /** There are no more rows. */
  isLast = false;
  readonly #options: RowScanOptions;
  readonly #judge: RowJudge;
  readonly #key: Uint8Array;
  readonly #order: readonly IndexPart[];
  readonly #rows = new MsgpackWriter();
  #place: Uint8Array | undefined;

  constructor(options: RowScanOptions) {
    this.#options = options;
    this.#judge = rowJudge(options.filters);
    const { space, index, key } = options;
    this.#key = encodeWith((writer) => encodeKey(index, key, writer));
    this.#order = [...index.parts, ...(space.indexes[0]?.parts ?? [])];
    this.#place = options.after;
    this.isLast = options.rowsMax <= 0;
  }

  /** Has it all that was asked for? */
  get isOver(): boolean {
    const { rowsMax, bytesMax } = this.#options;
    return this.isLast || this.taken >= rowsMax || this.#rows.length >= bytesMax;
  }

  /** Tuples one behind the other. */
  get rows(): Uint8Array {
    return this.#rows.bytes.slice(0, this.#rows.length);
  }

  /** Where it has come to; undefined before the first row. */
  get place(): Uint8Array | undefined {
    return this.#place;
  }

  /** Looks at no more than `limit` rows. */
  step(reader: Reader, limit: number): void {
    const { space, index, iterator } = this.#options;
    const range = { index: index.name, iterator, key: this.#key, after: this.#place, limit };
    let looked = 0;
    let last = limit;
    reader.visit(space.name, range, (bytes, start, end) => {
      if (looked === last) return;
      looked += 1;
      if (this.#endsWith(bytes, start, end)) last = looked;
      if (looked === last) this.#place = placeOf(this.#order, bytes, start);
    });
    if (looked < last) this.isLast = true;
  }

  /** Looks at a row. Is it the last that has to be looked at? */
  #endsWith(bytes: Uint8Array, start: number, end: number): boolean {
    this.seen += 1;
    const judged = this.#judge(bytes, start);
    if (judged === judgement.isOver) this.isLast = true;
    if (judged === judgement.taken) {
      this.taken += 1;
      const { fields } = this.#options;
      if (fields !== 'none') copyFields(this.#rows, fields, { bytes, start, end });
    }
    return this.isOver;
  }
}

/** A tuple in which only the fields of an order are, from a row that has all fields, or those that are named. */
export function placeOf(
  order: readonly IndexPart[],
  bytes: Uint8Array,
  at: number,
  fields?: readonly number[],
): Uint8Array {
  const writer = new MsgpackWriter();
  const last = Math.max(...order.map(({ field }) => field));
  writer.arrayHeader(last + 1);
  for (let field = 0; field <= last; field++) {
    const column = fields === undefined ? field : fields.indexOf(field);
    const isThere = order.some((part) => part.field === field);
    copyValue(writer, bytes, isThere ? locateField(bytes, at, column) : MISSING);
  }
  return writer.take();
}

export function copyFields(
  writer: MsgpackWriter,
  fields: readonly number[] | undefined,
  {
    bytes,
    start,
    end,
  }: { readonly bytes: Uint8Array; readonly start: number; readonly end: number },
): void {
  if (fields === undefined) return writer.raw(bytes, start, end);
  writer.arrayHeader(fields.length);
  for (const field of fields) copyValue(writer, bytes, locateField(bytes, start, field));
}

function copyValue(writer: MsgpackWriter, bytes: Uint8Array, position: number): void {
  if (position === MISSING) writer.nil();
  else writer.raw(bytes, position, skip(bytes, position));
}
