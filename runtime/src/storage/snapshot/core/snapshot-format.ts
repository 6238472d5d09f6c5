/**
 * Encodes and decodes snapshot files, which consist of a header, blocks of rows and an end block.
 *
 * Writes continue while a snapshot is taken, so its rows alone are not consistent. They become consistent once the WAL
 * is replayed from the start position (in the header) to the end position (in the end block).
 *
 * The header also records in which leader term each WAL row up to the start position was written. Instances compare
 * their WALs by these terms, and still need them after the oldest WAL segments have been removed.
 *
 * Each part includes the checksum of the previous one. A file is a valid snapshot only if it has a valid end block.
 *
 * Version 1, big endian, with sizes in bytes:
 * Header: magic 8, version 4, header length 4, start term 8, start sequence 8, run count 4,
 *         runs of (term 8, first sequence 8, last sequence 8), checksum of the above 4.
 * Block:  magic 4, payload length 4, checksum of the rest of the block 4, checksum of the previous part 4,
 *         row count 4, zero 4, payload.
 * End:    a block with another magic, whose payload is: end term 8, end sequence 8, total row count 8.
 */
import type { Position } from '../../../contract/instance-status.ts';
import { assert } from '../../../foundation/assert.ts';
import { crc32 } from '../../../foundation/node/native-bytes.ts';
import { PAYLOAD_HEADROOM } from '../../core/row-writer.ts';
import type { TermRun } from '../../wal/core/term-history.ts';

export interface SnapshotHeader {
  /**
   * The WAL position at which the snapshot was started. The snapshot has every change up to it, and maybe later ones.
   */
  readonly start: Position;
  /** The term history up to `start`. */
  readonly runs: readonly TermRun[];
}

export type SnapshotPart =
  | ({ readonly kind: 'header' } & SnapshotHeader)
  | { readonly kind: 'block'; readonly rowCount: number; readonly payload: Uint8Array }
  | { readonly kind: 'end'; readonly position: Position; readonly rowCount: number };

export interface FoundPart {
  readonly part: SnapshotPart;
  readonly checksum: number;
  /** The offset just after the part. */
  readonly end: number;
}

/** What the frame of a row block claims. Nothing of it is verified. */
export interface BlockStart {
  readonly length: number;
  readonly checksum: number;
  readonly previous: number;
  readonly rowCount: number;
}

export interface EncodedPart {
  readonly bytes: Uint8Array;
  readonly checksum: number;
}

export const SNAPSHOT_VERSION = 1;
const MAGIC = new TextEncoder().encode('TNRM-SNP');
const FIXED_HEADER = 36;
const RUN = 24;
const BLOCK_MAGIC = 0xd57a_51b0;
const END_MAGIC = 0xd57a_51e0;
/** The bytes of a block that precede its payload. */
export const FRAME = 24;
const CHECKED = 12;
const END_PAYLOAD = 24;
export const SNAPSHOT_END_BYTES = FRAME + END_PAYLOAD;
/** How many bytes at the start of a snapshot file must be read to get the header's length field. */
export const SNAPSHOT_HEADER_START = 16;

export function encodeSnapshotHeader({ start, runs }: SnapshotHeader): EncodedPart {
  const length = FIXED_HEADER + RUN * runs.length + 4;
  const bytes = new Uint8Array(length);
  const view = viewOf(bytes);
  bytes.set(MAGIC);
  view.setUint32(8, SNAPSHOT_VERSION);
  view.setUint32(12, length);
  view.setBigUint64(16, BigInt(start.term));
  view.setBigUint64(24, BigInt(start.sequence));
  view.setUint32(32, runs.length);
  for (const [index, run] of runs.entries()) {
    const at = FIXED_HEADER + RUN * index;
    view.setBigUint64(at, BigInt(run.term));
    view.setBigUint64(at + 8, BigInt(run.first));
    view.setBigUint64(at + 16, BigInt(run.last));
  }
  const checksum = crc32(bytes.subarray(0, length - 4));
  view.setUint32(length - 4, checksum);
  return { bytes, checksum };
}

/**
 * Encodes a block of rows without copying it. The payload must come from a `RowWriter`, because the block header is
 * written into the free bytes that it leaves before the payload.
 */
export function encodeBlock(payload: Uint8Array, rowCount: number, previous: number): EncodedPart {
  assert(payload.byteOffset >= PAYLOAD_HEADROOM, 'there is room for a frame before the payload');
  const bytes = new Uint8Array(payload.buffer, payload.byteOffset - FRAME, FRAME + payload.length);
  return frame(bytes, BLOCK_MAGIC, rowCount, previous);
}

export function encodeSnapshotEnd(
  position: Position,
  rowCount: number,
  previous: number,
): EncodedPart {
  const bytes = new Uint8Array(SNAPSHOT_END_BYTES);
  const view = viewOf(bytes);
  view.setBigUint64(FRAME, BigInt(position.term));
  view.setBigUint64(FRAME + 8, BigInt(position.sequence));
  view.setBigUint64(FRAME + 16, BigInt(rowCount));
  return frame(bytes, END_MAGIC, 0, previous);
}

