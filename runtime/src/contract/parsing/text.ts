/**
 * The decoder for all text that people give us: files, standard input, uploads, ConfigMaps and Secrets.
 *
 * It reads UTF-8, or UTF-16 after a byte order mark, and rejects invalid bytes, so that none is stored as U+FFFD.
 */

/** The message never quotes the input, which may be a secret. */
export class EncodingError extends Error {
  override readonly name = 'EncodingError';
  /** What is wrong and what to do, in words that follow the input's name. */
  readonly problem: string;

  constructor(input: string, fault: string) {
    const problem = `${fault}: save it as UTF-8`;
    super(`${input} ${problem}`);
    this.problem = problem;
  }
}

export interface StreamEncoding {
  /** How many bytes `choose` needs. No text is yielded before they have arrived, unless the input is shorter. */
  readonly headBytes: number;
  choose(head: Uint8Array): string;
}

/** Returns the encoding that the byte order mark names, or undefined if there is none. */
export function markedEncoding([first, second, third]: Uint8Array): string | undefined {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  if (first === 0xfe && second === 0xff) return 'utf-16be';
  return first === 0xef && second === 0xbb && third === 0xbf ? 'utf-8' : undefined;
}

/** Decodes a whole input. Throws an `EncodingError`, whose message begins with `name`. */
export function decodeText(bytes: Uint8Array, name: string): string {
  return decoderFor(encodingOf(bytes), name)(bytes, false);
}

/** Decodes an input that arrives in chunks. It throws as `decodeText` does, instead of yielding an invalid chunk. */
export async function* decodeStream(
  chunks: AsyncIterable<Uint8Array>,
  name: string,
  encoding: StreamEncoding = { headBytes: 2, choose: encodingOf },
): AsyncGenerator<string, void> {
  let head = new Uint8Array();
  let decode: Decode | undefined;
  for await (const chunk of chunks) {
    if (decode !== undefined) {
      yield decode(chunk, true);
      continue;
    }
    const longer = new Uint8Array(head.length + chunk.length);
    longer.set(head);
    longer.set(chunk, head.length);
    head = longer;
    if (head.length < encoding.headBytes) continue;
    decode = decoderFor(encoding.choose(head), name);
    yield decode(head, true);
  }
  yield decode?.(new Uint8Array(), false) ?? decoderFor(encoding.choose(head), name)(head, false);
}

type Decode = (bytes: Uint8Array, stream: boolean) => string;

function encodingOf(head: Uint8Array): string {
  return markedEncoding(head) ?? 'utf-8';
}

function decoderFor(encoding: string, name: string): Decode {
  const decoder = new TextDecoder(encoding, { fatal: true });
  let isInFirstLine = true;
  return (bytes, stream) => {
    let text: string;
    try {
      text = decoder.decode(bytes, { stream });
    } catch {
      throw new EncodingError(name, `is not valid ${decoder.encoding.toUpperCase()}`);
    }
    // UTF-16 without a byte order mark is often valid UTF-8, with a NUL beside each letter. Later lines may hold data
    // that has a NUL.
    if (isInFirstLine && /^[^\n]*\0/.test(text))
      throw new EncodingError(
        name,
        'has NUL bytes, as UTF-16 without a byte order mark and binary files do',
      );
    isInFirstLine &&= !text.includes('\n');
    return text;
  };
}
