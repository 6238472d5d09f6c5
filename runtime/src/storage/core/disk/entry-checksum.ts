/** A stored value ends with the CRC-32 of its key and of its other bytes, big endian. */
import { ClusterError } from '../../../foundation/errors.ts';
import { crc32 } from '../../../foundation/node/native-bytes.ts';

const CHECKSUM_BYTES = 4;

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

export function withChecksum(key: Uint8Array, value: Uint8Array): Uint8Array {
  const stored = new Uint8Array(value.length + CHECKSUM_BYTES);
  stored.set(value);
  const checksum = crc32(value, crc32(key));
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
  if (stored.length < CHECKSUM_BYTES || checksum !== crc32(value, crc32(key)))
    throw new RowDamageError('an entry does not match its checksum');
  return value;
}
