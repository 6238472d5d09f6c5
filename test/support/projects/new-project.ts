import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import { TONEARM } from '../programs.ts';

/** A command for a post-build hook. Each file of a package is copied several times, and these are never loaded. */
export const THIN_OUT = String.raw`find node_modules -type f -regex '.*\.\(d\.[cm]?ts\|map\|md\)' -delete`;

/**
 * Creates a project with this checkout's `tonearm create`, and runs `npm install` in it. Resolves with the path of the
 * `tonearm` program that was installed in the project.
 */
export async function createInstalledProject(folder: string): Promise<string> {
  const run = promisify(execFile);
  const [program, ...args] = TONEARM;
  await run(program, [...args, 'create', folder]);
  await run('npm', ['install', '--prefer-offline', '--no-audit'], { cwd: folder });
  return path.join(folder, 'node_modules/@tonearm/cli/dist/bin.js');
}
