/**
 * Simulates a disk that can lose unsynced data when its machine crashes.
 *
 * `mount()` returns a handle for one process. After `crash()` or `unmount()`, that process counts as dead: operations
 * on its handle, including those that were in flight, have no effect. Their promises never settle, and a synchronous
 * write throws.
 */
import { posix } from 'node:path';
import type { Clock } from '../../foundation/clock.ts';
import type { AppendFile, Disk } from '../../storage/disk.ts';
import type { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedFile } from './simulated-file.ts';

export interface DiskAccess {
  /** `lookup` only reads the folder, which the kernel has cached. `change` is a write followed by a sync. */
  readonly kind: 'lookup' | 'read' | 'append' | 'sync' | 'change';
  readonly file: string;
  /** The number of bytes that it writes. */
  readonly bytes?: number;
}

/** Decides when the operations of one process take effect, and whether they fail. */
export interface DiskDriver {
  later<T>(access: DiskAccess, effect: () => T): Promise<T>;
  now(access: DiskAccess, effect: () => void): void;
}

export interface SimulatedDiskOptions {
  readonly clock: Clock;
  readonly random: SeededRandom;
  /** The maximum duration of one operation. */
  readonly latencyMs?: number;
}

/** The faults that currently affect a disk. */
export interface DiskFaults {
  /** The limit on the total size of all files. A write that would exceed it is cut short. */
  capacity: number;
  /** Makes every sync and every durable write fail. */
  failSyncs: boolean;
}

export class SimulatedDisk {
  readonly faults: DiskFaults = { capacity: Number.POSITIVE_INFINITY, failSyncs: false };
  readonly files = new Map<string, SimulatedFile>();
  readonly #clock: Clock;
  readonly #random: SeededRandom;
  readonly #latencyMs: number;
  #generation = 0;

  constructor(options: SimulatedDiskOptions) {
    this.#clock = options.clock;
    this.#random = options.random;
    this.#latencyMs = options.latencyMs ?? 2;
  }

  get usedBytes(): number {
    let sum = 0;
    for (const { bytes } of this.files.values()) sum += bytes.length;
    return sum;
  }

