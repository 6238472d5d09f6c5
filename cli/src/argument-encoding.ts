/** Finds arguments that are not UTF-8, such as `"$(cat FILE)"` of a Windows-1252 file. Node turns their bytes into U+FFFD. */
import { isUtf8 } from 'node:buffer';
import { existsSync, readFileSync } from 'node:fs';
import { CommandError } from './command-error.ts';
import { notify } from './console.ts';

const USAGE = 2;
const COMMAND_LINE = '/proc/self/cmdline';

/**
 * Throws if the original bytes are known to be invalid. Otherwise U+FFFD gets a warning: it may be meant, or a program
 * such as npx may have replaced the bytes already. No message quotes the argument, which may be a secret.
 */
export function checkArgumentEncoding(argv: readonly string[]): void {
  const at = argv.slice(2).findIndex((argument) => argument.includes('\uFFFD'));
  if (at === -1) return;
  if (existsSync(COMMAND_LINE) && !isUtf8(readFileSync(COMMAND_LINE)))
    throw new CommandError(
      `argument ${at + 1} is not UTF-8 (Windows-1252, perhaps): set the terminal to UTF-8, or save the file that it comes from as UTF-8`,
      USAGE,
    );
  notify(`Warning: argument ${at + 1} has U+FFFD, which usually replaces text that was not UTF-8.`);
}
