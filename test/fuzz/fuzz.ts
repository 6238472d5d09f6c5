/** Runs a fuzzer in its own process, so that a crash, a hang or a runaway allocation cannot end the test run. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { hangLimitMs } from '../support/hang-limit.ts';
import { killAtExit } from '../support/processes.ts';

export const PARSERS = ['iproto', 'msgpack', 'gossip', 'wal', 'snapshot'] as const;

/** The target `msgpack` already holds about 105 MiB once it has generated its corpus, before it parses anything. */
const FLAGS = ['--conditions=source', '--max-old-space-size=256'];
/** A fuzzer counts as hung after this long without progress. It normally reports several times a second. */
const HANG_MS = hangLimitMs(120_000);

/**
 * Fuzzes one parser. `inputs` is the number of inputs, and must be a multiple of 1000. If the fuzzer fails, the error
 * includes the command that reproduces the failure.
 */
export async function fuzz(parser: string, seed: number, inputs: number): Promise<void> {
  const args = [
    ...FLAGS,
    path.join(import.meta.dirname, 'main.ts'),
    parser,
    `${seed}`,
    `${inputs}`,
  ];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  killAtExit(child);
  const watchdog = setTimeout(() => child.kill('SIGKILL'), HANG_MS);
  let progress = '0 0';
  createInterface(child.stdout).on('line', (line) => {
    progress = line;
    watchdog.refresh();
  });
  const [errors] = await Promise.all([text(child.stderr), once(child, 'close')]);
  clearTimeout(watchdog);
  const [done = 0, accepted = 0] = progress.split(' ').map(Number);
  const ending = child.signalCode === 'SIGKILL' ? 'hung' : 'failed';
  const failure = `${parser} ${ending} after ${done} inputs: node ${args.join(' ')}\n${errors}`;
  assert.ok(child.exitCode === 0 && done === inputs, failure);
  // The inputs must include both accepted and rejected ones, or part of the parser is not exercised.
  assert.ok(accepted > inputs / 20 && accepted < inputs * 0.95, `${accepted} were accepted`);
}
