/**
 * Holds what all test clusters have in common: a temporary folder, waits that explain their
 * failure, and a clean-up that leaves no process. A subclass adds one way to start instances.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { processesIn } from '../processes.ts';
import { type Probe, waitUntil } from '../wait-until.ts';

export abstract class BaseCluster implements AsyncDisposable {
  readonly folder = mkdtempSync(path.join(tmpdir(), 'tonearm-cluster-'));
  protected patienceMs = 120_000;

  /** Returns what helps to understand a failed wait, such as the output of the cluster's processes. */
  protected abstract diagnosis(): string;

  async wait<T>(what: string, probe: Probe<T>, everyMs = 100): Promise<T> {
    try {
      return await waitUntil(what, probe, this.patienceMs, everyMs);
    } catch (error) {
      throw new Error(`${(error as Error).message}\n${this.diagnosis()}`, { cause: error });
    }
  }

  /** Kills the processes that were started for the folder, and deletes it unless `KEEP_LOGS` is set. */
  remove(): void {
    for (const pid of processesIn(this.folder)) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // The process has already exited with its parent.
      }
    }
    if (process.env['KEEP_LOGS'] === undefined)
      rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.remove();
  }
}
