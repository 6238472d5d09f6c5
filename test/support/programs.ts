/**
 * Says how tests start the product's commands: from the bundles if the runner has just built them, and otherwise from
 * the sources. A bundle starts with about half the CPU time.
 */
import path from 'node:path';

export type Command = readonly [program: string, ...args: string[]];

const root = path.resolve(import.meta.dirname, '../..');

function commandFor(source: string, bundled: string): Command {
  const node = [process.execPath, '--no-warnings=ExperimentalWarning'] as const;
  return process.env['TONEARM_TEST_BUNDLE'] === 'true'
    ? [...node, path.join(root, bundled)]
    : [...node, '--conditions=source', path.join(root, source)];
}

/** Unlike `TONEARM`, this also finds bundles that this process has built after it loaded its modules. */
export function tonearmCommand(): Command {
  return commandFor('cli/src/main.ts', 'cli/dist/main.js');
}

export const TONEARM = tonearmCommand();
export const KUBECTL_PLUGIN = commandFor('cli/src/kubectl/bin.ts', 'cli/dist/kubectl/bin.js');
export const STATEBOARD = commandFor(
  'runtime/src/stateboard/main.ts',
  'runtime/dist/stateboard/main.js',
);

/** The environment for a command that must not inherit the user's settings. */
export function bareEnvironment(): NodeJS.ProcessEnv {
  const { PATH, NODE_COMPILE_CACHE, KEEP_STARTUP_GARBAGE } = process.env;
  return { PATH, NODE_COMPILE_CACHE, KEEP_STARTUP_GARBAGE };
}
