/** Node's native routines for bytes. They have no side effects beyond their arguments, so `core/` may import them. */
import { crc32 as zlibCrc32 } from 'node:zlib';

/** Computes CRC-32 (IEEE 802.3). `seed` is the CRC of the preceding bytes. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  // Given an empty array without a buffer, zlib returns 0 instead of the seed.
  return bytes.length === 0 ? seed : zlibCrc32(bytes, seed);
}

// eslint-disable-next-line @typescript-eslint/unbound-method -- It is called with its receiver below.
const { copy } = Buffer.prototype as Buffer;

/**
 * Copies the bytes from `start` to `end` into `to`, which must have room for them at `at`.
 *
 * Tuples are in shared memory, which `TypedArray.set` copies a byte at a time unless both sides are aligned.
 */
// eslint-disable-next-line max-params -- An object for the arguments would be allocated for every row.
export function copyBytes(
  from: Uint8Array,
  start: number,
  end: number,
  to: Uint8Array,
  at: number,
): void {
  copy.call(from, to, at, start, end);
}

/** Searches backwards from the offset `from`. Unlike `TypedArray.lastIndexOf`, it compares many bytes at once. */
export function lastIndexOfByte(bytes: Uint8Array, byte: number, from: number): number {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).lastIndexOf(byte, from);
}

export function isSameBytes(one: Uint8Array, other: Uint8Array): boolean {
  return Buffer.compare(one, other) === 0;
}

/** Returns a string with one character for each byte, which can be the key of a map. */
export function textOfBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}

export function base64OfBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');
}

/** Characters outside the alphabet are skipped. */
export function bytesOfBase64(text: string): Uint8Array {
  const { buffer, byteOffset, length } = Buffer.from(text, 'base64');
  return new Uint8Array(buffer, byteOffset, length);
}
