/** Finds the logs that `tonearm logs` prints for the pods of `tonearm up`. */
import { existsSync, globSync } from 'node:fs';
import path from 'node:path';
import { CommandError } from '../command-error.ts';
import { relative } from '../console.ts';
import { StateDirectory } from '../embedded/state-directory.ts';
import { namesApplication, STATE_DIRECTORY } from '../target-options.ts';
import type { SelectionOptions } from './application.ts';
import type { HostProcess } from './host-process.ts';
import { readProject } from './project.ts';

export type LogSource = Pick<HostProcess, 'id' | 'logFile'>;

export interface UpLogsOptions extends SelectionOptions {
  readonly state?: string;
}

const USAGE = 2;

/**
 * Returns the logs of the pods that `names` select, or undefined if the command is about the instances of
 * `tonearm start`. A name selects the pods that have it in theirs, so `storage` selects `shop-storage-0-1`.
 */
export function podLogs(
  names: readonly string[],
  options: UpLogsOptions,
): readonly LogSource[] | undefined {
  const state = new StateDirectory(options.state ?? STATE_DIRECTORY);
  const all = globSync('*/*.log', { cwd: state.logs })
    .filter((file) => !file.endsWith('.previous.log'))
    .sort()
    .map((file) => ({ id: path.basename(file, '.log'), logFile: path.join(state.logs, file) }));
  const unknown = names.find((name) => !all.some(({ id }) => selects(name, id)));
  if (options.state === undefined) {
    if (all.length === 0 || namesHostProcesses(options)) return undefined;
    const prefersUp = unknown === undefined && state.runningPid() !== undefined;
    if (!prefersUp && existsSync(readProject(options).logDir)) return undefined;
  }
  if (all.length === 0)
    throw new CommandError(`"tonearm up" has no logs in ${relative(state.root)}`, USAGE);
  if (unknown !== undefined) {
    const known = all.map(({ id }) => id).join(', ');
    throw new CommandError(`"tonearm up" has no pod "${unknown}"; it has ${known}`, USAGE);
  }
  return all.filter(({ id }) => names.length === 0 || names.some((name) => selects(name, id)));
}

function selects(name: string, pod: string): boolean {
  return `-${pod}-`.includes(`-${name}-`);
}

function namesHostProcesses(options: SelectionOptions): boolean {
  const { logDir, stateboard, stateboardOnly } = options;
  return namesApplication(options) || (logDir ?? stateboard ?? stateboardOnly) !== undefined;
}
