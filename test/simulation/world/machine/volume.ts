/**
 * A data volume, as a test sees it: the files and the row database of one instance, and what can go wrong with them.
 * Faults last until `heal`. Damage lasts until the damaged bytes are deleted or replaced.
 */
import { checkedValue } from '../../../../runtime/src/storage/core/disk/entry-checksum.ts';
import { loadState } from '../../../../runtime/src/storage/core/disk/stored-state.ts';
import {
  type DiskAccess,
  SimulatedDisk,
} from '../../../../runtime/src/test-doubles/simulated/simulated-disk.ts';
import {
  type Flaw,
  SimulatedFile,
} from '../../../../runtime/src/test-doubles/simulated/simulated-file.ts';
import { SimulatedRowDatabase } from '../../../../runtime/src/test-doubles/simulated/simulated-row-database.ts';
import type { SeededRandom } from '../../../../runtime/src/testing/seeded-random.ts';
import type { VirtualProcess } from '../process.ts';
import type { VirtualTime } from '../virtual-time.ts';
import type { Machine } from './machine.ts';

export const ROWS_FOLDER = 'disk-rows';

export interface VolumeFaults {
  failReads: boolean;
  failWrites: boolean;
  failSyncs: boolean;
  /** The extra time that each read, sync and durable change takes. */
  slowMs: number;
  /** Whether a slow or hung disk also blocks the event loop in a plain write, as it does once the page cache is full. */
  blocksWrites: boolean;
}

export interface Damage {
  readonly kind: Flaw['kind'] | 'flipped-row';
  readonly path: string;
  /** The offset of the damaged byte in its file or row. */
  readonly offset: number;
}

export interface VolumeCopy {
  readonly files: readonly (Pick<SimulatedFile, 'bytes' | 'flaws'> & { readonly path: string })[];
  readonly rows: ReturnType<SimulatedRowDatabase['entries']>;
}

const HEALTHY: VolumeFaults = {
  failReads: false,
  failWrites: false,
  failSyncs: false,
  slowMs: 0,
  blocksWrites: false,
};

export class Volume {
  readonly name: string;
  readonly random: SeededRandom;
  readonly disk: SimulatedDisk;
  readonly rows = new SimulatedRowDatabase();
  capacityBytes: number;
  faults: VolumeFaults = { ...HEALTHY };
  /** The size of the instance's reserve file, whose content is not simulated. */
  reserveBytes = 0;
  /** The process that holds the directory's lock. Every other one that has mounted the volume gets EIO. */
  user: VirtualProcess | undefined;
  #machine: Machine | undefined;
  #foreignBytes = 0;
  #readsHang = false;
  #hang: PromiseWithResolvers<void> | undefined;

  constructor(time: VirtualTime, name: string, capacityBytes = 1024 ** 3) {
    this.name = name;
    this.capacityBytes = capacityBytes;
    this.random = time.random(`volume ${name}`);
    this.disk = new SimulatedDisk({ clock: time.root.clock, random: this.random });
  }

  /** The size of the instance's files and rows, without its reserve. */
  get usedBytes(): number {
    return this.disk.usedBytes + this.rows.bytes;
  }

  get freeBytes(): number {
    return Math.max(
      0,
      this.capacityBytes - this.usedBytes - this.reserveBytes - this.#foreignBytes,
    );
  }

  get rowCount(): number {
    return this.#storedRows().length;
  }

  get isFilled(): boolean {
    return this.#foreignBytes > 0;
  }

  get isHung(): boolean {
    return this.#hang !== undefined;
  }

