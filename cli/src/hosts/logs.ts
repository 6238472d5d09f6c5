/** Implements `tonearm logs`, and the output of `tonearm start` in the foreground. */
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { type Console, notify, relative } from '../console.ts';
import { openApplication, selectProcesses } from './application.ts';
import { LogReader } from './log-reader.ts';
import { type LogSource, podLogs, type UpLogsOptions } from './up-logs.ts';

export interface LogsOptions extends UpLogsOptions {
  readonly follow?: boolean;
  readonly lines: number;
  readonly logPrefix: boolean;
}

export const POLL_MS = 50;

export async function printLogs(
  names: readonly string[],
  options: LogsOptions,
  console: Console,
): Promise<void> {
  const processes =
    podLogs(names, options) ?? selectProcesses(openApplication(options, names), names, options);
  for (const { id, logFile } of processes.filter((one) => !existsSync(one.logFile)))
    notify(`${id} has no log in ${relative(logFile)}. Under systemd, use journalctl.`);
  const printNew = logPrinter(processes, options, console);
  printNew();
  while (options.follow === true) {
    await delay(POLL_MS);
    printNew();
  }
}

/** Returns a function that prints what the processes have logged since its previous call. */
export function logPrinter(
  processes: readonly LogSource[],
  { lines, logPrefix }: Pick<LogsOptions, 'lines' | 'logPrefix'>,
  console: Console,
): () => void {
  const width = Math.max(...processes.map(({ id }) => id.length));
  const logs = processes.map(({ id, logFile }) => ({
    prefix: logPrefix ? console.dim(`${id.padEnd(width)} | `) : '',
    reader: new LogReader(logFile, lines),
  }));
  return () => {
    for (const { prefix, reader } of logs)
      for (const line of reader.next()) console.line(prefix + line);
  };
}
