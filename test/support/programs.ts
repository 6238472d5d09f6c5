/** Says how tests start the product's commands. */
import path from 'node:path';

export type Command = readonly [program: string, ...args: string[]];

const root = path.resolve(import.meta.dirname, '../..');

function commandFor(file: string): Command {
  const flags = ['--conditions=source', '--no-warnings=ExperimentalWarning'];
  return [process.execPath, ...flags, path.join(root, file)];
}

export const TONEARM = commandFor('cli/src/main.ts');
export const KUBECTL_PLUGIN = commandFor('cli/src/kubectl/bin.ts');
export const STATEBOARD = commandFor('runtime/src/stateboard/main.ts');

/** The environment for a command that must not inherit the user's settings. */
export function bareEnvironment(): NodeJS.ProcessEnv {
  const { PATH, NODE_COMPILE_CACHE } = process.env;
  return { PATH, NODE_COMPILE_CACHE };
}
