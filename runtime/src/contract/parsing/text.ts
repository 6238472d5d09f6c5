/**
 * The decoder for all text that people give us: files, standard input, uploads, ConfigMaps and Secrets.
 *
 * It reads UTF-8 and UTF-16, with or without a byte order mark. It reports invalid bytes instead of throwing, because
 * they are harmless in some places, such as a comment. The caller must reject them wherever they would be stored.
 */

export interface Decoded {
  /** Invalid bytes have become U+FFFD. */
  readonly text: string;
  /** Says what is wrong with the bytes, in words that follow the input's name. It is undefined if they are valid. */
  readonly problem: string | undefined;
}

export const NOT_UTF8 = 'the encoding is not UTF-8 (Windows-1252, perhaps)';
export const NOT_TEXT = 'is UTF-32 or binary: save it as UTF-8';

/** Decodes a whole input. */
export function decodeBytes(bytes: Uint8Array): Decoded {
  const encoding = encodingOf(bytes);
  const decoder = new ChunkDecoder(encoding);
  const text = decoder.decode(bytes, true);
  return { text, problem: encoding === undefined ? NOT_TEXT : decoder.problem };
}

/**
 * Detects the encoding from the first four bytes, as in YAML 1.2, section 5.2. Returns undefined for UTF-32. Without a
 * byte order mark, the first character is assumed to be ASCII. In UTF-16, one of its two bytes is then zero, and the
 * position of that zero gives the byte order.
 */
export function encodingOf([first, second, third, fourth]: Uint8Array): string | undefined {
  if ((first === 0 && second === 0) || (third === 0 && fourth === 0)) return undefined;
  if (first === 0 || (first === 0xfe && second === 0xff)) return 'utf-16be';
  return second === 0 || (first === 0xff && second === 0xfe) ? 'utf-16le' : 'utf-8';
}

/** Decodes an input that arrives in chunks, and finds the line of its first invalid byte. */
export class ChunkDecoder {
  readonly encoding: string;
  /** The line of the first invalid byte so far. */
  invalidLine: number | undefined;
  #decoder: InstanceType<typeof TextDecoder>;
  #line = 1;
  #length = 0;
  /** The last bytes so far, which may be the start of a character. They begin at an even position, for UTF-16. */
  #tail: readonly number[] = [];

  /** Throws a `RangeError` if the encoding is unknown. */
  constructor(encoding = 'utf-8') {
    this.#decoder = new TextDecoder(encoding, { fatal: true });
    this.encoding = this.#decoder.encoding;
  }

  /** See `Decoded.problem`. */
  get problem(): string | undefined {
    if (this.invalidLine === undefined) return undefined;
    const cause =
      this.encoding === 'utf-8' ? NOT_UTF8 : `its ${this.encoding.toUpperCase()} is damaged`;
    return `cannot be read: ${cause} at line ${this.invalidLine}; save it as UTF-8`;
  }

  decode(bytes: Uint8Array, isLast: boolean): string {
    let text: string;
    try {
      text = this.#decoder.decode(bytes, { stream: !isLast });
    } catch {
      this.#decoder = new TextDecoder(this.encoding);
      this.#decoder.decode(Uint8Array.from(this.#tail), { stream: true });
      text = this.#decoder.decode(bytes, { stream: !isLast });
      this.invalidLine =
        this.#line + countLineEnds(text.slice(0, Math.max(0, text.indexOf('\uFFFD'))));
    }
    if (isLast) return text;
    this.#line += countLineEnds(text);
    this.#length += bytes.length;
    this.#tail = [...this.#tail, ...bytes.subarray(-5)].slice(this.#length % 2 === 0 ? -4 : -5);
    return text;
  }
}

function countLineEnds(text: string): number {
  let count = 0;
  for (let at = text.indexOf('\n'); at !== -1; at = text.indexOf('\n', at + 1)) count++;
  return count;
}