  /** Returns the disk handle for a newly started process. Its paths are relative to the folder `root`. */
  mount(driver: DiskDriver = this.#driver(), root = '.'): Disk {
    const run = <T>(
      kind: DiskAccess['kind'],
      name: string,
      effect: (file: string) => T,
      bytes = 0,
    ): Promise<T> => {
      const file = posix.join(root, name);
      return driver.later({ kind, file, bytes }, () => effect(file));
    };
    return {
      read: (name) => run('read', name, (file) => this.files.get(file)?.read()),
      writeAtomic: (name, bytes) =>
        run('change', name, (file) => this.#replace(file, bytes), bytes.length),
      readPart: (name, offset, length) =>
        run('read', name, (file) => this.files.get(file)?.read(offset, offset + length)),
      size: (name) => run('lookup', name, (file) => this.files.get(file)?.size),
      openAppend: (name) => run('change', name, (file) => this.#open(file, driver)),
      truncate: (name, size) => run('change', name, (file) => this.#existing(file).truncate(size)),
      rename: (name, to) => run('change', name, (file) => this.#rename(file, posix.join(root, to))),
      remove: (name) => run('change', name, (file) => this.remove(file)),
      list: (name) => run('lookup', name, (folder) => this.names(folder)),
      space: () => ({ freeBytes: this.#room(), totalBytes: this.faults.capacity }),
    };
  }

  /** Simulates a process crash. The machine and its page cache survive, so no data is lost. */
  unmount(): void {
    this.#generation += 1;
  }

  /** Simulates a machine crash. Each file loses a random suffix of its unsynced data, and a WAL segment any part of it. */
  crash(): void {
    this.unmount();
    for (const [path, file] of this.files) file.tear(this.#random, path.endsWith('.xlog'));
  }

  /** Sets the capacity so that only `bytes` more bytes can be written. */
  leaveRoom(bytes: number): void {
    this.faults.capacity = this.usedBytes + bytes;
  }

  /** Reads a file synchronously for a test's assertions, whether or not a simulated process is running. */
  peek(file: string): Uint8Array | undefined {
    return this.files.get(file)?.bytes;
  }

  /** Lets a test create a file directly, as another program would. */
  plant(file: string, bytes: Uint8Array): void {
    const stored = this.#created(file);
    stored.truncate(0);
    stored.append(bytes);
    stored.sync();
  }

  names(folder: string): readonly string[] {
    const start = folder === '.' ? '' : `${folder}/`;
    const names = [...this.files.keys()]
      .filter((file) => file.startsWith(start))
      .map((file) => file.slice(start.length).split('/')[0] ?? '');
    return [...new Set(names)].toSorted();
  }

  remove(target: string): void {
    for (const file of this.files.keys()) {
      if (file === target || isInside(file, target)) this.files.delete(file);
    }
  }

  #driver(): DiskDriver {
    const generation = this.#generation;
    return {
      later: (_access, effect) => this.#run(generation, effect),
      now: (_access, effect) => {
        // A write through the handle of a killed process throws, so that it cannot change the disk. The error has no
        // other effect, because the simulation ignores that process from then on.
        if (generation !== this.#generation) throw new Error('this process is dead');
        effect();
      },
    };
  }

  async #run<T>(generation: number, effect: () => T): Promise<T> {
    if (this.#latencyMs > 0) await this.#clock.sleep(this.#random.fraction() * this.#latencyMs);
    // An operation of a dead process has no effect and never completes.
    if (generation !== this.#generation) return new Promise<never>(() => undefined);
    return effect();
  }

  #created(file: string): SimulatedFile {
    if (!this.files.has(file)) this.files.set(file, new SimulatedFile());
    return this.#existing(file);
  }

  #existing(file: string): SimulatedFile {
    const stored = this.files.get(file);
    if (stored === undefined) throw new Error(`ENOENT: ${file}`);
    return stored;
  }

  /** As in a real file system, the handle stays with its file when that is renamed or removed. */
  #open(file: string, driver: DiskDriver): AppendFile {
    const stored = this.#created(file);
    return {
      write: (bytes) =>
        driver.now({ kind: 'append', file, bytes: bytes.length }, () =>
          this.#append(stored, bytes),
        ),
      sync: () => {
        const { length } = stored.bytes;
        return driver.later({ kind: 'sync', file }, () => this.#sync(stored, length));
      },
      allocate: (size) => {
        stored.allocated = size;
      },
      close: () =>
        driver.later({ kind: 'lookup', file }, () => {
          stored.allocated = 0;
        }),
    };
  }

  #append(stored: SimulatedFile, bytes: Uint8Array): void {
    const fitting = bytes.subarray(0, this.#room());
    stored.append(fitting);
    if (fitting.length < bytes.length) throw new Error('ENOSPC: no space left on device');
  }

  #replace(file: string, bytes: Uint8Array): void {
    if (this.faults.failSyncs) throw new Error('EIO: fsync failed');
    const before = this.files.get(file)?.bytes.length ?? 0;
    if (bytes.length - before > this.#room()) {
      throw new Error('ENOSPC: no space left on device');
    }
    this.files.set(file, new SimulatedFile(bytes));
  }

  #sync(stored: SimulatedFile, length: number): void {
    if (this.faults.failSyncs) throw new Error('EIO: fsync failed');
    stored.sync(length);
  }

  #room(): number {
    if (this.faults.capacity === Number.POSITIVE_INFINITY) return Number.POSITIVE_INFINITY;
    return Math.max(0, this.faults.capacity - this.usedBytes);
  }

  #rename(from: string, to: string): void {
    const below = [...this.files].filter(([file]) => file === from || isInside(file, from));
    if (below.length === 0) throw new Error(`ENOENT: ${from}`);
    if ([...this.files.keys()].some((file) => isInside(file, to))) {
      throw new Error(`ENOTEMPTY: ${to}`);
    }
    for (const [file, stored] of below) {
      this.files.delete(file);
      this.files.set(`${to}${file.slice(from.length)}`, stored);
    }
  }
}

function isInside(file: string, folder: string): boolean {
  return file.startsWith(`${folder}/`);
}
