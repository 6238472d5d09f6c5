/**
 * The system space `_job_cursor`, which says how far each walk has got in each bucket. An empty bucket needs no cursor.
 *
 * A cursor is written in the transaction of each visit, so a row's changes commit if and only if the cursor passes the row.
 * Two rules make a walk end although rows are added: a cursor stops at what was the bucket's last row when it began, and a row
 * that the walk itself inserts ahead of the cursor gets a mark, which makes the cursor skip it.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { base64OfBytes, isSameBytes } from '../../../foundation/node/native-bytes.ts';
import { BUCKET_ID } from '../../../storage/core/buckets/sharding-metadata.ts';
import type { Reader, Transaction } from '../../../storage/core/engine.ts';
import { readWrites } from '../../../storage/core/memory/buckets/held-rows.ts';
import type { MemoryTransaction } from '../../../storage/core/memory/memory-transaction.ts';
import type { OwnSpace } from '../../../storage/core/spaces/own-spaces.ts';
import type {
  FieldOptions,
  IndexOptions,
  SpaceDefinition,
} from '../../../storage/core/spaces/space-definition.ts';
import { BucketRows } from './bucket-rows.ts';

export const CURSOR_SPACE = '_job_cursor' satisfies OwnSpace;
const JOB_INDEX = 'job';

const format: readonly FieldOptions[] = [
  { name: BUCKET_ID, type: 'unsigned' },
  { name: 'job', type: 'string' },
  // It is `CURSOR`, `RUNNING`, or the primary key of a row to skip.
  { name: 'item', type: 'varbinary' },
  { name: 'visited', type: 'unsigned' },
  { name: 'state', type: 'any', isNullable: true },
];

const indexes: readonly IndexOptions[] = [
  { name: BUCKET_ID, parts: [BUCKET_ID, 'job', 'item'] },
  { name: JOB_INDEX, unique: false, parts: ['job', 'item', BUCKET_ID] },
];

export const cursorSpace = { name: CURSOR_SPACE, format, indexes };

/** Neither is a MessagePack array, as every primary key is. */
const CURSOR = new Uint8Array();
const RUNNING = Uint8Array.of(0);

/** `after` and `last` are primary keys. A finished cursor has no position, and so no key. */
type Position = readonly [space: string, order: string, after: Uint8Array | null, last: Uint8Array];
type Row<State> = readonly [
  bucketId: number,
  job: string,
  item: Uint8Array,
  visited: number,
  state: State,
];
type CursorRow = Row<Position | null>;

interface NextRow {
  readonly row: Uint8Array;
  readonly key: Uint8Array;
  readonly isLast: boolean;
}

export interface Step {
  /** The rows that have been visited in the bucket so far. */
  readonly visited: number;
  /** If the bucket is finished, all buckets of this replica set from it up to this one, exclusively, are. */
  readonly finishedBelow: number | undefined;
}

export function hasCursors(reader: Reader): boolean {
  return reader.space(CURSOR_SPACE) !== undefined;
}

/** The cursor of one walk in one bucket, within one transaction. */
export class Cursor {
  readonly #rows: MemoryTransaction;
  readonly #space: SpaceDefinition;
  readonly #bucket: BucketRows;
  readonly #bucketId: number;
  readonly #job: string;

  constructor(rows: MemoryTransaction, space: SpaceDefinition, bucketId: number, job: string) {
    this.#rows = rows;
    this.#space = space;
    this.#bucket = new BucketRows(rows, space, bucketId);
    this.#bucketId = bucketId;
    this.#job = job;
  }

