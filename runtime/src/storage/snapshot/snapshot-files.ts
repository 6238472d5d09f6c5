/**
 * Manages this instance's snapshot files, `snapshot/<start sequence>.snap`.
 *
 * A snapshot is written in another folder and moved to `snapshot/` once it is complete and durable, so every file in
 * `snapshot/` was valid at some point. A damaged file is *condemned*, and no longer used. Once another snapshot has
 * replaced it, it gets the suffix `.damaged` and is kept for inspection.
 */

import type { Position } from '../../contract/instance-status.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { BadSectorError, readSectors, renameDamaged, UNREADABLE } from '../damaged-files.ts';
import type { AppendFile, Disk } from '../disk.ts';
import type { TermRun } from '../wal/core/term-history.ts';
import { BulkFile } from './bulk-file.ts';
import {
  type EncodedPart,
  encodeBlock,
  encodeSnapshotEnd,
  encodeSnapshotHeader,
  otherSnapshotVersion,
  readPart,
  readSnapshotHeader,
  SNAPSHOT_END_BYTES,
  SNAPSHOT_HEADER_START,
  SNAPSHOT_VERSION,
  type SnapshotPart,
  snapshotHeaderLength,
  withOwnVersion,
} from './core/snapshot-format.ts';
import { requireRoom } from './require-room.ts';

export const SNAPSHOT_FOLDER = 'snapshot';
const SUFFIX = '.snap';
/**
 * The folder for snapshots that are still being written. When an instance replaces its data, it moves the whole of
 * `SNAPSHOT_FOLDER` away. That can happen while a snapshot is being written, so the two folders are separate.
 */
export const WRITING_FOLDER = 'snapshot-writing';

export interface SnapshotInfo {
  readonly name: string;
  readonly path: string;
  readonly start: Position;
  /** The term history up to `start`. */
  readonly runs: readonly TermRun[];
  readonly end: Position;
  readonly bytes: number;
}

export function snapshotName(start: Position): string {
  return `${String(start.sequence).padStart(16, '0')}${SUFFIX}`;
}

export class SnapshotFiles {
  readonly #disk: Disk;
  #all: readonly SnapshotInfo[] = [];
  /** By snapshot name, the time until which the snapshot must not be removed because a reader is still using it. */
  readonly #heldUntilMs = new Map<string, { readonly always: number; readonly withRoom: number }>();
  readonly #damaged = new Map<string, string>();
  readonly #pins = new Set<{ readonly name: string }>();
  readonly #removals = new Set<Promise<void>>();

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** All snapshots, oldest first. */
  get all(): readonly SnapshotInfo[] {
    return this.#all;
  }

  /**
   * Finds the newest snapshot from which the data as of the WAL row `sequence` can be rebuilt. The snapshot must have
   * no later changes, and the WAL, which starts at the row `first`, must continue the snapshot without a gap.
   */
  newestUpTo(sequence: number, first: number): SnapshotInfo | undefined {
    return this.all.findLast(
      ({ start, end }) => end.sequence <= sequence && start.sequence + 1 >= first,
    );
  }

  get newest(): SnapshotInfo | undefined {
    return this.#all.at(-1);
  }

  /** By path, what is wrong with each condemned snapshot that has not been set aside yet. */
  get damaged(): ReadonlyMap<string, string> {
    return this.#damaged;
  }

