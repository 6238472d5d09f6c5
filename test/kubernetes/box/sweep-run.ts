/**
 * Removes everything of a run, whatever state it was left in: processes, cgroups, files.
 *
 * One pid namespace holds every process of a run, so ending its first process ends them all, and the mount
 * and network namespaces go with the last of them. Only recorded processes are signalled, and only while
 * their start time proves them to be the recorded ones.
 */
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { sweepCgroups } from './cgroups.ts';
import { type Layout, record, recorded } from './layout.ts';
import { endProcess, identify, isAlive, type ProcessIdentity } from './processes.ts';

export async function sweep(layout: Layout): Promise<void> {
  for (const name of ['outer', 'first']) {
    const identity = recorded(layout, name) as ProcessIdentity | undefined;
    if (identity !== undefined) await endProcess(identity, 'SIGKILL');
  }
  await sweepCgroups(layout.cgroup);
  rmSync(layout.run, { recursive: true, force: true, maxRetries: 10 });
}

/**
 * Makes the run folder, which is the lock of its lane: making a folder succeeds for one process only.
 * Waits while another run uses it, and removes what a run left that ended without cleaning up.
 */
export async function claimRun(layout: Layout, report: (line: string) => void): Promise<void> {
  let waited = false;
  for (;;) {
    if (tryMake(layout)) {
      record(layout, 'owner', identify(process.pid));
      return;
    }
    const owner = recorded(layout, 'owner') as ProcessIdentity | undefined;
    const sweeper = recorded(layout, 'sweeper') as ProcessIdentity | undefined;
    const holder = [owner, sweeper].find((each) => each !== undefined && isAlive(each));
    if (holder === undefined) {
      report('removing what an earlier run has left …');
      await sweep(layout);
    } else {
      if (!waited) report(`waiting for the run of process ${holder.pid} to end …`);
      waited = true;
      await delay(500);
    }
  }
}

function tryMake(layout: Layout): boolean {
  if (existsSync(layout.run)) return false;
  try {
    mkdirSync(layout.run);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}
