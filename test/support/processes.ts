import type { ChildProcess } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { type Environment, processTable as table } from './process-table.ts';

/** Returns whether the process exists and is not a zombie. */
export function isAlive(pid: number): boolean {
  const state = table.stateOf(pid);
  return state !== undefined && state !== 'Z';
}

/** Returns whether the process has been stopped by a signal. */
export function isStopped(pid: number): boolean {
  return table.stateOf(pid) === 'T';
}

export function childrenOf(pid: number): readonly number[] {
  return table.childrenOf(pid);
}

/**
 * Returns the anonymous resident memory of a process and its children, which the kernel cannot reclaim when a
 * container reaches its limit. It needs Linux. A process that has exited counts as 0.
 */
export function unreclaimableBytes(pid: number): number {
  return [pid, ...childrenOf(pid)].reduce((sum, one) => sum + anonymousBytes(one), 0);
}

export function anonymousBytes(pid: number): number {
  return Number(/^RssAnon:\s+(\d+)/m.exec(statusOf(pid))?.[1] ?? 0) * 1024;
}

function statusOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/status`, 'utf8');
  } catch {
    return '';
  }
}

/** Returns the variables with which the process was started, or none if it has exited. */
export function environmentOf(pid: number): Environment {
  return table.environmentOf(pid);
}

/** Finds the processes that were started for a folder, by looking for its path in their environment or arguments. */
export function processesIn(folder: string): readonly number[] {
  return table.mentioning(folder).filter((pid) => pid !== process.pid);
}

/**
 * Protects against a test that fails before it stops its child process. The child is unref'd, so that it cannot keep
 * the test's process alive, and is killed when that process exits. Because of the unref, code that waits for the child
 * to exit must call `child.ref()` first.
 */
export function endWithTheTest(child: ChildProcess): void {
  child.unref();
  for (const stream of [child.stdout, child.stderr]) (stream as Socket | null)?.unref();
  killAtExit(child);
}

/** Kills the child when this process exits, including after Ctrl-C. */
export function killAtExit(child: ChildProcess): void {
  const kill = (): void => void child.kill('SIGKILL');
  process.once('exit', kill);
  child.once('exit', () => process.off('exit', kill));
}
