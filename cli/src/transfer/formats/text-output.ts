/** Collects the text of an export as UTF-8. Most stored strings can be copied into it without being decoded. */
import { hasOnlyUtf8, type MsgpackReader } from '@tonearm/runtime/internal/wire';

/** Up to this length, a loop is faster than a native call. */
const SHORT_TEXT = 48;
const [FIXED_STRING, STRING_8, STRING_16] = [0xa0, 0xd9, 0xda];

/** Returns a table for `copyString`, which has a 1 for each byte that passes the test. */
export function bytesWhere(test: (byte: number) => boolean): Uint8Array {
  return Uint8Array.from({ length: 256 }, (_, byte) => Number(test(byte)));
}

export class TextOutput {
  #bytes = Buffer.allocUnsafe(256);
  length = 0;

  write(text: string): void {
    // Each UTF-16 code unit takes at most three bytes.
    const bytes = this.#reserve(3 * text.length);
    const { length } = this;
    let at = 0;
    if (text.length <= SHORT_TEXT) {
      for (let code = 0; at < text.length && (code = text.charCodeAt(at)) < 0x80; at++)
        bytes[length + at] = code;
    }
    this.length += at === text.length ? at : bytes.write(text, length);
  }

  /**
   * Copies the content of the reader's next value, if that is a string of valid UTF-8 without a `special` byte.
   * Otherwise it writes and reads nothing, and returns false.
   */
  copyString(reader: MsgpackReader, special: Uint8Array): boolean {
    const { bytes: from, position } = reader;
    const start = position + headerSizeOf(from[position] ?? 0);
    if (start === position) return false;
    const size = sizeOf(from, position);
    const bytes = this.#reserve(size);
    const { length } = this;
    let all = 0;
    for (let at = 0; at < size; at++) {
      const byte = from[start + at] as number;
      if (special[byte] === 1) return false;
      bytes[length + at] = byte;
      all |= byte;
    }
    if (all >= 0x80 && !hasOnlyUtf8(from, position, start + size)) return false;
    this.length += size;
    reader.position = start + size;
    return true;
  }

  byteAt(at: number): number {
    return this.#bytes[at] ?? 0;
  }

  /** Returns a copy of the text, and starts again. */
  take(): Buffer {
    const taken = Buffer.copyBytesFrom(this.#bytes, 0, this.length);
    this.length = 0;
    return taken;
  }

  #reserve(size: number): Buffer {
    if (this.length + size > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(Math.max(this.length + size, 2 * this.#bytes.length));
      this.#bytes.copy(larger, 0, 0, this.length);
      this.#bytes = larger;
    }
    return this.#bytes;
  }
}

/** Returns 0 unless the byte starts a MessagePack string of less than 64 KiB. */
function headerSizeOf(first: number): number {
  if ((first & 0xe0) === FIXED_STRING) return 1;
  return first === STRING_8 ? 2 : first === STRING_16 ? 3 : 0;
}

function sizeOf(bytes: Uint8Array, at: number): number {
  const first = bytes[at] as number;
  if (first === STRING_8) return bytes[at + 1] as number;
  return first === STRING_16
    ? ((bytes[at + 1] as number) << 8) | (bytes[at + 2] as number)
    : first & 0x1f;
}