  /** Reads the snapshot folder, and condemns the files whose header or end block is damaged. */
  async load(): Promise<void> {
    await this.#disk.remove(WRITING_FOLDER);
    this.#damaged.clear();
    const all: SnapshotInfo[] = [];
    for (const name of await this.#disk.list(SNAPSHOT_FOLDER)) {
      const path = `${SNAPSHOT_FOLDER}/${name}`;
      if (!name.endsWith(SUFFIX)) continue;
      try {
        const info = await describeSnapshot(this.#disk, path);
        if (info === undefined) this.condemn(path, 'its start or end position is wrong');
        else all.push(info);
      } catch (error) {
        if (!(error instanceof BadSectorError)) throw error;
        this.condemn(path, UNREADABLE);
      }
    }
    this.#all = all.toSorted((a, b) => a.start.sequence - b.start.sequence);
  }

  async begin(start: Position, runs: readonly TermRun[]): Promise<SnapshotWriting> {
    const disk = this.#disk;
    const path = `${WRITING_FOLDER}/${snapshotName(start)}`;
    await disk.remove(path);
    requireRoom(disk);
    return new SnapshotWriting(disk, await disk.openAppend(path), path, { start, runs });
  }

  /** Moves a completely written and synced snapshot into the snapshot folder. */
  async publish(writing: SnapshotWriting): Promise<SnapshotInfo> {
    const { start, runs, end, bytes } = writing;
    const name = snapshotName(start);
    const path = `${SNAPSHOT_FOLDER}/${name}`;
    if (this.#damaged.has(path)) await this.#setAside(path);
    await this.#disk.rename(writing.path, path);
    const info: SnapshotInfo = { name, path, start, runs, end, bytes };
    this.#all = [...this.#all.filter((other) => other.name !== name), info].toSorted(
      (a, b) => a.start.sequence - b.start.sequence,
    );
    return info;
  }

  async abandon(writing: SnapshotWriting): Promise<void> {
    await writing.close();
    await this.#disk.remove(writing.path);
  }

  condemn(path: string, reason: string): void {
    this.#all = this.#all.filter((other) => other.path !== path);
    this.#damaged.set(path, reason);
  }

  async setDamagedAside(): Promise<void> {
    for (const path of this.#damaged.keys()) await this.#setAside(path);
  }

  /** The snapshot leaves `all` at once, before its file is deleted. */
  async remove({ name, path }: SnapshotInfo): Promise<void> {
    this.#all = this.#all.filter((other) => other.name !== name);
    this.#heldUntilMs.delete(name);
    const removal = this.#disk.remove(path);
    this.#removals.add(removal);
    await removal;
    this.#removals.delete(removal);
  }

  /** Waits until the files of all removed snapshots are gone. */
  async removed(): Promise<void> {
    await Promise.all(this.#removals);
  }

  /** Removes the snapshots that may contain changes after the WAL row `sequence`. */
  async removeBehind(sequence: number): Promise<void> {
    await this.removed();
    // A condemned snapshot may have such changes too, and an unreadable one could become readable again.
    await this.setDamagedAside();
    const removed = this.#all.filter(({ end }) => end.sequence > sequence);
    for (const snapshot of removed.toReversed()) await this.remove(snapshot);
  }

  /** After `untilMs`, the snapshot is held only while the volume has room for another. */
  hold(name: string, untilMs: number, withRoomUntilMs = untilMs): void {
    this.#heldUntilMs.set(name, { always: untilMs, withRoom: withRoomUntilMs });
  }

  /** Protects a snapshot from removal until the result is disposed of. */
  pin(name: string): Disposable {
    const pin = { name };
    this.#pins.add(pin);
    return { [Symbol.dispose]: () => void this.#pins.delete(pin) };
  }

  isHeld(name: string, nowMs: number, hasRoom = true): boolean {
    if ([...this.#pins].some((pin) => pin.name === name)) return true;
    const untilMs = this.#heldUntilMs.get(name);
    return (
      untilMs !== undefined && (untilMs.always > nowMs || (hasRoom && untilMs.withRoom > nowMs))
    );
  }

  async #setAside(path: string): Promise<void> {
    await renameDamaged(this.#disk, path);
    this.#damaged.delete(path);
  }
}

export class SnapshotWriting {
  readonly path: string;
  readonly start: Position;
  readonly runs: readonly TermRun[];
  readonly #disk: Disk;
  readonly #file: BulkFile;
  #end: Position;
  #checksum = 0;
  #bytes = 0;
  #rowCount = 0;

  constructor(
    disk: Disk,
    file: AppendFile,
    path: string,
    header: { readonly start: Position; readonly runs: readonly TermRun[] },
  ) {
    this.#disk = disk;
    this.#file = new BulkFile(file);
    this.path = path;
    this.start = header.start;
    this.runs = header.runs;
    this.#end = header.start;
    this.#write(encodeSnapshotHeader(header));
  }

  get end(): Position {
    return this.#end;
  }

  get bytes(): number {
    return this.#bytes;
  }

  block(payload: Uint8Array, rowCount: number): void {
    requireRoom(this.#disk);
    this.#rowCount += rowCount;
    this.#write(encodeBlock(payload, rowCount, this.#checksum));
  }

  keepUp(): Promise<void> {
    return this.#file.keepUp();
  }

  /** Writes the end block, and syncs and closes the file. */
  async seal(end: Position): Promise<void> {
    this.#end = end;
    this.#write(encodeSnapshotEnd(end, this.#rowCount, this.#checksum));
    await this.#file.sync();
    await this.#file.close();
  }

  async close(): Promise<void> {
    await this.#file.close();
  }

  #write({ bytes, checksum }: EncodedPart): void {
    this.#file.write(bytes);
    this.#checksum = checksum;
    this.#bytes += bytes.length;
  }
}

/** Returns a snapshot's metadata, reading only its header and end block. Returns undefined if either is invalid. */
export async function describeSnapshot(
  disk: Disk,
  path: string,
): Promise<SnapshotInfo | undefined> {
  const bytes = (await disk.size(path)) ?? 0;
  const header = await headerOf(disk, path, bytes);
  const endBytes = await bytesAt(disk, path, Math.max(0, bytes - SNAPSHOT_END_BYTES));
  const end = readPart(endBytes, 0, previousOf(endBytes))?.part;
  if (header?.kind !== 'header' || end?.kind !== 'end') return undefined;
  const name = path.slice(path.lastIndexOf('/') + 1);
  return { name, path, start: header.start, runs: header.runs, end: end.position, bytes };
}

async function headerOf(disk: Disk, path: string, size: number): Promise<SnapshotPart | undefined> {
  const beginning = await bytesAt(disk, path, 0, SNAPSHOT_HEADER_START);
  const length = snapshotHeaderLength(withOwnVersion(beginning)) ?? Number.POSITIVE_INFINITY;
  const header = length > size ? beginning : await bytesAt(disk, path, 0, length);
  // If the checksum fits this release's version, another number in that field is damage.
  if (readSnapshotHeader(withOwnVersion(header)) === undefined) refuseOtherVersion(path, beginning);
  return readSnapshotHeader(header)?.part;
}

async function bytesAt(
  disk: Disk,
  path: string,
  offset: number,
  length = SNAPSHOT_END_BYTES,
): Promise<Uint8Array> {
  return (await readSectors(disk, path, offset, length)) ?? new Uint8Array();
}

/**
 * Reads from the end block `part` the checksum that it records for the block before it. The caller accepts this value
 * without verifying it, because that would mean reading the whole file.
 */
function previousOf(part: Uint8Array): number {
  if (part.length < SNAPSHOT_END_BYTES) return 0;
  return new DataView(part.buffer, part.byteOffset).getUint32(12);
}

function refuseOtherVersion(path: string, bytes: Uint8Array): void {
  const version = otherSnapshotVersion(bytes);
  if (version === undefined) return;
  throw new ClusterError('STORAGE_FAILED', {
    message:
      `The snapshot ${path} has format version ${version}, this release reads version ` +
      `${SNAPSHOT_VERSION}. It was written by a later release; start that release. The file was ` +
      'not changed.',
    details: { path, version },
  });
}
