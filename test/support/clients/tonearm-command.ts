/** Runs the real `tonearm` command without a terminal, pointed at one instance. */
import { execFile } from 'node:child_process';
import { COOKIE, type LocalInstance } from '../clusters/local-instance.ts';
import { bareEnvironment, tonearmCommand } from '../programs.ts';

export interface CommandAnswer {
  readonly exitCode: number;
  readonly output: string;
  readonly problems: string;
}

export function runTonearm(
  through: Pick<LocalInstance, 'httpPort'>,
  args: readonly string[],
  cookie = COOKIE,
  cwd?: string,
): Promise<CommandAnswer> {
  const url = `http://127.0.0.1:${through.httpPort}/`;
  const [program, ...command] = [...tonearmCommand(), ...args, '--url', url];
  const env = { ...bareEnvironment(), TONEARM_CLUSTER_COOKIE: cookie };
  return new Promise((resolve) => {
    const child = execFile(program, command, { env, cwd }, (error, output, problems) => {
      resolve({ exitCode: error === null ? 0 : Number(error.code ?? -1), output, problems });
    });
    child.stdin?.end();
  });
}

/** Returns the output of a command that must succeed. Its failure is no assertion error, which `eventually` would retry. */
export function outputOf({ exitCode, output, problems }: CommandAnswer): string {
  if (exitCode !== 0) throw new Error(`The command exited with code ${exitCode}: ${problems}`);
  return output;
}
