/**
 * Verifies the data of a stopped instance: every WAL segment, every snapshot, and whether they fit together.
 *
 * It finds the problems that the instance would hit at startup, but checks all files instead of stopping at the first
 * problem. It changes nothing on disk.
 */
import type { Position } from '../../contract/instance-status.ts';
import { type Row, RowCodec } from '../core/rows.ts';
import type { Disk } from '../disk.ts';
import { identityFile } from '../small-files/identity-file.ts';
import type { WholeSnapshot } from '../snapshot/core/snapshot-check.ts';
import { SNAPSHOT_FOLDER } from '../snapshot/snapshot-files.ts';
import { readSnapshot } from '../snapshot/snapshot-reader.ts';
import {
  type Batch,
  type Expected,
  HEADER,
  isBlank,
  lastSequence,
  readHeader,
  readSegment,
  type SegmentContent,
} from './core/log-format.ts';
import { TermHistory } from './core/term-history.ts';
import { firstOf, LOG_FOLDER, segmentNames } from './replica-log-recovery.ts';
import { readWalEnd } from './wal-end.ts';

export interface VerifiedFile {
  readonly path: string;
  readonly kind: 'segment' | 'snapshot';
  readonly bytes: number;
  /** The number of batches in a segment, or of blocks in a snapshot. */
  readonly parts: number;
  readonly rows: number;
  /**
   * For a segment, `from` and `to` are the positions of its first and last row. For a snapshot, they are the WAL
   * positions at which it was started and finished. Both are null if the file has no readable content.
   */
  readonly from: Position | null;
  readonly to: Position | null;
  readonly fault: VerifiedFault | null;
}

export interface VerifiedFault {
  readonly offset: number;
  readonly reason: string;
  /**
   * Whether the fault is an incomplete last write, as a crash leaves. The instance truncates such a write at its next
   * startup, without losing any synced row.
   */
  readonly isTornEnd: boolean;
}

export interface VerifiedData {
  readonly files: readonly VerifiedFile[];
  /** Problems that would prevent the instance from starting, or from starting with all its data. */
  readonly problems: readonly string[];
}

export interface DumpedBatch {
  readonly term: number;
  readonly firstSequence: number;
  readonly rows: readonly Row[];
}

export interface DumpRange {
  readonly from: number;
  readonly to: number;
}

export async function verifyData(disk: Disk): Promise<VerifiedData> {
  return new Verification(disk).run();
}

/** Calls `onBatch` in order for the batches with rows in the range. It stops at the first unreadable batch. */
export async function dumpLog(
  disk: Disk,
  range: DumpRange,
  onBatch: (batch: DumpedBatch) => void,
): Promise<void> {
  const codec = new RowCodec();
  for (const name of await segmentNames(disk)) {
    const path = `${LOG_FOLDER}/${name}`;
    const bytes = (await disk.read(path)) ?? new Uint8Array();
    const { batches, fault } = readSegment(bytes, readHeader(bytes) ?? FROM_THE_START);
    for (const batch of batches) {
      if (lastSequence(batch) < range.from || batch.firstSequence > range.to) continue;
      onBatch(dumped(batch, codec.decode(batch.payload), range));
    }
    if (fault !== undefined) return;
  }
}

const FROM_THE_START: Expected = { sequence: 1, checksum: 0 };

/** Returns the last row that the instance has recorded as durable, or 0 if that is unknown. */
async function readSyncedSequence(disk: Disk): Promise<number> {
  // Without the identity, the record may be that of an earlier process.
  const identity = await identityFile.read(disk).catch(() => undefined);
  return (await readWalEnd(disk, identity)).sequence;
}

