/** Reads the MessagePack rows of a space page by page. The page size adapts to the rows' size, to limit memory use. */
import { MsgpackReader, skip } from '@tonearm/runtime/internal/wire';

const FIRST_PAGE_ROWS = 4;
const PAGE_ROWS_MAX = 2000;
const PAGE_BYTES = 2 * 1024 * 1024;
const GROWTH = 8;

type ReadPage = (limit: number, after: Uint8Array | undefined) => Promise<readonly Uint8Array[]>;

/** Yields pages of rows. The next page is fetched while the caller handles the current one. */
export async function* readPages(read: ReadPage): AsyncGenerator<readonly Uint8Array[]> {
  let limit = FIRST_PAGE_ROWS;
  let next: ReturnType<ReadPage> | undefined = read(limit, undefined);
  while (next !== undefined) {
    const rows: readonly Uint8Array[] = await next;
    next = undefined;
    if (rows.length === limit) {
      const bytes = rows.reduce((sum, row) => sum + row.length, 0);
      limit = Math.min(Math.ceil((PAGE_BYTES * limit) / bytes), limit * GROWTH, PAGE_ROWS_MAX);
      next = read(limit, rows.at(-1));
      // The next page is awaited only after the caller has handled this one. The empty handler keeps Node from
      // reporting an unhandled rejection in the meantime.
      next.catch(() => undefined);
    }
    yield rows;
  }
}

/** The offset of each item of a MessagePack array, followed by that of the array's end. */
export function offsetsOf(bytes: Uint8Array, at: number): number[] {
  const reader = new MsgpackReader(bytes, at);
  const count = reader.arrayHeader();
  const offsets = [reader.position];
  for (let item = 0; item < count; item++) offsets.push(skip(bytes, offsets[item] as number));
  return offsets;
}

/** The encoded items of the MessagePack array at `at`. */
export function itemsOf(bytes: Uint8Array, at: number): Uint8Array[] {
  const offsets = offsetsOf(bytes, at);
  return offsets.slice(1).map((end, item) => bytes.subarray(offsets[item], end));
}
