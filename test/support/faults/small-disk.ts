/**
 * Mounts a small file system that fills up quickly, for an instance's working directory. It needs the right to mount.
 */
import { spawnSync } from 'node:child_process';
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

const SMALL = '24m';
const LARGE = '96m';
const FILLER = 'filler';

export class SmallDisk {
  readonly #folder: string;
  readonly #size: string;

  constructor(folder: string, size = SMALL) {
    this.#folder = folder;
    this.#size = size;
  }

  mount(): void {
    mkdirSync(this.#folder, { recursive: true });
    insist(mount('-t', 'tmpfs', '-o', `size=${this.#size}`, 'tmpfs', this.#folder));
  }

  grow(): void {
    this.resize(LARGE);
  }

  resize(size: string): void {
    insist(mount('-o', `remount,size=${size}`, this.#folder));
  }

  /** Shrinks the file system to the size of its files plus `freeBytes`, even while a process writes to it. */
  shrink(freeBytes: number): void {
    for (;;) {
      const used = this.#usedBytes();
      const failure = mount('-o', `remount,size=${used + freeBytes}`, this.#folder);
      // The kernel rejects a size that the files have outgrown since they were measured.
      if (failure !== undefined && this.#usedBytes() !== used) continue;
      insist(failure);
      return;
    }
  }

  /** Takes all free space with a file, as another program might. */
  fill(): void {
    try {
      for (;;) appendFileSync(path.join(this.#folder, FILLER), new Uint8Array(1024 ** 2));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    }
  }

  removeFiller(): void {
    rmSync(path.join(this.#folder, FILLER));
  }

  /** Unmounts lazily, because a process that was just stopped may still have files open. */
  unmount(): void {
    spawnSync('/bin/umount', ['-l', this.#folder]);
  }

  #usedBytes(): number {
    const { blocks, bfree, bsize } = statfsSync(this.#folder);
    return (blocks - bfree) * bsize;
  }
}

/** Tries a mount, and returns the reason why it failed, or false if this user can mount. */
export function reasonAgainstMounting(): string | false {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-mount-'));
  const reason = mount('-t', 'tmpfs', '-o', `size=${SMALL}`, 'tmpfs', folder);
  if (reason === undefined) spawnSync('/bin/umount', [folder]);
  rmSync(folder, { recursive: true });
  return reason === undefined ? false : `a small disk cannot be mounted here: ${reason}`;
}

/** Returns the error message if the mount failed. */
function mount(...args: readonly string[]): string | undefined {
  const { status, error, stderr } = spawnSync('/bin/mount', args, { encoding: 'utf8' });
  return status === 0 ? undefined : (error?.message ?? stderr.trim());
}

function insist(failure: string | undefined): void {
  if (failure !== undefined) throw new Error(failure);
}
