/**
 * Reads the WAL at startup, and decides whether a damaged end may be truncated.
 *
 * The end is truncated only if a crash can explain the damage, so that no row known to be synced is lost. Otherwise the
 * instance refuses to start and names the file, rather than serve a WAL with a gap. A segment written by a later
 * release also stops the start and is left untouched, because it may be entirely valid. If the snapshot already has all
 * rows of a segment, only the segment's header is read. Whatever is cut from the WAL is kept in `aside/`.
 */

import { inSlices, type SliceOptions } from '../../foundation/async/slices.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { newAsideFolder } from '../aside.ts';
import { DamageError } from '../core/damage.ts';
import type { Disk } from '../disk.ts';
import {
  type Batch,
  type Expected,
  type FoundBatch,
  faultAt,
  HEADER,
  isBlank,
  isCutShort,
  lastSequence,
  readHeader,
  readSegment,
  type SegmentFault,
  VERSION,
} from './core/log-format.ts';
import type { TermHistory } from './core/term-history.ts';

export const LOG_FOLDER = 'log';

export interface Segment {
  readonly path: string;
  readonly first: number;
  /** The checksum of the batch that precedes this segment. */
  readonly checksum: number;
  bytes: number;
  /** What is wrong with the file, if it was found damaged after recovery. */
  damage?: string;
}

/** What is known about the time since the WAL was last written. */
export interface Downtime {
  /**
   * True if the machine has not rebooted since the WAL was written. The operating system then still has every write,
   * synced or not, so a process crash can have damaged only the last one. Any earlier damage is corruption.
   */
  readonly sameBoot: boolean;
  /**
   * True if the instance has left the in-sync set, as after a power cut. Some disks then lose writes that they have
   * reported as synced. A WAL that is merely too short is accepted, or else no copy might start on such disks.
   */
  readonly mayBeShort?: boolean;
}

export interface RecoverLogOptions extends Downtime {
  readonly disk: Disk;
  /** The last row that is recorded as durable. */
  readonly syncedSequence: number;
  /** The leader terms of the rows that the snapshot already has. Recovery extends it with each replayed batch. */
  readonly history: TermHistory;
  /** Called with each batch to replay, which is every batch after the position at which `history` initially ends. */
  readonly onBatch: (batch: Batch) => void;
  readonly slices: SliceOptions;
}

export interface RecoveredLog {
  readonly segments: Segment[];
  /** The checksum of the last batch. */
  readonly checksum: number;
  readonly cutBytes: number;
  /** The total size of the segments that were replayed. */
  readonly readBytes: number;
}

export function segmentPath(first: number): string {
  return `${LOG_FOLDER}/${String(first).padStart(16, '0')}.xlog`;
}

export function firstOf(name: string): number {
  return Number.parseInt(name, 10);
}

export async function segmentNames(disk: Disk): Promise<readonly string[]> {
  return (await disk.list(LOG_FOLDER)).filter((name) => name.endsWith('.xlog')).toSorted();
}

/** Makes everything that earlier processes wrote to a segment survive a power cut. */
export async function syncSegment(disk: Disk, path: string): Promise<void> {
  const file = await disk.openAppend(path);
  await file.sync();
  await file.close();
}

export async function recoverLog(options: RecoverLogOptions): Promise<RecoveredLog> {
  return new Recovery(options).run();
}

class Recovery {
  readonly #options: RecoverLogOptions;
  readonly #segments: Segment[] = [];
  readonly #base: number;
  #next: Expected = { sequence: 1, checksum: 0 };
  #readBytes = 0;
  /** The pending read of the next segment, which is started while the current one is being replayed. */
  #ahead: { readonly path: string; readonly bytes: Promise<Uint8Array | undefined> } | undefined;

  constructor(options: RecoverLogOptions) {
    this.#options = options;
    this.#base = options.history.end.sequence;
  }

