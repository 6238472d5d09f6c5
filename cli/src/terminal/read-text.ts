/** Reads the text that a user gives to a command, from a file or from standard input. */
import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { decodeText, YamlError } from '@tonearm/runtime/contract';
import { CommandError } from '../command-error.ts';

const USAGE = 2;

/** Reads UTF-8 or UTF-16 from `file`, or from standard input if it is `-`. Any other encoding is an error. */
export async function readText(file: string): Promise<string> {
  try {
    return decodeText(await (file === '-' ? buffer(process.stdin) : readFile(file)));
  } catch (error) {
    const name = file === '-' ? 'standard input' : file;
    const reason = error instanceof YamlError ? '' : 'cannot be read: ';
    throw new CommandError(`${name} ${reason}${(error as Error).message}`, USAGE);
  }
}