  /** Moves past one row, and visits it unless the walk has inserted it. `before` is the number of earlier visits. */
  step(visit: (row: Uint8Array, key: Uint8Array, before: number) => void): Step {
    const cursor = this.#read() ?? this.#begin();
    if (cursor === undefined) return { visited: 0, finishedBelow: this.#nextUsedBucket() };
    const [, , , before, position] = cursor;
    if (position === null) return this.#stepOf(before, null);
    const found = this.#rowAfter(position);
    if (found === undefined) return this.#write(before, null);
    const [space, order, , last] = position;
    const { row, key, isLast } = found;
    const next: Position | null = isLast ? null : [space, order, key, last];
    if (this.#rows.delete(CURSOR_SPACE, this.#keyOf(key)) !== undefined)
      return this.#write(before, next);
    // The cursor moves first, so that an erasure in the visit finds the key in it.
    const step = this.#write(before + 1, next);
    const firstChange = this.#rows.held.changeCount;
    visit(row, key, before);
    if (!isLast) this.#markInserted(firstChange);
    return step;
  }

  /** Returns undefined if no row is left up to the position's last key. */
  #rowAfter([space, order, after, last]: Position): NextRow | undefined {
    const bucket = this.#bucket;
    if (space !== this.#space.name || order !== bucket.order) throw orderChanged(space);
    const row = bucket.next(after);
    if (row === undefined) return undefined;
    const key = bucket.keyOf(row);
    const isLast = isSameBytes(key, last);
    return isLast || bucket.compare(key, last) <= 0 ? { row, key, isLast } : undefined;
  }

  #begin(): CursorRow | undefined {
    const last = this.#bucket.lastKey();
    return last && [...this.#keyOf(CURSOR), 0, [this.#space.name, this.#bucket.order, null, last]];
  }

  /** A bucket that the walk has emptied still has the count of its visits. */
  #nextUsedBucket(): number {
    const key = [this.#job, CURSOR, this.#bucketId];
    const range = { index: JOB_INDEX, iterator: 'GT', limit: 1 } as const;
    const [next] = this.#rows.select(CURSOR_SPACE, key, range) as unknown as CursorRow[];
    const isCursor = next?.[1] === this.#job && next[2].length === 0;
    return Math.min(this.#bucket.nextBucket(), isCursor ? next[0] : Number.POSITIVE_INFINITY);
  }

  #markInserted(firstChange: number): void {
    const inserted = this.#insertedKeys(firstChange);
    const position = inserted.length === 0 ? undefined : this.#read()?.[4];
    if (position == null) return;
    const [, , after, last] = position;
    const bucket = this.#bucket;
    for (const key of inserted) {
      const isAhead = after === null || bucket.compare(key, after) > 0;
      if (isAhead && bucket.compare(key, last) <= 0 && bucket.has(key))
        this.#rows.replace(CURSOR_SPACE, [...this.#keyOf(key), 0, null]);
    }
  }

  /** A row that the visit has deleted and inserted again has existed throughout, so only each key's first write counts. */
  #insertedKeys(firstChange: number): Uint8Array[] {
    const { held } = this.#rows;
    if (held.changeCount === firstChange) return [];
    const { writes, spaces } = held.capture(this.#bucketId, firstChange);
    if (!spaces.includes(this.#space)) return [];
    const own = [...readWrites(writes)].filter(({ space }) => space === this.#space.name);
    if (own.every(({ checksum }) => checksum !== null)) return [];
    const firsts = new Map<string, Uint8Array | undefined>();
    for (const { checksum, isDelete, row } of own) {
      const key = isDelete ? row : this.#bucket.keyOf(row);
      const name = base64OfBytes(key);
      if (!firsts.has(name)) firsts.set(name, checksum === null ? key : undefined);
    }
    return [...firsts.values()].filter((key) => key !== undefined);
  }

  #read(): CursorRow | undefined {
    return this.#rows.get(CURSOR_SPACE, this.#keyOf(CURSOR)) as CursorRow | undefined;
  }

  #write(visited: number, position: Position | null): Step {
    this.#rows.put(CURSOR_SPACE, [this.#bucketId, this.#job, CURSOR, visited, position], 'replace');
    return this.#stepOf(visited, position);
  }

  #stepOf(visited: number, position: Position | null): Step {
    return { visited, finishedBelow: position === null ? this.#bucketId + 1 : undefined };
  }

  #keyOf(item: Uint8Array): readonly [number, string, Uint8Array] {
    return [this.#bucketId, this.#job, item];
  }
}

function orderChanged(space: string): ClusterError {
  return new ClusterError('ROLE_FAILED', {
    message: `The primary key of "${space}" has changed, so the job cannot tell which rows it has visited. Cancel it, and enqueue one that recognises those rows.`,
  });
}

/**
 * Removes the keys of deleted rows from the cursors of a bucket. Each position moves back to the nearest row that exists,
 * which leaves the same rows to visit.
 */
export function forgetDeletedKeys(rows: Transaction, bucketId: number): void {
  if (!hasCursors(rows)) return;
  let bucket: BucketRows | undefined;
  // A walk's cursor sorts before its marks.
  for (const row of rows.select(CURSOR_SPACE, [bucketId]) as unknown as CursorRow[]) {
    const [, job, item, visited, position] = row;
    if (item.length > 0) {
      if (!isSameBytes(item, RUNNING) && bucket?.has(item) !== true)
        rows.delete(CURSOR_SPACE, [bucketId, job, item]);
      continue;
    }
    bucket = position === null ? undefined : rowsAt(rows, bucketId, position);
    if (position === null) continue;
    // Under another order the walk cannot go on, and an empty order keeps it so.
    const next = bucket ? onExistingRows(bucket, position) : [position[0], '', null, CURSOR];
    rows.replace(CURSOR_SPACE, [bucketId, job, item, visited, next]);
  }
}

/** Returns undefined if the space no longer has the order of the position. */
function rowsAt(reader: Reader, bucketId: number, [name, order]: Position): BucketRows | undefined {
  const space = reader.space(name);
  const bucket = space && new BucketRows(reader, space, bucketId);
  return bucket?.order === order ? bucket : undefined;
}

function onExistingRows(bucket: BucketRows, position: Position): Position | null {
  const [space, order, after, last] = position;
  const end = bucket.lastKey(last);
  return end === undefined ? null : [space, order, after && (bucket.lastKey(after) ?? null), end];
}

/** A bucket in which a process has begun a batch of a suspect walk, and has not ended it. */
export interface RunningMark {
  readonly bucketId: number;
  readonly process: string;
}

export function runningMarks(reader: Reader, job: string): RunningMark[] {
  const rows = reader.select(CURSOR_SPACE, [job, RUNNING], { index: JOB_INDEX });
  return (rows as unknown as Row<string>[]).map((row) => ({ bucketId: row[0], process: row[4] }));
}

export function markRunning(rows: Transaction, job: string, mark: RunningMark): void {
  rows.replace(CURSOR_SPACE, [mark.bucketId, job, RUNNING, 0, mark.process]);
}

export function unmarkRunning(rows: Transaction, job: string, bucketId: number): void {
  rows.delete(CURSOR_SPACE, [bucketId, job, RUNNING]);
}

/** Returns the IDs of the walks that have rows here. */
export function walksWithCursors(reader: Reader): string[] {
  if (!hasCursors(reader)) return [];
  const range = { index: JOB_INDEX, iterator: 'GT', limit: 1 } as const;
  const after = (id: string): string | undefined =>
    reader.select(CURSOR_SPACE, [id], range)[0]?.[1] as string | undefined;
  const ids: string[] = [];
  for (let id = after(''); id !== undefined; id = after(id)) ids.push(id);
  return ids;
}

/** Deletes those of a walk's first `limit` rows whose buckets take writes, and returns their number. */
export function deleteCursors(
  rows: Transaction,
  job: string,
  limit: number,
  takesWrites: (bucketId: number) => boolean,
): number {
  const found = rows.select(CURSOR_SPACE, [job], { index: JOB_INDEX, limit });
  const own = found.filter(([bucketId]) => takesWrites(bucketId as number));
  for (const row of own) rows.delete(CURSOR_SPACE, row.slice(0, 3), () => []);
  return own.length;
}
