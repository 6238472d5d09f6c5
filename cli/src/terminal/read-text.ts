/** Reads the text that a user gives to a command, from a file, from standard input or from a Secret. */
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { decodeBytes } from '@tonearm/runtime/internal';
import { CommandError } from '../command-error.ts';
import { notify, relative } from '../console.ts';

const USAGE = 2;
const warned = new Set<string>();

/**
 * Reads UTF-8 or UTF-16 from `file`, or from standard input if it is `-`. Any other encoding is an error. `option` is
 * the option that named the file.
 */
export async function readText(file: string, option?: string): Promise<string> {
  const source = file === '-' ? 'standard input' : file;
  const name = option === undefined ? source : `${option}: ${source}`;
  const bytes = await (file === '-' ? buffer(process.stdin) : readFile(file)).catch(
    (error: unknown) => {
      throw new CommandError(`${name} cannot be read: ${(error as Error).message}`, USAGE);
    },
  );
  const { text, problem } = decodeBytes(bytes);
  if (problem === undefined) return text;
  throw new CommandError(`${name} ${problem}`, USAGE);
}

/** Reads a file that is not stored in the cluster, and may work in spite of invalid bytes. They get one warning. */
export function readTextOrWarn(file: string): string {
  const { text, problem } = decodeBytes(readFileSync(file));
  if (problem === undefined || warned.has(file)) return text;
  warned.add(file);
  notify(`Warning: a part of ${relative(file)} ${problem}.`);
  return text;
}

/** Decodes a value in the `data` of a Secret, as the instances do that mount it. */
export function textOfSecret(base64: string): string {
  return decodeBytes(Buffer.from(base64, 'base64')).text;
}
