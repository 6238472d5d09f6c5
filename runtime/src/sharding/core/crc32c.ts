import { unitAt } from '../../net/core/msgpack/unit-at.ts';

/** Updates the running CRC-32C `crc` with the bytes from `start` to `end`, without the initial and final inversion. */
export function crc32c(crc: number, bytes: Uint8Array, start: number, end: number): number {
  let sum = crc;
  for (let at = start; at < end; at++) sum = crc32cByte(sum, bytes[at] as number);
  return sum >>> 0;
}

const encoder = new TextEncoder();

/**
 * Updates a running CRC-32C with a string's UTF-8 bytes. Most keys are ASCII, whose character codes are already those
 * bytes, so they are hashed without being copied to a buffer.
 */
export function crc32cOfText(crc: number, text: string): number {
  let sum = crc | 0;
  for (let at = 0; at < text.length; at++) {
    const code = unitAt(text, at);
    if (code >= 0x80) {
      const bytes = encoder.encode(text);
      return crc32c(crc, bytes, 0, bytes.length);
    }
    sum = crc32cByte(sum, code);
  }
  return sum >>> 0;
}

export function crc32cByte(crc: number, byte: number): number {
  return (TABLE[(crc ^ byte) & 0xff] as number) ^ (crc >>> 8);
}

const TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  return crc;
});
