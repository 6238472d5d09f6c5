/** Reads and verifies a whole snapshot in chunks, and reports the offset of the first fault. */

import type { Position } from '../../contract/instance-status.ts';
import { BadSectorError, readSectors, UNREADABLE } from '../damaged-files.ts';
import type { Disk } from '../disk.ts';
import type { TermRun } from '../wal/core/term-history.ts';
import {
  partLength,
  readPart,
  readSnapshotHeader,
  snapshotHeaderLength,
} from './core/snapshot-format.ts';

export interface SnapshotFault {
  readonly offset: number;
  readonly reason: string;
}

export interface WholeSnapshot {
  readonly start: Position;
  readonly runs: readonly TermRun[];
  readonly end: Position;
  readonly blocks: number;
  readonly rowCount: number;
  readonly bytes: number;
}

export type SnapshotReading =
  | { readonly kind: 'whole'; readonly snapshot: WholeSnapshot }
  | { readonly kind: 'faulty'; readonly fault: SnapshotFault };

export interface ReadSnapshotOptions {
  /** Called with each block's payload. A later block may still turn out to be damaged. */
  readonly onBlock?: (payload: Uint8Array, rowCount: number) => void;
  /** Called after each block. If it returns a promise, reading pauses until the promise resolves. */
  readonly afterBlock?: () => Promise<void> | undefined;
  readonly chunkBytes?: number;
}

/** The size of one read. A chunk is processed without yielding, so this size limits how long other tasks wait. */
const CHUNK_BYTES = 256 * 1024;

export async function readSnapshot(
  disk: Disk,
  path: string,
  options: ReadSnapshotOptions = {},
): Promise<SnapshotReading> {
  return new Reading(disk, path, options).run();
}

class Reading {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #onBlock: (payload: Uint8Array, rowCount: number) => void;
  readonly #afterBlock: ReadSnapshotOptions['afterBlock'];
  readonly #chunkBytes: number;
  /** The bytes that were read from the file but not parsed yet. `#offset` is the file position of the first one. */
  #bytes: Uint8Array = new Uint8Array();
  #offset = 0;
  #size = 0;
  /** The pending read of the chunk at the file offset `at`, which is started while the previous chunk is parsed. */
  #ahead: { readonly at: number; readonly chunk: Promise<Uint8Array | undefined> } | undefined;
  #rowCount = 0;
  #blocks = 0;

  constructor(disk: Disk, path: string, { onBlock, afterBlock, chunkBytes }: ReadSnapshotOptions) {
    this.#afterBlock = afterBlock;
    this.#disk = disk;
    this.#path = path;
    this.#onBlock = onBlock ?? (() => undefined);
    this.#chunkBytes = chunkBytes ?? CHUNK_BYTES;
  }

  run(): Promise<SnapshotReading> {
    return this.#read().catch((error: unknown) => {
      if (error instanceof BadSectorError) return this.#fault(UNREADABLE);
      throw error;
    });
  }

  async #read(): Promise<SnapshotReading> {
    this.#size = (await this.#disk.size(this.#path)) ?? 0;
    await this.#fill(16);
    await this.#fillPart(snapshotHeaderLength(this.#bytes));
    const header = readSnapshotHeader(this.#bytes);
    if (header?.part.kind !== 'header') return this.#fault('the header is damaged');
    const { start, runs } = header.part;
    this.#use(header.end);
    let { checksum } = header;
    for (;;) {
      await this.#fill(24);
      await this.#fillPart(partLength(this.#bytes, 0));
      const found = readPart(this.#bytes, 0, checksum);
      if (found === undefined) return this.#fault('a block is incomplete or damaged');
      ({ checksum } = found);
      const { part } = found;
      if (part.kind === 'end') {
        if (part.rowCount !== this.#rowCount)
          return this.#fault('the row count in the end block does not match');
        this.#use(found.end);
        return this.#finish({ start, runs, end: part.position });
      }
      if (part.kind === 'block') {
        this.#onBlock(part.payload, part.rowCount);
        this.#rowCount += part.rowCount;
        this.#blocks++;
        if (this.#afterBlock !== undefined) await this.#afterBlock();
      }
      this.#use(found.end);
    }
  }

  async #finish(found: Pick<WholeSnapshot, 'start' | 'runs' | 'end'>): Promise<SnapshotReading> {
    await this.#fill(1);
    if (this.#bytes.length > 0) return this.#fault('there is data after the end block');
    const counts = { blocks: this.#blocks, rowCount: this.#rowCount, bytes: this.#offset };
    return { kind: 'whole', snapshot: { ...found, ...counts } };
  }

  /** A damaged length field could ask for gigabytes, so a long part is read only if another one starts after it. */
  async #fillPart(length = 0): Promise<void> {
    if (length > CHUNK_BYTES) {
      const next = await this.#readChunk(this.#offset + length, 24);
      if (next === undefined || partLength(next, 0) === undefined) return;
    }
    await this.#fill(length);
  }

  /** Reads until `wanted` bytes are buffered or the file ends. */
  async #fill(wanted: number): Promise<void> {
    if (this.#bytes.length >= wanted) return;
    const at = this.#offset + this.#bytes.length;
    const chunk = await this.#readAhead(at, wanted - this.#bytes.length);
    if (chunk === undefined) return;
    const joined = new Uint8Array(this.#bytes.length + chunk.length);
    joined.set(this.#bytes);
    joined.set(chunk, this.#bytes.length);
    this.#bytes = joined;
  }

  /** Returns at least `wanted` bytes at `at`, unless the file ends first, and starts reading the next chunk. */
  async #readAhead(at: number, wanted: number): Promise<Uint8Array | undefined> {
    const isAhead = this.#ahead?.at === at && wanted <= this.#chunkBytes;
    const chunk = await (isAhead ? this.#ahead?.chunk : this.#readChunk(at, wanted));
    const next = at + (chunk?.length ?? 0);
    const ahead = this.#readChunk(next, this.#chunkBytes);
    // If the next chunk is never needed, nothing awaits this read, and its failure would be an unhandled rejection. The
    // empty handler prevents that. A caller that does await the read still gets the error.
    ahead.catch(() => undefined);
    this.#ahead = { at: next, chunk: ahead };
    return chunk;
  }

  async #readChunk(at: number, wanted: number): Promise<Uint8Array | undefined> {
    // The read is capped at the file size, because a damaged length field could ask for far more bytes.
    const length = Math.min(Math.max(this.#chunkBytes, wanted), this.#size - at);
    return length <= 0 ? undefined : readSectors(this.#disk, this.#path, at, length);
  }

  #use(length: number): void {
    this.#bytes = this.#bytes.subarray(length);
    this.#offset += length;
  }

  #fault(reason: string): SnapshotReading {
    return { kind: 'faulty', fault: { offset: this.#offset, reason } };
  }
}
