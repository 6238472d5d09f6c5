/**
 * Reads the rows of a plan from a storage, some at a time, and copies those that fit as they are stored.
 *
 * Between two steps everything may change: a step begins behind the place of the last row that was looked at, whether
 * that is still there or not.
 */
import { encodeWith, MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { skip } from '../../net/core/msgpack/skip.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { IteratorType, Reader } from '../../storage/core/engine.ts';
import { fieldCount, locateField, MISSING } from '../../storage/core/memory/raw-values.ts';
import type {
  IndexDefinition,
  IndexPart,
  SpaceDefinition,
} from '../../storage/core/spaces/space-definition.ts';
import { encodeKey } from '../../storage/core/spaces/tuple-bytes.ts';
import { joinRows, type RowSlice } from './merge-rows.ts';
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
  /** Of each step that has copied any. */
  readonly #rows: RowSlice[] = [];
  #byteLength = 0;
  #place: Uint8Array | undefined;

  constructor(options: RowScanOptions) {
    this.#options = options;
    this.#judge = rowJudge(options.filters);
    const { index, key } = options;
    this.#key = encodeWith((writer) => encodeKey(index, key, writer));
    this.#place = options.after;
    this.isLast = options.rowsMax <= 0;
  }

  /** Has it all that was asked for? */
  get isOver(): boolean {
    const { rowsMax, bytesMax } = this.#options;
    return this.isLast || this.taken >= rowsMax || this.#byteLength >= bytesMax;
  }

  /** Tuples one behind the other. */
  get rows(): Uint8Array {
    return joinRows(this.#rows);
  }

  /** Where it has come to; undefined before the first row. */
  get place(): Uint8Array | undefined {
    return this.#place;
  }

  /** Looks at no more than `limit` rows. */
  step(reader: Reader, limit: number): void {
    const rows = encodeWith((writer) => this.#walk(reader, limit, writer));
    if (rows.length > 0) this.#rows.push({ bytes: rows, start: 0, end: rows.length });
  }

  #walk(reader: Reader, limit: number, rows: MsgpackWriter): void {
    const { space, index, iterator } = this.#options;
    const range = { index: index.name, iterator, key: this.#key, after: this.#place, limit };
    let looked = 0;
    let last = limit;
    reader.visit(space.name, range, (bytes, start, end) => {
      if (looked === last) return;
      looked += 1;
      if (this.#endsWith({ bytes, start, end }, rows)) last = looked;
      if (looked !== last) return;
      this.#place = placeOf([...index.parts, ...(space.indexes[0]?.parts ?? [])], bytes, start);
    });
    if (looked < last) this.isLast = true;
  }

  /** Looks at a row. Is it the last that has to be looked at? */
  #endsWith(row: RowSlice, rows: MsgpackWriter): boolean {
    this.seen += 1;
    const judged = this.#judge(row.bytes, row.start);
    if (judged === judgement.isOver) this.isLast = true;
    if (judged === judgement.taken) {
      this.taken += 1;
      const { fields } = this.#options;
      const before = rows.length;
      if (fields !== 'none') copyFields(rows, fields, row);
      this.#byteLength += rows.length - before;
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
  { bytes, start, end }: RowSlice,
): void {
  if (fields === undefined) return writer.raw(bytes, start, end);
  writer.arrayHeader(fields.length);
  const count = fieldCount(bytes, start);
  // Most ask for fields in their order: one begins where the one before has ended.
  let next = -1;
  let nextAt = 0;
  for (const field of fields) {
    const at = field === next && field < count ? nextAt : locateField(bytes, start, field);
    nextAt = copyValue(writer, bytes, at);
    next = field + 1;
  }
}

/** Gives where it ends. */
function copyValue(writer: MsgpackWriter, bytes: Uint8Array, position: number): number {
  const end = position === MISSING ? MISSING : skip(bytes, position);
  if (end === MISSING) writer.nil();
  else writer.raw(bytes, position, end);
  return end;
}
