/** Tells a bad sector from a disk that fails as a whole, and sets damaged files aside. */
import { isReadError } from './core/damage.ts';
import type { Disk } from './disk.ts';

export const UNREADABLE = 'the disk cannot read it';
/** Every instance that has data has this small file. */
const OTHER_FILE = 'promised.json';

export class BadSectorError extends Error {}

/**
 * Reads a part of a file. It throws `BadSectorError` if the read fails twice although another file can be read in
 * between. Other errors are passed on, because an outage of the volume must not make all its files count as damaged.
 * `wanted` is a length, or a buffer to fill.
 */
export async function readSectors(
  disk: Disk,
  path: string,
  offset: number,
  wanted: number | Uint8Array,
): Promise<Uint8Array | undefined> {
  const [length, into] = typeof wanted === 'number' ? [wanted] : [wanted.length, wanted];
  for (let isRepeated = false; ; isRepeated = true) {
    try {
      return await disk.readPart(path, offset, length, into);
    } catch (error) {
      if (!isReadError(error)) throw error;
      if (isRepeated) throw new BadSectorError(`${path}: ${UNREADABLE} (EIO)`, { cause: error });
      await disk.read(OTHER_FILE);
    }
  }
}

/** Gives a file the suffix `.damaged`, under a name that is still free. It does nothing if the file is missing. */
export async function renameDamaged(disk: Disk, path: string): Promise<void> {
  if ((await disk.size(path)) === undefined) return;
  let free = `${path}.damaged`;
  for (let copy = 2; (await disk.size(free)) !== undefined; copy++)
    free = `${path}.${copy}.damaged`;
  await disk.rename(path, free);
}
