/** Reads a script for the console from a pipe, line by line, so that a program can wait for each result. */
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { ChunkDecoder, encodingOf, NOT_TEXT } from '@tonearm/runtime/internal';
import { CommandError } from '../command-error.ts';
import { notify } from '../console.ts';

const USAGE = 2;
/** Matches a string, which it captures, or a comment. A template or a block comment may still be open. */
const STRING_OR_COMMENT =
  /("(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\.|[^`\\])*`?)|\/\/[^\n]*|\/\*.*?(?:\*\/|$)/gs;

/**
 * Yields the lines, and throws before one whose code has invalid bytes. Those in a comment get a warning. `unfinished`
 * returns the earlier lines of the current statement.
 */
export async function* scriptLines(
  chunks: AsyncIterable<Uint8Array>,
  unfinished: () => string,
): AsyncGenerator<string> {
  let decoder: ChunkDecoder | undefined;
  async function* texts(): AsyncGenerator<string> {
    let head = Buffer.alloc(0);
    for await (const chunk of chunks) {
      head = Buffer.concat([head, chunk]);
      if (decoder === undefined && head.length < 2) continue;
      decoder ??= decoderFor(head);
      yield decoder.decode(head, false);
      head = Buffer.alloc(0);
    }
    decoder ??= decoderFor(head);
    yield decoder.decode(head, true);
  }
  let number = 0;
  let hasWarned = false;
  // An empty chunk between CR and LF would make them two line ends.
  const input = Readable.from(texts()).filter((text) => text !== '');
  for await (const line of createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY })) {
    number++;
    if (decoder?.problem !== undefined && line.includes('\uFFFD')) {
      const problem = decoder.problem.replace(/line \d+/, `line ${number}`);
      if ((unfinished() + line).replace(STRING_OR_COMMENT, '$1').includes('\uFFFD'))
        throw new CommandError(`standard input ${problem}. The lines before it have run.`, USAGE);
      if (!hasWarned) notify(`Warning: a comment in standard input ${problem}.`);
      hasWarned = true;
    }
    yield line;
  }
}

function decoderFor(head: Uint8Array): ChunkDecoder {
  const encoding = encodingOf(head);
  if (encoding === undefined) throw new CommandError(`standard input ${NOT_TEXT}`, USAGE);
  return new ChunkDecoder(encoding);
}
