/** Runs a command line, and sets the exit code: 0 on success, 1 on failure and 2 for a usage error. */

import { type Command, CommanderError } from 'commander';
import { CommandError } from './command-error.ts';
import { type Console, notify } from './console.ts';
import { rejectRepeatedOptions } from './repeated-options.ts';

const USAGE = 2;
/**
 * After a command has finished, open handles such as an unclosed connection may delay the exit by at most this long.
 */
const EXIT_LIMIT_MS = 500;

export async function exitCodeOf(
  program: Command,
  console: Console,
  argv?: readonly string[],
): Promise<number> {
  let output: unknown;
  program.hook('preAction', (_program, command) => {
    output = command.optsWithGlobals()['output'];
  });
  try {
    rejectReplacedBytes(argv ?? process.argv);
    rejectRepeatedOptions(program);
    await program.parseAsync(argv);
    return 0;
  } catch (error) {
    // Commander also throws after printing the help or the version, with exit code 0. It has already printed any usage
    // error.
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : USAGE;
    console.problem(error instanceof Error ? error.message : String(error));
    if (!(error instanceof CommandError)) return 1;
    // It goes to stderr, because a script may be reading other JSON from stdout.
    if (output === 'json' && error.body !== undefined) notify(JSON.stringify(error.body));
    return error.exitCode;
  }
}

/** Node turns the invalid bytes of an argument into U+FFFD. The error does not quote it, because it may be a secret. */
function rejectReplacedBytes(argv: readonly string[]): void {
  const at = argv.slice(2).findIndex((argument) => argument.includes('\uFFFD'));
  if (at === -1) return;
  throw new CommandError(
    `argument ${at + 1} has U+FFFD, which replaces bytes that are not UTF-8: set the terminal to UTF-8, or save the argument's file as UTF-8. If you mean that character, write \\ufffd in a JSON string.`,
    USAGE,
  );
}

export async function runProgram(program: Command, console: Console): Promise<void> {
  const exitCode = await exitCodeOf(program, console);
  if (exitCode !== 0) process.exitCode = exitCode;
  // Writes to a pipe are asynchronous, so the output is flushed before the timer below may force an exit.
  await new Promise((resolve) => process.stdout.write('', resolve));
  setTimeout(() => process.exit(), EXIT_LIMIT_MS).unref();
}