  async run(): Promise<RecoveredLog> {
    const names = await segmentNames(this.#options.disk);
    const start = await this.#skipCovered(names);
    for (let index = start; index < names.length; index++) {
      const later = names.slice(index + 1).map((other) => `${LOG_FOLDER}/${other}`);
      const cutBytes = await this.#read(`${LOG_FOLDER}/${names[index] ?? ''}`, later);
      if (cutBytes !== undefined) return this.#recovered(cutBytes);
    }
    return this.#recovered(0);
  }

  #recovered(cutBytes: number): RecoveredLog {
    this.#refuseShort();
    const segments = this.#segments;
    return { segments, checksum: this.#next.checksum, cutBytes, readBytes: this.#readBytes };
  }

  /**
   * Skips the segments whose rows are all in the snapshot, reading only their headers. Returns the index in `names` of
   * the first segment to replay.
   */
  async #skipCovered(names: readonly string[]): Promise<number> {
    if (this.#base === 0) return 0;
    const start = names.findLastIndex((name) => firstOf(name) <= this.#base + 1);
    if (start === -1) {
      if (names.length > 0) this.#refuseGap(names[0] ?? '');
      this.#next = { sequence: this.#base + 1, checksum: 0 };
      return 0;
    }
    for (const name of names.slice(0, start)) this.#segments.push(await this.#describe(name));
    const { first, checksum } = await this.#describe(names[start] ?? '');
    this.#next = { sequence: first, checksum };
    return start;
  }

  async #describe(name: string): Promise<Segment> {
    const { disk } = this.#options;
    const path = `${LOG_FOLDER}/${name}`;
    const header = readHeader((await disk.readPart(path, 0, HEADER)) ?? new Uint8Array());
    const bytes = (await disk.size(path)) ?? 0;
    return { path, first: firstOf(name), checksum: header?.checksum ?? 0, bytes };
  }

  /**
   * Replays a segment, and returns undefined if it is intact. If a crash damaged it, truncates the WAL at the damage,
   * moves the `later` segments aside, and returns the number of bytes removed. Any other damage throws.
   */
  async #read(path: string, later: readonly string[]): Promise<number | undefined> {
    const bytes = (await this.#readAhead(path, later[0])) ?? new Uint8Array();
    const { sequence: first, checksum } = this.#next;
    const content = readSegment(bytes, this.#next);
    if (content.batches.length > 0) {
      this.#segments.push({ path, first, checksum, bytes: content.end });
    }
    this.#readBytes += content.end;
    await this.#use(content.batches);
    // A segment is intact only if it has a batch. A segment with just a header is the remnant of an interrupted write.
    if (content.fault === undefined && content.batches.length > 0) return undefined;
    const fault = content.fault ?? faultAt(bytes, content.end, 'it has no rows');
    await this.#refuseDamage(path, fault, later);
    this.#refuseSynced(path, fault, isCutShort(bytes, fault.offset));
    const cut = content.batches.length > 0 ? content.end : 0;
    if (cut > 0 && later.length === 0 && isBlank(bytes, cut)) {
      await this.#options.disk.truncate(path, cut);
      return 0;
    }
    return bytes.length - cut + (await this.#cut(path, bytes, cut, later));
  }

  async #use(batches: readonly FoundBatch[]): Promise<void> {
    const { history, onBatch, slices } = this.#options;
    let used = 0;
    await inSlices(() => {
      const batch = batches[used++];
      if (batch === undefined) return false;
      const sequence = lastSequence(batch);
      this.#next = { sequence: sequence + 1, checksum: batch.checksum };
      if (sequence <= this.#base) return true;
      history.extend(batch.term, sequence);
      onBatch(batch);
      return true;
    }, slices);
  }

  /** Returns the content of the segment at `path`, and starts reading the segment `next` in the background. */
  #readAhead(path: string, next: string | undefined): Promise<Uint8Array | undefined> {
    const { disk } = this.#options;
    const bytes = this.#ahead?.path === path ? this.#ahead.bytes : disk.read(path);
    this.#ahead = undefined;
    if (next !== undefined) {
      const ahead = disk.read(next);
      // If the next segment is never needed, nothing awaits this read, and its failure would be an unhandled rejection.
      // The empty handler prevents that. A caller that does await the read still gets the error.
      ahead.catch(() => undefined);
      this.#ahead = { path: next, bytes: ahead };
    }
    return bytes;
  }

  async #refuseDamage(path: string, fault: SegmentFault, later: readonly string[]): Promise<void> {
    const { disk, sameBoot } = this.#options;
    let { validBehind, syncedBehind } = fault;
    refuseOtherVersion(path, fault);
    for (const other of later) {
      const bytes = (await disk.read(other)) ?? new Uint8Array();
      const found = faultAt(bytes, 0, '');
      refuseOtherVersion(other, found);
      validBehind += found.validBehind;
      syncedBehind = Math.max(syncedBehind, found.syncedBehind);
    }
    const missing = this.#next.sequence;
    if (validBehind > 0) syncedBehind = Math.max(syncedBehind, this.#options.syncedSequence);
    if (syncedBehind < missing && !(sameBoot && validBehind + later.length > 0)) return;
    const rest = validBehind > 0 ? 'valid rows follow' : 'a later segment follows';
    throw damaged(`${path} at byte ${fault.offset}: ${fault.reason}, but ${rest}`, {
      path,
      offset: fault.offset,
      missingSequence: missing,
    });
  }

  #refuseSynced(
    path: string,
    { offset, reason }: Pick<SegmentFault, 'offset' | 'reason'>,
    isShort: boolean,
  ): void {
    const { syncedSequence, mayBeShort = false } = this.#options;
    const missingSequence = this.#next.sequence;
    if (missingSequence > syncedSequence || (isShort && mayBeShort)) return;
    const what = `${path} at byte ${offset}: ${reason}, but the WAL was synced up to row ${syncedSequence}`;
    throw damaged(what, { path, offset, missingSequence });
  }

  #refuseShort(): void {
    const { path = LOG_FOLDER, bytes = 0 } = this.#segments.at(-1) ?? {};
    this.#refuseSynced(path, { offset: bytes, reason: 'the WAL ends here' }, true);
  }

