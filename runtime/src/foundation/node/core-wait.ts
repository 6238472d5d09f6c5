import { openSync, readSync } from 'node:fs';

const buffer = Buffer.alloc(80);
/** The file stays open, because a bucket transfer reads it for every step. It is null if the system has none. */
let descriptor: number | null | undefined;

/** Returns how long this thread has waited for a CPU core in total. Only Linux reports that, so it is 0 elsewhere. */
export function coreWaitMs(): number {
  if (descriptor === null) return 0;
  try {
    descriptor ??= openSync('/proc/thread-self/schedstat', 'r');
    const length = readSync(descriptor, buffer, 0, buffer.length, 0);
    return Number(buffer.toString('latin1', 0, length).split(' ')[1]) / 1e6 || 0;
  } catch {
    descriptor = null;
    return 0;
  }
}