/** Returns the header length, or undefined if the bytes do not start a snapshot of the supported version. */
export function snapshotHeaderLength(bytes: Uint8Array): number | undefined {
  if (bytes.length < SNAPSHOT_HEADER_START || !hasMagic(bytes)) return undefined;
  const view = viewOf(bytes);
  return view.getUint32(8) === SNAPSHOT_VERSION ? view.getUint32(12) : undefined;
}

/** Returns the format version if the bytes start a snapshot of an unsupported version. */
export function otherSnapshotVersion(bytes: Uint8Array): number | undefined {
  if (bytes.length < SNAPSHOT_HEADER_START || !hasMagic(bytes)) return undefined;
  const version = viewOf(bytes).getUint32(8);
  return version === SNAPSHOT_VERSION ? undefined : version;
}

/** Returns a copy of a file's first bytes, with the version field set to the supported version. */
export function withOwnVersion(bytes: Uint8Array): Uint8Array {
  const copy = new Uint8Array(bytes);
  if (copy.length >= SNAPSHOT_HEADER_START) viewOf(copy).setUint32(8, SNAPSHOT_VERSION);
  return copy;
}

export function readSnapshotHeader(bytes: Uint8Array): FoundPart | undefined {
  const length = snapshotHeaderLength(bytes);
  if (length === undefined || length > bytes.length || length < FIXED_HEADER + 4) return undefined;
  const view = viewOf(bytes);
  const checksum = crc32(bytes.subarray(0, length - 4));
  const count = view.getUint32(32);
  if (view.getUint32(length - 4) !== checksum || FIXED_HEADER + RUN * count + 4 !== length) {
    return undefined;
  }
  const start = positionAt(view, 16);
  const runs = Array.from({ length: count }, (_, index) => {
    const at = FIXED_HEADER + RUN * index;
    return {
      term: Number(view.getBigUint64(at)),
      first: Number(view.getBigUint64(at + 8)),
      last: Number(view.getBigUint64(at + 16)),
    };
  });
  return { part: { kind: 'header', start, runs }, checksum, end: length };
}

/** Returns the total length of the block at `offset`, or undefined if the block's header is incomplete or invalid. */
export function partLength(bytes: Uint8Array, offset: number): number | undefined {
  if (offset + FRAME > bytes.length) return undefined;
  const view = viewOf(bytes);
  const magic = view.getUint32(offset);
  if (magic !== BLOCK_MAGIC && magic !== END_MAGIC) return undefined;
  return FRAME + view.getUint32(offset + 4);
}

/** Returns undefined unless the bytes start with the frame of a row block. */
export function readBlockStart(bytes: Uint8Array): BlockStart | undefined {
  const view = viewOf(bytes);
  if (bytes.length < FRAME || view.getUint32(0) !== BLOCK_MAGIC) return undefined;
  return {
    length: FRAME + view.getUint32(4),
    checksum: view.getUint32(8),
    previous: view.getUint32(12),
    rowCount: view.getUint32(16),
  };
}

/**
 * Reads the row block or end block at `offset`. Returns undefined if the block is incomplete or corrupt, or if it does
 * not record `previous` as the checksum of the part before it.
 */
export function readPart(
  bytes: Uint8Array,
  offset: number,
  previous: number,
): FoundPart | undefined {
  const length = partLength(bytes, offset);
  if (length === undefined || offset + length > bytes.length) return undefined;
  const view = viewOf(bytes);
  const whole = bytes.subarray(offset, offset + length);
  const checksum = view.getUint32(offset + 8);
  if (checksumOf(whole) !== checksum || view.getUint32(offset + 12) !== previous) return undefined;
  const end = offset + length;
  if (view.getUint32(offset) === BLOCK_MAGIC) {
    const payload = bytes.subarray(offset + FRAME, end);
    return {
      part: { kind: 'block', rowCount: view.getUint32(offset + 16), payload },
      checksum,
      end,
    };
  }
  if (length !== SNAPSHOT_END_BYTES) return undefined;
  const position = positionAt(view, offset + FRAME);
  const rowCount = Number(view.getBigUint64(offset + FRAME + 16));
  return { part: { kind: 'end', position, rowCount }, checksum, end };
}

function frame(bytes: Uint8Array, magic: number, rowCount: number, previous: number): EncodedPart {
  const view = viewOf(bytes);
  view.setUint32(0, magic);
  view.setUint32(4, bytes.length - FRAME);
  view.setUint32(12, previous);
  view.setUint32(16, rowCount);
  view.setUint32(20, 0);
  const checksum = checksumOf(bytes);
  view.setUint32(8, checksum);
  return { bytes, checksum };
}

/** Computes the checksum of an encoded block, or of its start. It covers every byte except the checksum field itself. */
export function checksumOf(part: Uint8Array): number {
  return crc32(part.subarray(CHECKED), crc32(part.subarray(0, 8)));
}

function positionAt(view: DataView, offset: number): Position {
  return {
    term: Number(view.getBigUint64(offset)),
    sequence: Number(view.getBigUint64(offset + 8)),
  };
}

function hasMagic(bytes: Uint8Array): boolean {
  return MAGIC.every((byte, index) => bytes[index] === byte);
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}