class Verification {
  readonly #disk: Disk;
  readonly #codec = new RowCodec();
  readonly #history = new TermHistory();
  readonly #files: VerifiedFile[] = [];
  readonly #problems: string[] = [];
  /** The sequence number of the first row in the WAL. */
  #first: number | undefined;
  #syncedSequence = 0;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  async run(): Promise<VerifiedData> {
    this.#syncedSequence = await readSyncedSequence(this.#disk);
    const snapshots = await this.#readSnapshots();
    await this.#readLog(snapshots);
    for (const [path, snapshot] of snapshots) this.#compare(path, snapshot);
    if (snapshots.size === 0 && this.#first !== undefined && this.#first > 1) {
      this.#problems.push(
        `the WAL begins with row ${this.#first}, but there is no snapshot of the earlier rows`,
      );
    }
    const starts = [...snapshots.values()].map(({ start }) => start.sequence);
    const end = Math.max(this.#history.end.sequence, ...starts);
    if (end < this.#syncedSequence && this.#problems.length === 0) {
      this.#problems.push(
        `the WAL ends with row ${end}, but it was synced up to row ${this.#syncedSequence}`,
      );
    }
    return { files: this.#files, problems: this.#problems };
  }

  async #readSnapshots(): Promise<ReadonlyMap<string, WholeSnapshot>> {
    const whole = new Map<string, WholeSnapshot>();
    const names = await this.#disk.list(SNAPSHOT_FOLDER);
    for (const name of names) {
      const path = `${SNAPSHOT_FOLDER}/${name}`;
      // A file that was set aside is no problem once another snapshot has replaced it.
      if (name.endsWith('.damaged') && names.some((other) => other.endsWith('.snap'))) continue;
      if (!name.endsWith('.snap')) {
        this.#problems.push(`${path} is not a snapshot and is ignored`);
        continue;
      }
      const reading = await readSnapshot(this.#disk, path);
      if (reading.kind === 'whole') whole.set(path, reading.snapshot);
      await this.#addSnapshot(path, reading);
    }
    return whole;
  }

  async #addSnapshot(
    path: string,
    reading: Awaited<ReturnType<typeof readSnapshot>>,
  ): Promise<void> {
    const bytes = (await this.#disk.size(path)) ?? 0;
    if (reading.kind === 'whole') {
      const { blocks: parts, rowCount: rows, start: from, end: to } = reading.snapshot;
      this.#files.push({ path, kind: 'snapshot', bytes, parts, rows, from, to, fault: null });
      return;
    }
    const fault = { ...reading.fault, isTornEnd: false };
    const nothing = { parts: 0, rows: 0, from: null, to: null };
    this.#files.push({ path, kind: 'snapshot', bytes, ...nothing, fault });
    this.#problems.push(`${path} at byte ${fault.offset}: ${fault.reason}`);
  }

  async #readLog(snapshots: ReadonlyMap<string, WholeSnapshot>): Promise<void> {
    const names = await segmentNames(this.#disk);
    let next = FROM_THE_START;
    for (const [index, name] of names.entries()) {
      const path = `${LOG_FOLDER}/${name}`;
      const bytes = (await this.#disk.read(path)) ?? new Uint8Array();
      if (index === 0) {
        next = readHeader(bytes.subarray(0, HEADER)) ?? next;
        this.#first = firstOf(name);
        this.#beginHistory(snapshots, this.#first);
      }
      const content = readSegment(bytes, next);
      const rows = content.batches.reduce((sum, batch) => sum + batch.rowCount, 0);
      const fault =
        index === names.length - 1
          ? this.#faultOfLast(content, bytes, next.sequence + rows)
          : this.#faultOf(content, false);
      for (const batch of content.batches) this.#extend(batch);
      const last = content.batches.at(-1);
      if (last !== undefined) {
        next = { sequence: lastSequence(last) + 1, checksum: last.checksum };
      }
      this.#files.push({
        path,
        kind: 'segment',
        bytes: bytes.length,
        parts: content.batches.length,
        rows,
        from: positionOf(content.batches[0]),
        to: last === undefined ? null : { term: last.term, sequence: lastSequence(last) },
        fault,
      });
      if (fault !== null && !fault.isTornEnd) {
        this.#problems.push(`${path} at byte ${fault.offset}: ${fault.reason}`);
      }
    }
  }

  /**
   * Initializes the term history for the rows before `first`, the first row in the WAL. The terms are copied from any
   * snapshot that is recent enough to include those rows.
   */
  #beginHistory(snapshots: ReadonlyMap<string, WholeSnapshot>, first: number): void {
    const any = [...snapshots.values()].find(({ start }) => start.sequence + 1 >= first);
    if (any === undefined) return;
    for (const run of any.runs) {
      const last = Math.min(run.last, first - 1);
      if (run.first <= last) this.#history.extend(run.term, last);
    }
  }

  /** The last segment may end in zeros that were allocated ahead, or in a write that was torn before its sync. */
  #faultOfLast(
    content: SegmentContent,
    bytes: Uint8Array,
    missingSequence: number,
  ): VerifiedFault | null {
    if (content.batches.length > 0 && isBlank(bytes, content.end))
      return this.#wrongRows(content.batches);
    const mayBeTorn = content.fault?.validBehind === 0 && missingSequence > this.#syncedSequence;
    return this.#faultOf(content, mayBeTorn);
  }

  #faultOf({ fault, batches }: SegmentContent, isTornEnd: boolean): VerifiedFault | null {
    if (fault === undefined) return this.#wrongRows(batches);
    return { offset: fault.offset, reason: fault.reason, isTornEnd };
  }

  #extend(batch: Batch): void {
    const { term, sequence } = this.#history.end;
    if (batch.term >= term && lastSequence(batch) > sequence) {
      this.#history.extend(batch.term, lastSequence(batch));
    }
  }

  #wrongRows(batches: readonly Batch[]): VerifiedFault | null {
    for (const batch of batches) {
      const { length } = this.#codec.decode(batch.payload);
      if (length === batch.rowCount) continue;
      const reason = `the batch with row ${batch.firstSequence} declares ${batch.rowCount} rows, but has ${length}`;
      return { offset: 0, reason, isTornEnd: false };
    }
    return null;
  }

  #compare(path: string, { start, end }: WholeSnapshot): void {
    if (this.#first !== undefined && this.#first > start.sequence + 1) {
      this.#problems.push(
        `${path} needs the WAL from row ${start.sequence + 1} on, but the WAL begins with row ${this.#first}`,
      );
    }
    const isAtEnd = this.#first === undefined && start.sequence === end.sequence;
    if (isAtEnd || this.#history.has(end)) return;
    this.#problems.push(
      `${path} ends with row ${end.sequence} of term ${end.term}, which the WAL does not have`,
    );
  }
}

function positionOf(batch: Batch | undefined): Position | null {
  return batch === undefined ? null : { term: batch.term, sequence: batch.firstSequence };
}

function dumped(batch: Batch, rows: readonly Row[], { from, to }: DumpRange): DumpedBatch {
  const skipped = Math.max(0, from - batch.firstSequence);
  const end = Math.min(rows.length, to - batch.firstSequence + 1);
  return {
    term: batch.term,
    firstSequence: batch.firstSequence + skipped,
    rows: rows.slice(skipped, end),
  };
}
