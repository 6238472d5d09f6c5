/** Keeps the text of a pipe in a temporary file, which has no name and so disappears with the process. */
import { type FileHandle, mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { StringDecoder } from 'node:string_decoder';
import { CommandError } from '../../command-error.ts';

export class Spool implements AsyncDisposable {
  readonly #input: string;
  readonly #option: string;
  #file: FileHandle | undefined;

  /** `input` names the pipe, and `option` is the command-line option that makes the copy unnecessary. */
  constructor(input: string, option: string) {
    this.#input = input;
    this.#option = option;
  }

  async append(text: string): Promise<void> {
    try {
      this.#file ??= await openNameless();
      await this.#file.appendFile(text);
    } catch (error) {
      throw new CommandError(
        `${this.#input} cannot be copied to a temporary file (${(error as Error).message}). With ${this.#option}, no copy is needed.`,
      );
    }
  }

  async *chunks(): AsyncGenerator<string> {
    if (this.#file === undefined) return;
    const decoder = new StringDecoder();
    const buffer = Buffer.allocUnsafe(65_536);
    for (let position = 0; ; ) {
      const { bytesRead } = await this.#file.read({ position, buffer });
      if (bytesRead === 0) return;
      position += bytesRead;
      yield decoder.write(buffer.subarray(0, bytesRead));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file?.close();
  }
}

export interface Watcher {
  /** These two are as in the constructor of `Spool`. */
  readonly input: string;
  readonly option: string;
  /** Sees every chunk, and returns whether the text so far cannot be read without knowing the rest. */
  needsRest(chunk: string): boolean;
  onEnd(): void;
}

/**
 * Passes on the text of a pipe as it arrives, up to the first chunk that needs the rest. From there, the text is held
 * back until the pipe has ended and `onEnd` has run.
 */
export async function* holdBack(
  chunks: AsyncIterable<string>,
  watcher: Watcher,
): AsyncGenerator<string> {
  await using held = new Spool(watcher.input, watcher.option);
  let isHolding = false;
  for await (const chunk of chunks) {
    isHolding = watcher.needsRest(chunk) || isHolding;
    if (isHolding) await held.append(chunk);
    else yield chunk;
  }
  watcher.onEnd();
  yield* held.chunks();
}

async function openNameless(): Promise<FileHandle> {
  const folder = await mkdtemp(path.join(tmpdir(), 'tonearm-import-'));
  try {
    return await open(path.join(folder, 'input'), 'w+', 0o600);
  } finally {
    await rm(folder, { recursive: true });
  }
}
