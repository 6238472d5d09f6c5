/** A stored value ends with the CRC-32 of its key and of its other bytes, big endian. */
import { ClusterError } from '../../../foundation/errors.ts';
import { crc32 } from '../../../foundation/node/native-bytes.ts';

const CHECKSUM_BYTES = 4;
/** V8 keeps arrays up to this size on its heap, and a native call would first have to move them out of it. */
const SHORT_BYTES = 64;
const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ ((crc & 1) * 0xedb88320);
  return crc;
});

const scratch = new ArrayBuffer(16 * 1024);

export class RowDamageError extends ClusterError {
  readonly reason: string;

  constructor(reason: string, cause?: unknown) {
    super('STORAGE_FAILED', {
      cause,
      message:
        `The database of the disk spaces is damaged: ${reason}. The instance rebuilds it from ` +
        'its snapshot and its WAL when it starts again.',
    });
    this.reason = reason;
  }
}

/** The tasks of a failed storage end with errors that have the damage as their cause. */
export function isRowDamage(error: unknown): boolean {
  return error instanceof RowDamageError || (error instanceof Error && isRowDamage(error.cause));
}

/** The result is valid only until the next call. */
export function withChecksum(key: Uint8Array, value: Uint8Array): Uint8Array {
  const size = value.length + CHECKSUM_BYTES;
  const stored =
    size > scratch.byteLength ? new Uint8Array(size) : new Uint8Array(scratch, 0, size);
  stored.set(value);
  const checksum = crcOf(value, crcOf(key, 0));
  for (let at = 0; at < CHECKSUM_BYTES; at++)
    stored[value.length + at] = checksum >>> (24 - 8 * at);
  return stored;
}

/** Returns the value without its checksum, or throws if the key or the value is damaged. */
export function checkedValue(key: Uint8Array, stored: Uint8Array): Uint8Array {
  const value = stored.subarray(0, -CHECKSUM_BYTES);
  let checksum = 0;
  for (let at = value.length; at < stored.length; at++)
    checksum = 256 * checksum + (stored[at] as number);
  if (stored.length < CHECKSUM_BYTES || checksum !== crcOf(value, crcOf(key, 0)))
    throw new RowDamageError('an entry does not match its checksum');
  return value;
}

function crcOf(bytes: Uint8Array, seed: number): number {
  const { length } = bytes;
  if (length > SHORT_BYTES) return crc32(bytes, seed);
  let crc = ~seed;
  for (let at = 0; at < length; at++)
    crc = (CRC_TABLE[(crc ^ (bytes[at] as number)) & 0xff] as number) ^ (crc >>> 8);
  return ~crc >>> 0;
}