  #refuseGap(name: string): never {
    const path = `${LOG_FOLDER}/${name}`;
    const missing = this.#base + 1;
    throw damaged(
      `${path} begins with row ${firstOf(name)}, but the rows just before it are missing`,
      {
        path,
        offset: 0,
        missingSequence: missing,
      },
    );
  }

  /** Cuts a segment to `size` bytes. The name of the file with the rest ends in that offset. */
  async #cut(
    path: string,
    bytes: Uint8Array,
    size: number,
    later: readonly string[],
  ): Promise<number> {
    const { disk } = this.#options;
    const aside = await newAsideFolder(disk, 'torn-wal');
    let removed = 0;
    for (const other of later.toReversed()) {
      removed += (await disk.size(other)) ?? 0;
      await disk.rename(other, `${aside}/${other}`);
    }
    if (size > 0) {
      await disk.writeAtomic(`${aside}/${path}.from-${size}`, bytes.subarray(size));
      await disk.truncate(path, size);
    } else if (bytes.length > HEADER) await disk.rename(path, `${aside}/${path}`);
    else await disk.remove(path);
    return removed;
  }
}

export interface DamageDetails extends Record<string, unknown> {
  readonly path: string;
  readonly missingSequence: number;
}

/** Builds the error for a WAL that has lost rows. `what` describes the damage. */
export function damaged(what: string, details: DamageDetails): ClusterError {
  return new DamageError({
    message: `The log is damaged: ${what}. Row ${details.missingSequence} was on this disk and is not readable any more.`,
    details,
  });
}

function refuseOtherVersion(path: string, { otherVersion }: SegmentFault): void {
  if (otherVersion === undefined) return;
  throw new ClusterError('STORAGE_FAILED', {
    message:
      `The log cannot be read: ${path} has format version ${otherVersion}, this release reads ` +
      `version ${VERSION}. It was written by a later release; start that release. The file was ` +
      'not changed.',
    details: { path, version: otherVersion },
  });
}