  /** If such an access hangs, this returns a promise of the end of that. */
  hanging({ kind }: DiskAccess): Promise<void> | undefined {
    return kind === 'lookup' || (kind === 'read' && !this.#readsHang)
      ? undefined
      : this.#hang?.promise;
  }

  /** Stops every read, sync and durable change until `heal`. With `'syncs'`, the page cache still serves the reads. */
  hang(what: 'all' | 'syncs' = 'all'): void {
    this.#readsHang = what === 'all';
    this.#hang ??= Promise.withResolvers();
  }

  /** Lets another program take the free space. */
  fill(leftBytes = 0): void {
    this.#foreignBytes += Math.max(0, this.freeBytes - leftBytes);
  }

  heal(): void {
    Object.assign(this.faults, HEALTHY);
    this.#foreignBytes = 0;
    this.#hang?.resolve();
    this.#hang = undefined;
  }

  files(): readonly { readonly path: string; readonly bytes: number }[] {
    const paths = [...this.disk.files.keys()].sort();
    return paths.map((path) => ({ path, bytes: this.disk.peek(path)?.length ?? 0 }));
  }

  read(path: string): Uint8Array | undefined {
    return this.disk.peek(path)?.slice();
  }

  write(path: string, bytes: Uint8Array): void {
    this.disk.plant(path, bytes);
  }

  remove(path: string): void {
    this.disk.remove(path);
  }

  /** Flips a bit of a file whose path starts with `prefix`. Returns undefined if there is none, or all are empty. */
  flipBit(random: SeededRandom, prefix = ''): Damage | undefined {
    return this.#damageFile('flipped-bit', random, prefix);
  }

  /** Like `flipBit`, but every read of the byte fails with EIO. */
  makeUnreadable(random: SeededRandom, prefix = ''): Damage | undefined {
    return this.#damageFile('unreadable', random, prefix);
  }

  /** Flips a bit of a row of a disk space. */
  flipRowBit(random: SeededRandom): Damage | undefined {
    const intact = this.#storedRows().filter(({ flippedAt }) => flippedAt === undefined);
    if (intact.length === 0) return undefined;
    const row = random.pick(intact);
    const bit = random.integer(8 * row.value.length);
    this.rows.flipBit(row, bit);
    return { kind: 'flipped-row', path: ROWS_FOLDER, offset: bit >> 3 };
  }

  /** Returns the damage that is still there. It does not know of copies that an instance has made of damaged bytes. */
  damage(): readonly Damage[] {
    const { files, rows } = this.copy();
    return [
      ...files.flatMap(({ path, flaws }) => flaws.map((flaw) => ({ ...flaw, path }))),
      ...rows.flatMap(({ flippedAt: offset }): Damage[] =>
        offset === undefined ? [] : [{ kind: 'flipped-row', path: ROWS_FOLDER, offset }],
      ),
    ];
  }

  /** Takes a snapshot of the volume, including its unsynced data. */
  copy(): VolumeCopy {
    const files = [...this.disk.files].map(([path, { bytes, flaws }]) => ({ path, bytes, flaws }));
    return { files, rows: this.rows.entries() };
  }

  restore({ files, rows }: VolumeCopy): void {
    this.user = undefined;
    this.disk.files.clear();
    for (const { path, bytes, flaws } of files)
      this.disk.files.set(path, new SimulatedFile(bytes, flaws));
    this.rows.restore(rows);
    this.reserveBytes = 0;
  }

  lose(): void {
    this.restore({ files: [], rows: [] });
  }

  /** A machine that still runs syncs the volume when it gives it up. */
  attachTo(machine: Machine): void {
    if (this.#machine !== machine && this.#machine?.volumes.delete(this) === true) this.sync();
    this.#machine = machine;
    machine.volumes.add(this);
  }

  sync(): void {
    for (const file of this.disk.files.values()) file.sync();
  }

  loseUnsynced(): void {
    this.disk.crash();
  }

  #damageFile(kind: Flaw['kind'], random: SeededRandom, prefix: string): Damage | undefined {
    const files = [...this.disk.files].filter(
      ([path, { bytes }]) => path.startsWith(prefix) && bytes.length > 0,
    );
    if (files.length === 0) return undefined;
    const [path, file] = random.pick(files);
    return { ...file.damage(kind, random.integer(8 * file.bytes.length)), path };
  }

  /** Returns the entries of the primary indexes. The others hold only keys and metadata. */
  #storedRows(): VolumeCopy['rows'] {
    const { spaces } = loadState({
      get: (key) => {
        const stored = this.rows.get(key);
        return stored && checkedValue(key, stored);
      },
      walk: (range, visit) => this.rows.walk(range, visit),
    });
    const indexes = [...spaces.values()].flatMap((space) => space.indexes);
    const primary = indexes.filter(({ definition }) => definition.id === 0);
    return this.rows
      .entries()
      .filter(({ key }) =>
        primary.some(({ prefix }) => prefix.every((byte, at) => key[at] === byte)),
      );
  }
}
