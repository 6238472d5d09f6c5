/**
 * Scans an index range for a select or count on a storage, in steps, and copies matching rows without decoding them.
 *
 * The data may change between steps. Each step resumes after the position of the last scanned row, whether or not that
 * row still exists.
 */
import { encodeWith, MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import type { Value } from '../../../net/core/values/values.ts';
import type { IteratorType, Reader } from '../../../storage/core/engine.ts';
import { copyFields, copySortFields } from '../../../storage/core/memory/tuples/copy-fields.ts';
import {
  type IndexDefinition,
  type IndexPart,
  orderParts,
  type SpaceDefinition,
} from '../../../storage/core/spaces/space-definition.ts';
import { encodeKey } from '../../../storage/core/spaces/tuple-bytes.ts';
import { type Judgement, judgement, type RowFilter } from '../filters/row-filters.ts';
import { joinRows, type RowSlice } from './merge-rows.ts';
import { type JudgedRange, ScanRanges } from './scan-ranges.ts';

export interface RowScanOptions {
  readonly space: SpaceDefinition;
  readonly index: IndexDefinition;
  readonly iterator: IteratorType;
  readonly key: readonly Value[];
  readonly filters: readonly RowFilter[];
  /** Whether the caller reverses the rows. It decides at which entry of a multikey index a row is returned. */
  readonly isReversed?: boolean | undefined;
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
  readonly #ranges: ScanRanges;
  /** The copied rows, with one entry for each step that matched any. */
  readonly #rows: RowSlice[] = [];
  #byteLength = 0;
  #place: Uint8Array | undefined;

  constructor(options: RowScanOptions) {
    this.#options = options;
    this.#ranges = new ScanRanges(options);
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

  /** A step ends at a row or at the end of the last range, so that `place` is never behind a row that was taken. */
  #walk(reader: Reader, limit: number, rows: MsgpackWriter): void {
    let left = limit;
    const ranges = this.#ranges;
    ranges.seek(this.#place);
    for (let range = ranges.next(); range !== undefined; range = ranges.next()) {
      left = this.#walkRange(reader, range, left, rows);
      if (left === 0) return;
    }
    this.isLast = true;
  }

  /** Returns how many more rows the step may scan. */
  #walkRange(reader: Reader, range: JudgedRange, limit: number, rows: MsgpackWriter): number {
    const { space, index } = this.#options;
    const primary = space.indexes[0] as IndexDefinition;
    const { iterator, after, judge } = range;
    const key = encodeWith((writer) => encodeKey(index, range.key, writer));
    let left = limit;
    let isPassed = false;
    const scanned = { index: index.name, iterator, key, after, limit };
    reader.visit(space.name, scanned, (bytes, start, end, item = 0) => {
      if (left === 0 || isPassed) return;
      const judged = judge(bytes, start, item);
      this.#count(judged, { bytes, start, end }, rows);
      isPassed = judged === judgement.isOver;
      if (isPassed) return;
      left = this.isOver ? 0 : left - 1;
      if (left > 0) return;
      const order = [...index.parts, ...orderParts(primary, primary)];
      this.#place = placeOfEntry(order, { bytes, start, item });
    });
    return left;
  }

  /** Counts a scanned row, and copies it if it matches. */
  #count(judged: Judgement, row: RowSlice, rows: MsgpackWriter): void {
    this.seen += 1;
    if (judged !== judgement.taken) return;
    this.taken += 1;
    const { fields } = this.#options;
    const before = rows.length;
    if (fields !== 'none') copyFields(rows, fields, row);
    this.#byteLength += rows.length - before;
  }
}

/** Builds the position from which a scan resumes after the row at offset `at`: a tuple with only the sort fields set. */
export function placeOf(order: readonly IndexPart[], bytes: Uint8Array, at: number): Uint8Array {
  return placeOfEntry(order, { bytes, start: at, item: 0 });
}

/**
 * Like `placeOf`, for any index. In a multikey index, `item` names the row's entry. If the row has only some of the
 * space's fields, `fields` lists their numbers.
 */
export function placeOfEntry(
  order: readonly IndexPart[],
  row: { readonly bytes: Uint8Array; readonly start: number; readonly item: number },
  fields?: readonly number[],
): Uint8Array {
  const writer = new MsgpackWriter();
  copySortFields(writer, order, row, fields);
  return writer.take();
}
