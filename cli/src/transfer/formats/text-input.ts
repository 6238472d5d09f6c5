/** Streams a file or stdin as text. A byte that does not fit the encoding is an error, never U+FFFD. */
import { createReadStream, statSync } from 'node:fs';
import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { CommandError } from '../../command-error.ts';

export interface TextInput {
  readonly name: string;
  /** The start of the text, to detect its layout. */
  readonly sample: string;
  /** The whole text. */
  readonly chunks: AsyncIterable<string>;
  share(): number | undefined;
}

const SAMPLE_LENGTH = 256 * 1024;
const HEAD_BYTES = 4;

/** By the first bytes, read as Latin-1. */
const NOT_TEXT = [
  ['PK\x03\x04', 'is a spreadsheet or a zip archive: save the sheet as CSV'],
  ['\xd0\xcf\x11\xe0', 'is an Excel file: save the sheet as CSV'],
  ['\x1f\x8b', 'is compressed: pipe it through zcat, and give "-" as the file'],
] as const;

export async function openText(file: string, encoding: string | undefined): Promise<TextInput> {
  const name = file === '-' ? 'stdin' : file;
  const size = file === '-' ? undefined : sizeOf(file);
  // A file that can be read twice is checked first, so that a wrong encoding imports nothing.
  if (size !== undefined)
    await finished(Readable.from(decoded(name, createReadStream(file), encoding)).resume());
  const stream = file === '-' ? undefined : createReadStream(file);
  const rest = decoded(name, stream ?? process.stdin, encoding);
  let sample = '';
  while (sample.length < SAMPLE_LENGTH) {
    const next = await rest.next();
    if (next.done === true) break;
    sample += next.value;
  }
  async function* chunks(): AsyncGenerator<string> {
    yield sample;
    yield* rest;
  }
  const share = (): number | undefined => size && stream && stream.bytesRead / size;
  return { name, sample, chunks: chunks(), share };
}

/** Undefined for a pipe. */
function sizeOf(file: string): number | undefined {
  const stats = statSync(file, { throwIfNoEntry: false });
  if (stats === undefined) throw new CommandError(`there is no file ${file}`, 2);
  if (stats.isDirectory()) throw new CommandError(`${file} is a folder: name one file`, 2);
  return stats.isFile() ? stats.size : undefined;
}

async function* decoded(
  name: string,
  chunks: AsyncIterable<Buffer>,
  encoding: string | undefined,
): AsyncGenerator<string, void> {
  let head = Buffer.alloc(0);
  let decoder: Decoder | undefined;
  for await (const chunk of chunks) {
    if (decoder !== undefined) {
      yield decoder.decode(chunk, true);
      continue;
    }
    head = Buffer.concat([head, chunk]);
    if (head.length < HEAD_BYTES) continue;
    decoder = new Decoder(name, head, encoding);
    yield decoder.decode(head, true);
  }
  yield decoder?.decode(Buffer.alloc(0), false) ??
    new Decoder(name, head, encoding).decode(head, false);
}

class Decoder {
  readonly #name: string;
  readonly #decoder: InstanceType<typeof TextDecoder>;
  #line = 1;

  constructor(name: string, head: Buffer, encoding: string | undefined) {
    this.#name = name;
    const start = head.toString('latin1', 0, HEAD_BYTES);
    const [, why] = NOT_TEXT.find(([magic]) => start.startsWith(magic)) ?? [];
    if (why !== undefined) throw new CommandError(`${name} ${why}`);
    try {
      this.#decoder = new TextDecoder(encoding ?? encodingOf(head), { fatal: true });
    } catch {
      throw new CommandError(
        `--encoding ${encoding} is unknown; examples are windows-1252 and shift_jis`,
        2,
      );
    }
  }

  decode(bytes: Buffer, stream: boolean): string {
    try {
      const text = this.#decoder.decode(bytes, { stream });
      this.#line += countLineEnds(text);
      return text;
    } catch {
      const { encoding } = this.#decoder;
      // The chunk may start within a character.
      const lenient = new TextDecoder(encoding).decode(bytes).replace(/^\ufffd{1,3}/, '');
      const line =
        this.#line + countLineEnds(lenient.slice(0, Math.max(0, lenient.indexOf('\ufffd'))));
      throw new CommandError(
        `${this.#name}, line ${line}: the encoding is not ${encoding.toUpperCase()}. Save the file as UTF-8, or name its encoding, as in --encoding windows-1252.`,
      );
    }
  }
}

/** Without a byte order mark, UTF-16 shows in the zero byte of a Latin first character. */
function encodingOf([first, second]: Buffer): string {
  if ((first === 0xff && second === 0xfe) || second === 0) return 'utf-16le';
  return (first === 0xfe && second === 0xff) || first === 0 ? 'utf-16be' : 'utf-8';
}

function countLineEnds(text: string): number {
  let count = 0;
  for (let at = text.indexOf('\n'); at !== -1; at = text.indexOf('\n', at + 1)) count++;
  return count;
}
