/**
 * Keeps some of the data volume in a file, and gives it back when a write finds the volume full. That rescues the WAL
 * batch in flight and the instance's small state files if another program fills the volume without warning.
 *
 * The file shrinks only by what each write needs, because that program would take the rest too.
 */
import { randomBytes } from 'node:crypto';
import { appendFileSync, statSync, truncateSync } from 'node:fs';
import path from 'node:path';
import { RESERVE_FILE } from '../disk.ts';
import { isNoRoom } from './disk-failure.ts';

const STEP_BYTES = 64 * 1024;

export class DiskReserve {
  readonly #file: string;
  /** The size that the file is known to have at least. */
  #bytes = 0;

  constructor(root: string) {
    this.#file = path.join(root, RESERVE_FILE);
  }

  grow(bytes: number): void {
    if (this.#bytes >= bytes) return;
    try {
      this.#bytes = this.#size();
      // The content is random, because a file system that compresses would store zeros in no space.
      const step = randomBytes(STEP_BYTES);
      for (; this.#bytes < bytes; this.#bytes += STEP_BYTES)
        appendFileSync(this.#file, step, { mode: 0o600 });
    } catch {
      // The instance works without a reserve, and the next measurement of the disk tries again.
    }
  }

  /** Frees room for a write of `bytes` that failed with `error`. Returns whether the write is worth repeating. */
  rescues(error: unknown, bytes: number): boolean {
    if (!isNoRoom(-((error as NodeJS.ErrnoException).errno ?? 0))) return false;
    try {
      const size = this.#size();
      if (size === 0) return false;
      this.#bytes = Math.max(0, size - bytes - STEP_BYTES);
      truncateSync(this.#file, this.#bytes);
      return true;
    } catch {
      // The caller reports the error of its own write.
      return false;
    }
  }

  /** Runs `write`, and repeats it while the reserve can make room for it. */
  async cover<T>(bytes: number, write: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await write();
      } catch (error) {
        if (!this.rescues(error, bytes)) throw error;
      }
    }
  }

  #size(): number {
    return statSync(this.#file, { throwIfNoEntry: false })?.size ?? 0;
  }
}
