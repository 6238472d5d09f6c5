/** Decides whether a volume has room for a new index of a disk space. The database never returns room that it has taken. */
import type { StoreSize } from './ordered-store.ts';

const MIB = 2 ** 20;
/** An entry takes at least this much. With integer keys in random order, it takes about twice as much. */
const ENTRY_BYTES = 40;
/** Both are twice the level at which writes are rejected. */
const SPARE_BYTES = 64 * MIB;
const SPARE_SHARE = 1 / 8;

/** Returns how many bytes new indexes may take. */
export function roomOnDisk(
  { freeBytes, totalBytes }: { readonly freeBytes: number; readonly totalBytes: number },
  { fileBytes, liveBytes }: StoreSize = { fileBytes: 0, liveBytes: 0 },
): number {
  const spareBytes = Math.min(SPARE_BYTES, SPARE_SHARE * totalBytes);
  return Math.min(
    Number.MAX_SAFE_INTEGER,
    Math.max(0, freeBytes - spareBytes + fileBytes - liveBytes),
  );
}

/** Says why this many more index entries do not fit, or returns undefined if they may. */
export function explainNoRoom(
  space: string,
  entries: number,
  roomBytes: number,
): string | undefined {
  const neededBytes = entries * ENTRY_BYTES;
  if (neededBytes <= roomBytes) return undefined;
  const [needed, free] = [Math.ceil(neededBytes / MIB), Math.floor(roomBytes / MIB)];
  return `New indexes of "${space}" need at least ${needed} MiB more of the volume, which can spare ${free} MiB. Expand the volume.`;
}
