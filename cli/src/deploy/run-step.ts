/** Runs one command of a deployment. */
import { CommandError } from '../command-error.ts';
import { conditions } from '../embedded/node/pods/images.ts';
import { progress } from '../project/report.ts';
import { runProgram } from '../project/run-program.ts';
import { type Step, shellLine } from './plan-commands.ts';

const LISTING_MS = 60_000;

export async function runStep({ title, command, lists, advice }: Step): Promise<void> {
  progress(`\n${title}\n$ ${shellLine(command)}`);
  if (lists !== undefined) return requireListed(command, lists);
  const [program, ...args] = command;
  const shown = { cwd: process.cwd(), isShown: true };
  const running =
    program === 'tonearm'
      ? runProgram(process.execPath, [...conditions(), process.argv[1] ?? '', ...args], shown)
      : runProgram(program, args, shown);
  await running.catch((error: unknown) => {
    const cause = (error as Error).message.replace(
      /^".*" failed/,
      `"${program} ${args[0]}" failed`,
    );
    throw new CommandError(`${cause}, so the manifest was not applied. ${advice ?? ''}`.trimEnd());
  });
}

/** A listing that fails proves nothing, because the nodes may run under another engine than the one that builds. */
async function requireListed([program, ...args]: Step['command'], image: string): Promise<void> {
  try {
    const listed = await runProgram(program, args, { cwd: process.cwd(), timeoutMs: LISTING_MS });
    if (listed.includes(image)) return;
  } catch (error) {
    progress(
      `The images could not be listed, so this check is skipped: ${(error as Error).message}`,
    );
    return;
  }
  throw new CommandError(
    `the image ${image} did not arrive, so the manifest was not applied. Check that the nodes have free disk space, or pass --registry.`,
  );
}
