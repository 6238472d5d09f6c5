/** Runs the steps that prepare a checkout, and shows their progress on standard error. */
import { spawn } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = path.resolve(fileURLToPath(import.meta.url), '../../..');

const REPORT_EVERY_MS = 5000;
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'];

/** An error whose message tells the user all there is to know, so that no stack trace is printed. */
export class StepError extends Error {}

/** @param {string} line */
export function say(line) {
  process.stderr.write(`${line}\n`);
}

/**
 * Runs a command whose standard error is shown, and rejects if it fails.
 *
 * @param {{ title: string, command: readonly string[], advice: string, env?: NodeJS.ProcessEnv,
 *   progress?: () => string, onSpawn?: (pid: number | undefined) => void }} step
 * @returns {Promise<void>}
 */
export async function runStep({ title, command, advice, env, progress, onSpawn }) {
  const [program, ...args] = command;
  const startedMs = performance.now();
  const elapsed = () => `${Math.round((performance.now() - startedMs) / 1000)} s`;
  say(`${title} …`);
  const report = () => say(`${title}: ${[progress?.() ?? [], elapsed()].flat().join(', ')} …`);
  const timer = setInterval(report, REPORT_EVERY_MS);
  const child = spawn(program, args, { cwd: root, env, stdio: ['ignore', 'ignore', 'inherit'] });
  onSpawn?.(child.pid);
  // After Ctrl-C, npm would first finish all downloads, and then remove them, long after the prompt has returned.
  const interrupt = () => child.kill('SIGKILL');
  for (const signal of SIGNALS) process.on(signal, interrupt);
  const code = await new Promise((resolve) => {
    child.once('exit', resolve).once('error', (error) => resolve(say(error.message)));
  });
  clearInterval(timer);
  for (const signal of SIGNALS) process.off(signal, interrupt);
  if (child.killed) throw new StepError(`${title} was interrupted. Run the command again.`);
  if (code !== 0) throw new StepError(`${title} failed; the cause is above. ${advice}`);
  say(`${title}: done in ${elapsed()}.`);
}

/**
 * @param {unknown} error
 * @returns {never}
 */
export function exitOnStepError(error) {
  if (!(error instanceof StepError)) throw error;
  say(error.message);
  process.exit(1);
}
