/**
 * Scans an index range for a select or count on a storage, in steps, and copies matching rows without decoding them.
 *
 * The data may change between steps. Each step resumes after the position of the last scanned row, whether or not that
 * row still exists.
 */
import { encodeWith, MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { IteratorType, Reader } from '../../storage/core/engine.ts';
import { copyFields, copySortFields } from '../../storage/core/memory/copy-fields.ts';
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
  /** The position after which to resume, from the `place` of an earlier scan. Undefined starts at the beginning. */
  readonly after: Uint8Array | undefined;
  /** The fields to copy. Undefined means all, and `none` only counts the rows. */
  readonly fields: readonly number[] | undefined | 'none';
  /** The scan ends after this many matching rows. */
  readonly rowsMax: number;
  /** The scan also ends when the copied rows reach this size. */
  readonly bytesMax: number;
}

export class RowScan {
  /** The number of matching rows. */
  taken = 0;
  /** The number of scanned rows. */
  seen = 0;
  /** Whether the scan has reached the end of its range. */
  isLast = false;
  readonly #options: RowScanOptions;
  readonly #judge: RowJudge;
  readonly #key: Uint8Array;
  /** The copied rows, with one entry for each step that matched any. */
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

  /** Whether the scan has reached the end of its range or one of its limits. */
  get isOver(): boolean {
    const { rowsMax, bytesMax } = this.#options;
    return this.isLast || this.taken >= rowsMax || this.#byteLength >= bytesMax;
  }

  /** The matching rows as concatenated tuples. */
  get rows(): Uint8Array {
    return joinRows(this.#rows);
  }

  /** The position from which the scan continues, or undefined at the start of the range. */
  get place(): Uint8Array | undefined {
    return this.#place;
  }

  /** Scans at most `limit` rows. */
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

  /** Filters one row and copies it if it matches. Returns true if the scan ends with this row. */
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

/**
 * Builds the position from which a scan resumes after the row at offset `at`. A position is a tuple in which only the
 * sort fields are set. If the row has only some of the space's fields, `fields` lists their numbers.
 */
export function placeOf(
  order: readonly IndexPart[],
  bytes: Uint8Array,
  at: number,
  fields?: readonly number[],
): Uint8Array {
  const writer = new MsgpackWriter();
  copySortFields(writer, order, { bytes, start: at }, fields);
  return writer.take();
}
